package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"strconv"
	"strings"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/agent/config"
)

var servicesRegisterCommand = command{
	name:     "services register",
	args:     "[FILE ...]",
	synopsis: "register services with the agent",
	scope:    ownAgent,
	about: `
Registers services with the agent: either one service described by the
options, or every service in the given JSON or HCL definition files. Services
defined in files may include checks.

    $ praetor services register -name=web -port=80 -tag=v1
    Registered service: web

    $ cat web.json
    {"service": {"name": "web", "port": 80}}
    $ praetor services register web.json

Services persist across agent restarts until you run 'services deregister'.`,
	options: func(fs *flag.FlagSet) action {
		var d api.ServiceDefinition
		fs.StringVar(&d.ID, "id", "", "`ID` of the service (default: its name)")
		fs.StringVar(&d.Name, "name", "", "`name` of the service")
		fs.StringVar(&d.Address, "address", "", "`address` of the service (default: the node's address)")
		fs.IntVar(&d.Port, "port", 0, "port of the service")
		fs.Var((*stringListFlag)(&d.Tags), "tag", "`tag` to add to the service; may be repeated")
		fs.Func("tagged-address", "additional address as `NAME=ADDRESS:PORT`, such as\nwan=198.51.100.7:80; may be repeated",
			func(s string) error { return addTaggedAddress(&d, s) })
		fs.Var((*keyValueFlag)(&d.Meta), "meta", "metadata as `KEY=VALUE`; may be repeated")
		fs.StringVar(&d.Kind, "kind", "", "`kind` of service mesh proxy; stored but otherwise unused")
		fs.String("socket", "", "")
		return func(ctx context.Context, c *invocation) error {
			c.warnIgnored("because only an address and a port are supported", "socket")
			if len(c.args) > 0 {
				if err := c.rejectFlags("with a file: set it in the file",
					"id", "address", "port", "tag", "tagged-address", "meta", "kind"); err != nil {
					return err
				}
			}
			services, err := readDefinitions(c, d, "name", d.Name)
			for i, s := range services {
				if err := c.client.Agent.RegisterService(ctx, s); err != nil {
					return withProgress(i, len(services), fmt.Errorf("service %q: %w", s.Name, err))
				}
				c.stdout.printf("Registered service: %s\n", s.Name)
			}
			return err
		}
	},
}

// addTaggedAddress parses s as NAME=ADDRESS:PORT and adds it to d's tagged addresses.
func addTaggedAddress(d *api.ServiceDefinition, s string) error {
	name, address, _ := strings.Cut(s, "=")
	host, port, _ := net.SplitHostPort(address)
	n, err := strconv.ParseUint(port, 10, 16)
	if name == "" || host == "" || err != nil {
		return errors.New("expected NAME=ADDRESS:PORT")
	}
	if d.TaggedAddresses == nil {
		d.TaggedAddresses = map[string]catalog.ServiceAddress{}
	}
	d.TaggedAddresses[name] = catalog.ServiceAddress{Address: host, Port: int(n)}
	return nil
}

var servicesDeregisterCommand = command{
	name:     "services deregister",
	args:     "[FILE ...]",
	synopsis: "deregister services from the agent",
	scope:    ownAgent,
	about: `
Deregisters a service and its checks from the agent, or every service in the
given definition files. To remove a service defined in the agent's own
configuration files, delete it there and run 'praetor reload'.

    $ praetor services deregister -id=web
    Deregistered service: web

    $ praetor services deregister web.json`,
	options: func(fs *flag.FlagSet) action {
		id := fs.String("id", "", "`ID` of the service")
		return func(ctx context.Context, c *invocation) error {
			services, err := readDefinitions(c, api.ServiceDefinition{ID: *id}, "id", *id)
			for i, s := range services {
				id := cmp.Or(s.ID, s.Name)
				if err := c.client.Agent.DeregisterService(ctx, id); err != nil {
					return withProgress(i, len(services), fmt.Errorf("service %q: %w", id, err))
				}
				c.stdout.printf("Deregistered service: %s\n", id)
			}
			return err
		}
	},
}

// readDefinitions returns the services in the files named by the arguments. If there
// are no files, it returns d, the service described by the flags. In that case the flag
// flagName is required; flagValue is its value.
func readDefinitions(
	c *invocation, d api.ServiceDefinition, flagName, flagValue string,
) ([]api.ServiceDefinition, error) {
	switch {
	case len(c.args) > 0 && flagValue != "":
		return nil, usageError(fmt.Sprintf("cannot specify both -%s and a file", flagName))
	case len(c.args) == 0 && flagValue == "":
		return nil, usageError(fmt.Sprintf("-%s or a file is required", flagName))
	case len(c.args) == 0:
		return []api.ServiceDefinition{d}, nil
	}
	var all []api.ServiceDefinition
	for _, name := range c.args {
		services, hasTopLevelChecks, warnings, err := config.ReadServices(name)
		c.warn(warnings...)
		switch {
		case err != nil:
			return nil, multilineError{err}
		case len(services) == 0:
			return nil, fmt.Errorf(`%s: no service found: expected {"service": {...}} or {"services": [...]}`, name)
		case hasTopLevelChecks && flagName == "name":
			// when registering: without its check, the service would always be healthy
			return nil, fmt.Errorf("%s: a top-level check would not be registered: move it into the service definition",
				name)
		}
		all = append(all, services...)
	}
	return all, nil
}

// stringListFlag is a flag.Value that collects the values of a repeatable flag.
type stringListFlag []string

func (l *stringListFlag) String() string { return strings.Join(*l, ",") }

func (l *stringListFlag) Set(s string) error {
	*l = append(*l, s)
	return nil
}

// keyValueFlag is a flag.Value that collects the values of a repeatable KEY=VALUE flag.
type keyValueFlag map[string]string

func (f *keyValueFlag) String() string { return formatPairs(*f, ",") }

func (f *keyValueFlag) Set(s string) error {
	key, value, ok := strings.Cut(s, "=")
	if !ok || key == "" {
		return fmt.Errorf("expected KEY=VALUE")
	}
	if *f == nil {
		*f = keyValueFlag{}
	}
	(*f)[key] = value
	return nil
}
