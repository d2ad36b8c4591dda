package main

import (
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
	usage:    "[options] [FILE ...]",
	synopsis: "register services with the agent",
	about: `
Registers a service with the agent, as the options say, or all services of
definition files in JSON or HCL, which may have checks too.

    $ praetor services register -name=web -port=80 -tag=v1
    Registered service: web

    $ cat web.json
    {"service": {"name": "web", "port": 80}}
    $ praetor services register web.json

The agent keeps it over restarts, until 'services deregister'.`,
	options: func(fs *flag.FlagSet) action {
		var d api.ServiceDefinition
		fs.StringVar(&d.ID, "id", "", "the `ID`; without it, the name")
		fs.StringVar(&d.Name, "name", "", "the `name`")
		fs.StringVar(&d.Address, "address", "", "the `address`; without it, the node's")
		fs.IntVar(&d.Port, "port", 0, "the port")
		fs.Var((*repeated)(&d.Tags), "tag", "a `tag`; may be repeated")
		fs.Func("tagged-address", "one more address, `NAME=ADDRESS:PORT`, such as\nwan=198.51.100.7:80; may be repeated",
			func(s string) error { return addAddress(&d, s) })
		fs.Var((*repeatedPairs)(&d.Meta), "meta", "metadata, `KEY=VALUE`; may be repeated")
		fs.StringVar(&d.Kind, "kind", "", "the `kind` of a proxy of a service mesh; only kept")
		socket := fs.String("socket", "", "")
		return func(ctx context.Context, c *invocation) error {
			if *socket != "" {
				fmt.Fprintln(c.stderr, "Warning: -socket has no effect: a service has an address and a port here")
			}
			services, err := readDefinitions(c, d, "name", d.Name)
			for i, s := range services {
				if err := c.client.Agent.RegisterService(ctx, s); err != nil {
					return withProgress(i, len(services), fmt.Errorf("service %q: %w", s.Name, err))
				}
				fmt.Fprintf(c.stdout, "Registered service: %s\n", s.Name)
			}
			return err
		}
	},
}

// addAddress adds a tagged address, NAME=ADDRESS:PORT.
func addAddress(d *api.ServiceDefinition, s string) error {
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
	usage:    "[options] [FILE ...]",
	synopsis: "remove services from the agent",
	about: `
Removes a service that was registered with the agent, and its checks, or all
services of definition files. What the agent's own configuration files define
goes when it is taken out of them: see 'praetor reload'.

    $ praetor services deregister -id=web
    Deregistered service: web

    $ praetor services deregister web.json`,
	options: func(fs *flag.FlagSet) action {
		id := fs.String("id", "", "the `ID` of the service")
		return func(ctx context.Context, c *invocation) error {
			services, err := readDefinitions(c, api.ServiceDefinition{ID: *id}, "id", *id)
			for i, s := range services {
				id := s.ID
				if id == "" {
					id = s.Name
				}
				if err := c.client.Agent.DeregisterService(ctx, id); err != nil {
					return withProgress(i, len(services), fmt.Errorf("service %q: %w", id, err))
				}
				fmt.Fprintf(c.stdout, "Deregistered service: %s\n", id)
			}
			return err
		}
	},
}

// readDefinitions returns the services in the files that the arguments name.
// Without files it returns d, the service from the options. needed is the
// option that is required then, and value is its value.
func readDefinitions(c *invocation, d api.ServiceDefinition, flagName, flagValue string) ([]api.ServiceDefinition, error) {
	switch {
	case len(c.args) > 0 && flagValue != "":
		return nil, usageError(fmt.Sprintf("-%s and a file are given, and one of them is needed", flagName))
	case len(c.args) == 0 && flagValue == "":
		return nil, usageError(fmt.Sprintf("-%s or a file is needed", flagName))
	case len(c.args) == 0:
		return []api.ServiceDefinition{d}, nil
	}
	var all []api.ServiceDefinition
	for _, name := range c.args {
		services, checks, warnings, err := config.ReadServices(name)
		for _, w := range warnings {
			fmt.Fprintln(c.stderr, "Warning: "+w)
		}
		switch {
		case err != nil:
			return nil, err
		case len(services) == 0:
			return nil, fmt.Errorf(`%s: it has no service: expected {"service": {...}} or {"services": [...]}`, name)
		case checks && flagName == "name": // a service without its check would always pass
			return nil, fmt.Errorf("%s: it has a check beside the service, which would not be registered: put it into the service", name)
		}
		all = append(all, services...)
	}
	return all, nil
}

// repeated is an option that can be given several times.
type repeated []string

func (l *repeated) String() string { return strings.Join(*l, ",") }

func (l *repeated) Set(s string) error {
	*l = append(*l, s)
	return nil
}

// repeatedPairs is an option KEY=VALUE that can be given several times.
type repeatedPairs map[string]string

func (p *repeatedPairs) String() string { return formatPairs(*p, ",") }

func (p *repeatedPairs) Set(s string) error {
	key, value, ok := strings.Cut(s, "=")
	if !ok || key == "" {
		return fmt.Errorf("expected KEY=VALUE")
	}
	if *p == nil {
		*p = repeatedPairs{}
	}
	(*p)[key] = value
	return nil
}
