package world

import (
	"errors"
	"fmt"
	"time"

	"praetor/catalog"
	"praetor/internal/localcatalog"
	"praetor/internal/state"
	"praetor/sim/scenario"
)

// This file implements the steps that change checks and service definitions, other than
// registering a service.

// addCheck registers a check with the selected agents. The check is either an alias or
// a passing TTL check whose TTL outlasts any run.
func (r *runner) addCheck(st scenario.Step) error {
	id := st.Args[1]
	def := localcatalog.Check{
		ID: id, Name: id, ServiceID: st.Named["service"],
		Probe: localcatalog.Probe{Kind: localcatalog.KindTTL, TTL: 1000 * time.Hour},
	}
	if target, isAlias := st.Named["alias"]; isAlias {
		def.Probe = localcatalog.Probe{Kind: localcatalog.KindAlias, Target: target}
	} else {
		def.Status = catalog.Passing
	}
	saved, err := localcatalog.EncodeCheck(def)
	if err != nil {
		return err
	}
	return r.eachAgent(st.Args[0], func(h *host) (bool, error) {
		if h.proc == nil {
			return false, nil
		}
		err := h.proc.registry.update(func(now time.Duration, s *localcatalog.State) error {
			if h.savedRegistrations.hasCheck(id) {
				// remove the old check first, because an agent rejects a check ID that belongs to another service
				if err := s.RemoveCheck(now, id); err != nil {
					return err
				}
			}
			return s.AddCheck(now, def)
		})
		if err != nil {
			return false, err
		}
		h.markChecksChanged()
		return true, h.savedRegistrations.put("check "+id, saved)
	})
}

// removeCheck deregisters a check that addCheck registered.
func (r *runner) removeCheck(st scenario.Step) error {
	id := st.Args[1]
	return r.eachAgent(st.Args[0], func(h *host) (bool, error) {
		if h.proc == nil || !h.savedRegistrations.hasCheck(id) {
			return false, nil
		}
		h.markChecksChanged()
		err := h.proc.registry.update(func(now time.Duration, s *localcatalog.State) error {
			return s.RemoveCheck(now, id)
		})
		return true, errors.Join(err, h.savedRegistrations.remove("check "+id))
	})
}

// reload makes agents replace the services defined in their configuration files.
// Services registered through the API must remain.
func (r *runner) reload(st scenario.Step) error {
	n, err := st.Number("services")
	if err != nil {
		return err
	}
	var files []localcatalog.Service
	for i := range n {
		files = append(files, localcatalog.Service{
			Spec: catalog.Service{Service: "filed", ID: fmt.Sprint("filed", i+1), Port: 7000 + i},
			Checks: []localcatalog.Check{
				{Status: catalog.Passing, Probe: localcatalog.Probe{Kind: localcatalog.KindTTL, TTL: 1000 * time.Hour}},
			},
		})
	}
	return r.eachAgent(st.Args[0], func(h *host) (bool, error) {
		if h.proc == nil {
			return false, nil
		}
		// Reloads records the agent's registrations now, and the deferred call checks
		// them after the reload.
		defer r.check.Services.Reloads(h.proc, n)()
		return true, h.proc.registry.update(func(now time.Duration, s *localcatalog.State) error {
			return errors.Join(s.ReplaceFileDefinitions(now, files, nil)...)
		})
	})
}

// tamper changes one field of an entry that an agent has registered in the catalog.
// Anti-entropy must detect and revert the change.
func (r *runner) tamper(st scenario.Step) error {
	rng := r.stepRand("tamper", st)
	return r.eachAgent(st.Args[0], func(h *host) (bool, error) {
		if h.proc == nil || len(h.proc.Checks()) == 0 {
			return false, nil
		}
		checks, services := h.proc.Checks(), h.proc.Services()
		original := checks[rng.IntN(len(checks))].Check
		reg := catalog.Registration{
			Node: catalog.Node{Node: h.name}, SkipNodeUpdate: true, Checks: []catalog.Check{original},
		}
		c := &reg.Checks[0]
		edits := []func(){
			func() {
				c.Status = map[bool]string{true: catalog.Warning, false: catalog.Passing}[c.Status == catalog.Passing]
			},
			func() { c.Name += "?" }, func() { c.Notes += "?" }, func() { c.Output += "?" },
			func() { c.Interval = "7s" }, func() { c.CheckID += "?" }, func() { c.ServiceID = "" },
		}
		if len(services) > 0 {
			s := &services[rng.IntN(len(services))].Service
			reg.Service = s
			edits = append(edits,
				func() { s.Port += 100 }, func() { s.Tags = append(s.Tags, "?") }, func() {
					s.Address = h.serviceAddress(9)
				}, func() { s.ID, s.Port = s.ID+"?", s.Port+200 },
				func() { s.Meta = map[string]string{"by": "hand"} }, func() { s.Weights.Warning++ }, func() {
					s.EnableTagOverride = true
				})
		}
		edits[rng.IntN(len(edits))]()
		r.disturbedAt = r.now
		return true, r.writeCatalog(st, state.RegisterCommand(reg))
	})
}

// markChecksChanged records that the health of any instance on the host may have
// changed.
func (h *host) markChecksChanged() {
	for _, a := range h.apps {
		a.since = h.world.now
	}
}

func (r registrations) hasCheck(id string) bool {
	_, err := r.read(fileName("check " + id))
	return err == nil
}

// removeChecksOf deletes the saved checks that belong to a service.
func (r registrations) removeChecksOf(service string) error {
	names, err := r.disk.List()
	if err != nil {
		return err
	}
	return r.eachFile(names, "check-", func(b []byte) error {
		def, err := localcatalog.DecodeCheck(b)
		if err != nil || def.ServiceID != service {
			return err
		}
		return r.remove("check " + def.ID)
	})
}
