package config

import (
	"cmp"
	"slices"

	"praetor/internal/agent/services/definition"
	"praetor/internal/lib/hcl"
	"praetor/internal/lib/redact"
	"praetor/internal/localcatalog"
)

// service decodes the value of "service" or one element of "services". A value that
// does not match the schema is an error. A value that matches but is unusable is
// replaced by a placeholder, so that the agent can start and report the problem.
func (b *builder) service(d *decoder, v *hcl.Value) {
	r, ok := readService(d, v)
	if !ok {
		return
	}
	if cmp.Or(r.def.ID, r.def.Name) == "consul" {
		d.warn(v.Offset, "ignoring service \"consul\": this ID is reserved for the servers")
		return
	}
	def, warnings, err := definition.Service(r.def, localcatalog.FromFile)
	for _, w := range warnings {
		d.warn(v.Offset, "%s", w)
	}
	def.Token = r.token
	for i, check := range r.checks {
		if err = cmp.Or(check.err, err); err == nil {
			def.Checks[i].Token = check.token
		}
	}
	if err != nil {
		def = def.Placeholder(redact.Text(d.formatWarning(v.Offset, "%v", err)))
	}
	sameID := func(s localcatalog.Service) bool { return s.Spec.ID == def.Spec.ID }
	if i := slices.IndexFunc(b.Definitions.Services, sameID); i >= 0 && def.Spec.ID != "" {
		d.warn(v.Offset, "service %q overrides an earlier definition; use different ids to keep both", def.Spec.ID)
		b.Definitions.Services = slices.Delete(b.Definitions.Services, i, i+1)
	}
	for _, check := range def.Checks {
		b.dropCheck(d, v, check.ID)
	}
	b.Definitions.Services = append(b.Definitions.Services, def)
}

// check decodes the value of "check" or one element of "checks".
func (b *builder) check(d *decoder, v *hcl.Value) {
	r, ok := readCheck(d, v)
	if !ok {
		return
	}
	def, warnings, err := definition.Check(r.def, localcatalog.FromFile)
	for _, w := range warnings {
		d.warn(v.Offset, "%s", w)
	}
	def.Token = r.token
	if err = cmp.Or(r.err, err); err != nil {
		def = def.Placeholder(redact.Text(d.formatWarning(v.Offset, "%v", err)))
	}
	b.dropCheck(d, v, def.ID)
	b.Definitions.Checks = append(b.Definitions.Checks, def)
	if def.ServiceID != "" {
		b.serviceRefs = append(b.serviceRefs, serviceRef{def.ServiceID, d.formatWarning(v.Offset,
			"check %q refers to service %q, which no file defines: the check is ignored unless that service is registered over HTTP", def.ID, def.ServiceID)})
	}
}

// serviceRef records the service that a standalone check refers to, and the warning to
// report if that service is missing. The service may be in a file that has not been
// read yet.
type serviceRef struct{ service, warning string }

// missingServiceWarnings returns a warning for each check whose service is not defined
// in any file.
func (b *builder) missingServiceWarnings() []string {
	var out []string
	for _, ref := range b.serviceRefs {
		isReferenced := func(s localcatalog.Service) bool { return s.Spec.ID == ref.service }
		if !slices.ContainsFunc(b.Definitions.Services, isReferenced) {
			out = append(out, ref.warning)
		}
	}
	return out
}

// dropCheck removes any earlier definition of the check id, whether standalone or
// nested in a service, and warns that it is overridden.
func (b *builder) dropCheck(d *decoder, v *hcl.Value, id string) {
	drop := func(list []localcatalog.Check) []localcatalog.Check {
		i := slices.IndexFunc(list, func(check localcatalog.Check) bool { return check.ID == id })
		if i < 0 {
			return list
		}
		d.warn(v.Offset, "check %q overrides an earlier definition; use different ids to keep both", id)
		return slices.Delete(list, i, i+1)
	}
	b.Definitions.Checks = drop(b.Definitions.Checks)
	for i := range b.Definitions.Services {
		s := &b.Definitions.Services[i]
		s.Checks = drop(s.Checks)
	}
}
