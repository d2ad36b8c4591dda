package localcatalog

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"

	"praetor/catalog"
)

// Placeholder returns a substitute for a service whose definition is invalid. The
// placeholder has the same ID and one critical check whose output is reason. Omitting
// the service instead would hide the problem from the catalog, and would lose its
// maintenance mode and any checks added through the API. If the service has no valid
// ID, the placeholder's ID is "" and it is not registered.
func (d Service) Placeholder(reason string) Service {
	id := cmp.Or(d.Spec.ID, d.Spec.Service)
	d.Checks = []Check{Check{ID: "service:" + id + ":unusable", Source: d.Source}.Placeholder(reason)}
	// Keep as much of the definition as is valid: all of it, its ID and name, or only
	// its ID.
	for _, d.Spec = range []catalog.Service{d.Spec, {ID: id, Service: d.Spec.Service}, {Service: id}} {
		if valid, _, err := d.Normalized(); err == nil {
			return valid
		}
	}
	d.Spec = catalog.Service{}
	return d
}

// Placeholder returns a substitute for a check whose definition is invalid. The
// placeholder is critical and has reason as its output.
func (c Check) Placeholder(reason string) Check {
	p := Check{
		ID: c.ID, Name: c.Name, ServiceID: c.ServiceID, Source: c.Source, Token: c.Token,
		Probe: Probe{Kind: KindUnusable, Target: strings.ToValidUTF8(reason, "")},
	}
	p, _, err := p.Normalized()
	if err != nil { // the ID or the name is the problem
		p.ID = fmt.Sprintf("unusable:%08x", crc32.ChecksumIEEE([]byte(reason)))
		p.Name = p.ID
	}
	return p
}

// keepService reports whether a working service with this ID is registered and, if so,
// adds the service and its checks to keep. A definition without an ID could refer to
// any service, so an id of "" keeps all of them.
func (s *State) keepService(id string, keep map[string]bool) (kept bool) {
	ids := []string{id}
	if id == "" {
		ids = sortedKeys(s.services)
	}
	for _, id := range ids {
		if s.liveService(id) == nil || s.liveCheck("service:"+id+":unusable") != nil {
			continue
		}
		kept, keep["service "+id] = true, true
		for _, c := range s.checksOf(id) {
			keep["check "+c.def.ID] = true
		}
	}
	return kept
}

// unusableError returns the error that ReplaceFileDefinitions reports for a
// placeholder. kept says whether the previous definition stays in use.
func unusableError(placeholder Check, kept bool) error {
	if kept {
		return fmt.Errorf("%s; the previous definition stays in use", placeholder.Probe.Target)
	}
	return errors.New(placeholder.Probe.Target)
}
