package config

import (
	"cmp"
	"slices"

	"praetor/internal/agent/services/definition"
	"praetor/internal/lib/hcl"
	"praetor/internal/lib/redact"
	"praetor/internal/local"
)

// service decodes the value of "service" or one element of "services". A value that
// does not match the schema is an error. A value that matches but is unusable is
// replaced by a placeholder, so that the agent can start and report the problem.
func (c *builder) service(d *decoder, v *hcl.Value) {
	r, ok := readService(d, v)
	if !ok {
		return
	}
	if cmp.Or(r.def.ID, r.def.Name) == "consul" {
		d.warn(v.Offset, "ignoring service \"consul\": this ID is reserved for the servers")
		return
	}
	def, warnings, err := definition.Service(r.def, local.FromFile)
	for _, w := range warnings {
		d.warn(v.Offset, "%s", w)
	}
	def.Token = r.token
	for i, k := range r.checks {
		if err = cmp.Or(k.err, err); err == nil {
			def.Checks[i].Token = k.token
		}
	}
	if err != nil {
		def = def.Unusable(redact.Text(d.formatWarning(v.Offset, "%v", err)))
	}
	for i, o := range c.Definitions.Services {
		if o.Spec.ID == def.Spec.ID && o.Spec.ID != "" {
			d.warn(v.Offset, "service %q overrides an earlier definition; use different ids to keep both", def.Spec.ID)
			c.Definitions.Services = slices.Delete(c.Definitions.Services, i, i+1)
			break
		}
	}
	for _, k := range def.Checks {
		c.dropCheck(d, v, k.ID)
	}
	c.Definitions.Services = append(c.Definitions.Services, def)
}

// check decodes the value of "check" or one element of "checks".
func (c *builder) check(d *decoder, v *hcl.Value) {
	r, ok := readCheck(d, v)
	if !ok {
		return
	}
	def, warnings, err := definition.Check(r.def, local.FromFile)
	for _, w := range warnings {
		d.warn(v.Offset, "%s", w)
	}
	def.Token = r.token
	if err = cmp.Or(r.err, err); err != nil {
		def = def.Unusable(redact.Text(d.formatWarning(v.Offset, "%v", err)))
	}
	c.dropCheck(d, v, def.ID)
	c.Definitions.Checks = append(c.Definitions.Checks, def)
	if def.ServiceID != "" {
		c.serviceRefs = append(c.serviceRefs, serviceRef{def.ServiceID, d.formatWarning(v.Offset,
			"check %q refers to service %q, which no file defines: the check is ignored unless that service is registered over HTTP", def.ID, def.ServiceID)})
	}
}

// serviceRef records the service that a standalone check refers to, and the warning to
// report if that service is missing. The service may be in a file that has not been
// read yet.
type serviceRef struct{ service, warning string }

// missingServiceWarnings returns a warning for each check whose service is not defined
// in any file.
func (c *builder) missingServiceWarnings() []string {
	var out []string
	for _, n := range c.serviceRefs {
		if !slices.ContainsFunc(c.Definitions.Services, func(s local.Service) bool { return s.Spec.ID == n.service }) {
			out = append(out, n.warning)
		}
	}
	return out
}

// dropCheck removes any earlier definition of the check id, whether standalone or
// nested in a service, and warns that it is overridden.
func (c *builder) dropCheck(d *decoder, v *hcl.Value, id string) {
	drop := func(list []local.Check) []local.Check {
		i := slices.IndexFunc(list, func(k local.Check) bool { return k.ID == id })
		if i < 0 {
			return list
		}
		d.warn(v.Offset, "check %q overrides an earlier definition; use different ids to keep both", id)
		return slices.Delete(list, i, i+1)
	}
	c.Definitions.Checks = drop(c.Definitions.Checks)
	for i := range c.Definitions.Services {
		s := &c.Definitions.Services[i]
		s.Checks = drop(s.Checks)
	}
}
