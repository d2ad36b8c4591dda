package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/agent/services/local"
	"praetor/internal/hcl"
)

// service reads the value of "service", or one of "services".
func (c *draft) service(d *decoder, v *hcl.Value) {
	def, ok := readService(d, v)
	if !ok {
		return
	}
	def.Source = local.FromFile
	for i := range def.Checks {
		def.Checks[i].Source = local.FromFile
	}
	for i, o := range c.Definitions.Services {
		if o.Spec.ID == def.Spec.ID {
			d.warn(v.At, "service %q was defined before, and only this definition counts; give one of them another id to have both", def.Spec.ID)
			c.Definitions.Services = slices.Delete(c.Definitions.Services, i, i+1)
			break
		}
	}
	for _, k := range def.Checks {
		c.dropCheck(d, v, k.ID)
	}
	c.Definitions.Services = append(c.Definitions.Services, def)
}

// check reads the value of "check", or one of "checks".
func (c *draft) check(d *decoder, v *hcl.Value) {
	def, ok := readCheck(d, v)
	if !ok {
		return
	}
	def, warnings, err := def.Normalized()
	for _, w := range warnings {
		d.warn(v.At, "%s", w)
	}
	if err != nil {
		d.invalid(v.At, err)
		return
	}
	def.Source = local.FromFile
	c.dropCheck(d, v, def.ID)
	c.Definitions.Checks = append(c.Definitions.Checks, def)
	if def.ServiceID != "" {
		c.needs = append(c.needs, need{def.ServiceID, d.warning(v.At,
			"check %q is of service %q, which is in no file: it is left out unless that service is registered over HTTP", def.ID, def.ServiceID)})
	}
}

// need is the service of a check that is defined outside of the service. The
// service may be in a file that has not been read yet.
type need struct{ service, warning string }

// missingServiceWarnings returns a warning for each check whose service is in
// no file.
func (c *draft) missingServiceWarnings() []string {
	var out []string
	for _, n := range c.needs {
		if !slices.ContainsFunc(c.Definitions.Services, func(s local.Service) bool { return s.Spec.ID == n.service }) {
			out = append(out, n.warning)
		}
	}
	return out
}

// dropCheck removes the definition of a check, inside or outside of a service,
// that another one replaces.
func (c *draft) dropCheck(d *decoder, v *hcl.Value, id string) {
	drop := func(list []local.Check) []local.Check {
		i := slices.IndexFunc(list, func(k local.Check) bool { return k.ID == id })
		if i < 0 {
			return list
		}
		d.warn(v.At, "check %q was defined before, and only this definition counts; give one of them another id to have both", id)
		return slices.Delete(list, i, i+1)
	}
	c.Definitions.Checks = drop(c.Definitions.Checks)
	for i := range c.Definitions.Services {
		s := &c.Definitions.Services[i]
		s.Checks = drop(s.Checks)
	}
}

// readService reads and normalizes the definition of a service and its checks.
func readService(d *decoder, v *hcl.Value) (local.Service, bool) {
	var def local.Service
	before := len(d.errs)
	read := setting{form: "object", set: func(d *decoder, v *hcl.Value) {
		if v.Kind == hcl.Object && isBlank(v) {
			d.warn(v.At, "is empty, so it checks nothing")
		} else if c, ok := readCheck(d, v); ok {
			def.Checks = append(def.Checks, c)
		}
	}}
	d.object(v, serviceKeys(&def, read))
	if len(d.errs) > before {
		return def, false
	}
	if w := &def.Spec.Weights; w.Passing == 0 && w.Warning != 0 {
		w.Passing = 1
	}
	if cmp.Or(def.Spec.ID, def.Spec.Service) == "consul" {
		d.warn(v.At, "the service \"consul\" is left out: the servers register themselves under this ID")
		return def, false
	}
	def, warnings, err := def.Normalized()
	for _, w := range warnings {
		d.warn(v.At, "%s", w)
	}
	if err != nil {
		d.invalid(v.At, err)
	}
	return def, err == nil
}

func serviceKeys(def *local.Service, readCheck setting) table {
	s := &def.Spec
	t := table{
		"id":                  text(&s.ID),
		"name":                text(&s.Service),
		"tags":                textList(&s.Tags),
		"address":             text(&s.Address),
		"port":                exact(&s.Port, 0, 65535),
		"meta":                textPairs(&s.Meta),
		"kind":                text(&s.Kind),
		"weights":             object(table{"passing": number(&s.Weights.Passing, 1, 65535), "warning": number(&s.Weights.Warning, 0, 65535)}),
		"tagged_addresses":    taggedAddresses(s),
		"enable_tag_override": boolean(&s.EnableTagOverride),
		"check":               oneOrMore(readCheck),
		"checks":              each(readCheck),
		"token":               secret(text(&def.Token)),
		"namespace":           unsupported(noTenant),
		"partition":           unsupported(noTenant),
		"locality":            unsupported(noTenant),
		"socket_path":         unsupported("a service has an address and a port here"),
		"ports":               unsupported("a service has one port here"),
	}
	for _, key := range []string{"connect", "proxy", "proxy_destination", "native"} {
		t[key] = unsupported(noMesh)
	}
	return t
}

func taggedAddresses(s *catalog.Service) setting {
	return pairs("pairs of addresses", func(d *decoder, key string, v *hcl.Value) {
		var a catalog.ServiceAddress
		d.object(v, table{"address": text(&a.Address), "port": exact(&a.Port, 0, 65535)})
		if s.TaggedAddresses == nil {
			s.TaggedAddresses = map[string]catalog.ServiceAddress{}
		}
		s.TaggedAddresses[key] = a
	})
}

// rawCheck is a check as it is written in a file, with one key for each kind of
// check.
type rawCheck struct {
	local.Check
	script               string
	http, tcp, udp, grpc string
	h2ping               string
	h2pingTLS, tcpTLS    bool
	container, shell     string
	args                 []string
	aliasNode            string
	aliasService         string
	given                map[string]bool // the keys that choose a kind
}

func (c *rawCheck) keys() table {
	kind := func(key string, s setting) setting {
		set := s.set
		s.set = func(d *decoder, v *hcl.Value) {
			c.given[key] = !isBlank(v) && v.Text != "0s" // some clients send every key
			set(d, v)
		}
		return s
	}
	p, q := &c.Probe, &c.Policy
	return table{
		"id": text(&c.ID), "check_id": text(&c.ID), "name": text(&c.Name), "notes": text(&c.Notes),
		"service_id": text(&c.ServiceID), "status": text(&c.Status),

		"args": kind("args", secret(textList(&c.args))), "script_args": kind("args", secret(textList(&c.args))),
		"script":        kind("script", secret(text(&c.script))),
		"http":          kind("http", text(&c.http)),
		"tcp":           kind("tcp", text(&c.tcp)),
		"udp":           kind("udp", text(&c.udp)),
		"grpc":          kind("grpc", text(&c.grpc)),
		"h2ping":        kind("h2ping", text(&c.h2ping)),
		"ttl":           kind("ttl", duration(&p.TTL)),
		"alias_service": kind("alias_service", text(&c.aliasService)),
		"alias_node":    kind("alias_node", text(&c.aliasNode)),

		"method": text(&p.Request.Method), "header": secret(pairs("pairs of lists", c.header)), "body": secret(text(&p.Request.Body)),
		"tls_skip_verify": boolean(&p.TLS.SkipVerify), "tls_server_name": text(&p.TLS.ServerName),
		"grpc_use_tls": boolean(&p.TLS.Use), "h2ping_use_tls": boolean(&c.h2pingTLS),
		"interval": duration(&p.Interval), "timeout": duration(&p.Timeout),

		"success_before_passing":            number(&q.SuccessBeforePassing, 0, 1<<20),
		"failures_before_warning":           number(&q.FailuresBeforeWarning, 0, 1<<20),
		"failures_before_critical":          number(&q.FailuresBeforeCritical, 0, 1<<20),
		"deregister_critical_service_after": duration(&q.DeregisterAfter),
		"output_max_size":                   number(&q.OutputMax, 1, 1<<30),

		"docker_container_id": kind("docker_container_id", text(&c.container)),
		"shell":               text(&c.shell),
		"os_service":          refused("os_service checks are not here: use args with the command that asks the system"),
		"tcp_use_tls":         boolean(&c.tcpTLS),
		"disable_redirects":   boolean(&p.Request.NoRedirect),
		"proxy_http":          unsupported(noMesh),
		"token":               secret(text(&c.Token)),
		"namespace":           unsupported(noTenant),
		"partition":           unsupported(noTenant),
	}
}

// refused reports an error for an unsupported key that would change the meaning
// of the definition. It accepts false and "", because some clients send every
// key.
func refused(why string) setting {
	return setting{vain: why, set: func(d *decoder, v *hcl.Value) {
		if v.Kind == hcl.Bool && !v.True || v.Kind == hcl.String && v.Text == "" {
			return
		}
		d.fail(v.At, "%s", why)
	}}
}

func (c *rawCheck) header(d *decoder, key string, v *hcl.Value) {
	var values []string
	textList(&values).set(d, v)
	if c.Probe.Request.Header == nil {
		c.Probe.Request.Header = map[string][]string{}
	}
	c.Probe.Request.Header[key] = values
}

// readCheck reads the definition of a check and determines its kind.
func readCheck(d *decoder, v *hcl.Value) (local.Check, bool) {
	c := rawCheck{given: map[string]bool{}, h2pingTLS: true}
	before := len(d.errs)
	d.object(v, c.keys())
	if len(d.errs) > before {
		return c.Check, false
	}
	c.Status = strings.ToLower(c.Status)
	if err := c.choose(); err != nil {
		d.invalid(v.At, err)
		return c.Check, false
	}
	return c.Check, true
}

// choose determines the kind of the check by the key that is given, and sets
// the probe.
func (c *rawCheck) choose() error {
	delete(c.given, "alias_node") // counts as alias_service
	if c.aliasNode != "" {
		c.given["alias_service"] = true
	}
	if c.given["docker_container_id"] { // args and script say what to run in the container
		delete(c.given, "args")
		delete(c.given, "script")
	}
	var given []string
	for _, key := range []string{"docker_container_id", "args", "script", "http", "tcp", "udp", "grpc", "h2ping", "ttl", "alias_service"} {
		if c.given[key] {
			given = append(given, key)
		}
	}
	const kinds = "one of args, http, tcp, udp, grpc, h2ping, ttl and alias_service"
	switch {
	case len(given) == 0:
		return fmt.Errorf("a check needs %s, to say how its status is found", kinds)
	case len(given) > 1:
		return fmt.Errorf("a check has exactly %s; this one has %s", kinds, strings.Join(given, " and "))
	}
	p := &c.Probe
	switch given[0] {
	case "docker_container_id":
		p.Kind, p.Target, p.Args = local.KindDocker, c.container, c.args
		if c.script != "" {
			p.Args = []string{cmp.Or(c.shell, "/bin/sh"), "-c", c.script}
		}
	case "args":
		p.Kind, p.Args = local.KindScript, c.args
	case "script":
		p.Kind, p.Args = local.KindScript, []string{cmp.Or(c.shell, "/bin/sh"), "-c", c.script}
	case "http":
		p.Kind, p.Target = local.KindHTTP, c.http
	case "tcp":
		p.Kind, p.Target, p.TLS.Use = local.KindTCP, c.tcp, c.tcpTLS
	case "udp":
		p.Kind, p.Target = local.KindUDP, c.udp
	case "grpc":
		p.Kind, p.Target = local.KindGRPC, c.grpc
	case "h2ping":
		p.Kind, p.Target, p.TLS.Use = local.KindH2Ping, c.h2ping, c.h2pingTLS
	case "ttl":
		p.Kind = local.KindTTL
	case "alias_service":
		p.Kind, p.Target = local.KindAlias, c.aliasService
		if c.aliasNode != "" {
			p.Kind, p.Node = local.KindNodeAlias, c.aliasNode
		}
	}
	return nil
}
