package world

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"praetor/catalog"
	"praetor/internal/localcatalog"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/sim/check"
	"praetor/sim/internal/workload"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
	"praetor/swim"
)

// registerService registers an instance with the agent of a host.
func (r *runner) registerService(st scenario.Step) error {
	def, err := parseService(st, st.Args[1])
	if err != nil {
		return err
	}
	address, err := st.Number("address")
	if err != nil || address > 255 {
		return fmt.Errorf("address=%s: must be a number up to 255", st.Named["address"])
	}
	return r.eachAgent(st.Args[0], func(h *host) (bool, error) {
		if address > 0 {
			def.Spec.Address = h.serviceAddress(byte(address))
		}
		return h.register(def)
	})
}

// parseService returns the service definition that a step describes. The port is set
// only if the step gives one. Unless the step has check=none, the service gets an HTTP
// or TTL check.
func parseService(st scenario.Step, name string) (d localcatalog.Service, err error) {
	d.Spec = catalog.Service{Service: name, ID: cmp.Or(st.Named["id"], name)}
	if d.Spec.Port, err = st.Number("port"); err != nil {
		return d, err
	}
	if tag, ok := st.Named["tag"]; ok {
		d.Spec.Tags = []string{tag}
	}
	if meta, ok := st.Named["meta"]; ok {
		d.Spec.Meta = map[string]string{"version": meta}
	}
	if d.Spec.Weights.Passing, err = st.Number("weight"); err != nil {
		return d, err
	}
	interval, err := st.Duration("every", 10*time.Second)
	if err != nil {
		return d, err
	}
	c := localcatalog.Check{Notes: st.Named["notes"]}
	switch st.Named["check"] {
	case "", "http":
		c.Probe = localcatalog.Probe{
			Kind: localcatalog.KindHTTP, Target: "http://localhost/health", Interval: interval, Timeout: interval,
		}
	case "ttl":
		c.Probe = localcatalog.Probe{Kind: localcatalog.KindTTL, TTL: interval}
	case "none":
		return d, nil
	default:
		return d, fmt.Errorf("check=%s: unknown check type; want http, ttl or none", st.Named["check"])
	}
	if c.Policy.DeregisterAfter, err = st.Duration("reap", 0); err != nil {
		return d, err
	}
	if c.Policy.FailuresBeforeCritical, err = st.Number("failures"); err != nil {
		return d, err
	}
	if c.Policy.FailuresBeforeWarning, err = st.Number("warnings"); err != nil {
		return d, err
	}
	if c.Policy.SuccessBeforePassing, err = st.Number("successes"); err != nil {
		return d, err
	}
	d.Checks = []localcatalog.Check{c}
	return d, nil
}

// deregisterService deregisters an instance from a host's agent.
func (r *runner) deregisterService(st scenario.Step) error {
	return r.eachAgent(st.Args[0], func(h *host) (bool, error) { return h.deregister(st.Args[1]) })
}

// eachAgent calls do for each selected host, and logs a line for each host where do
// reports that it could not act.
func (r *runner) eachAgent(selector string, do func(*host) (bool, error)) error {
	hs, err := r.selectHosts(selector)
	if err != nil {
		return err
	}
	for _, h := range hs {
		switch done, err := do(h); {
		case err != nil:
			return err
		case !done:
			r.logf(h.name, "agent: step skipped: the agent is down or has no such registration")
		}
	}
	return nil
}

// setServiceStatus sets the health of the instances with the given ID on the selected
// hosts.
func (r *runner) setServiceStatus(st scenario.Step) error {
	status := st.Args[2]
	if !slices.Contains([]string{catalog.Passing, catalog.Warning, catalog.Critical, workload.Silent}, status) {
		return fmt.Errorf("invalid status %s; want passing, warning, critical or silent", status)
	}
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	for _, h := range hs {
		a := h.app(st.Args[1])
		if a == nil {
			return fmt.Errorf("%s is not running service %s", h.name, st.Args[1])
		}
		a.setStatus(status)
	}
	return nil
}

// maintenance enables or disables maintenance mode for a host or one of its services.
func (r *runner) maintenance(st scenario.Step) error {
	id, mode := "", st.Args[len(st.Args)-1]
	if len(st.Args) == 3 {
		id = st.Args[1]
	}
	if mode != "on" && mode != "off" {
		return fmt.Errorf("%s is neither on nor off", mode)
	}
	return r.eachAgent(st.Args[0], func(h *host) (bool, error) { return h.setMaintenance(id, mode == "on") })
}

// forget deletes the saved registrations of the selected agents, which must be down.
func (r *runner) forget(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	for _, h := range hs {
		if h.proc == nil {
			h.clearSavedState()
		}
	}
	if err == nil {
		r.logNoOp(st, hs)
	}
	return err
}

// catalogRegister writes an instance directly into the catalog, bypassing the agents.
// It includes the node and, if the step gives a status, a check.
func (r *runner) catalogRegister(st scenario.Step) error {
	node, def := st.Args[0], catalog.Service{ID: cmp.Or(st.Named["id"], st.Args[1]), Service: st.Args[1]}
	def.Weights = catalog.Weights{Passing: 1, Warning: 1}
	reg := catalog.Registration{
		Node: catalog.Node{
			ID: st.Named["node-id"], Node: node, Address: cmp.Or(st.Named["address"], "192.0.2.1"), Datacenter: "dc1",
		},
		Service: &def,
	}
	if h := r.hostNamed(node); h != nil {
		reg.SkipNodeUpdate = true
	}
	if status, ok := st.Named["status"]; ok {
		reg.Checks = []catalog.Check{
			{Node: node, CheckID: "outside:" + def.ID, Name: "Manual check", Status: status, ServiceID: def.ID},
		}
	}
	return r.writeCatalog(st, state.RegisterCommand(reg))
}

// catalogDeregister removes a node or one of its services directly from the catalog,
// bypassing its agent.
func (r *runner) catalogDeregister(st scenario.Step) error {
	d := catalog.Deregistration{Node: st.Args[0]}
	if len(st.Args) == 2 {
		d.ServiceID = st.Args[1]
	} else {
		r.deregistered = append(r.deregistered, d.Node)
	}
	return r.writeCatalog(st, state.DeregisterCommand(d))
}

func (r *runner) writeCatalog(st scenario.Step, cmd []byte) error {
	if len(r.runningServersIn(r.group)) == 0 {
		r.logf("outside", "catalog: cannot write: no server is running")
		return nil
	}
	via, err := r.viaServer(st)
	if err != nil {
		return err
	}
	via.proc.submit(cmd, func(resp server.Response) {
		if resp.Err != nil {
			r.logf(via.name, "catalog: a direct write failed: %v", resp.Err)
		}
	})
	return nil
}

// lookupStep looks up a service and waits for the response.
func (r *runner) lookupStep(st scenario.Step) error {
	hs, err := r.selectHosts(cmp.Or(st.Named["via"], "all"))
	if err != nil {
		return err
	}
	hs = slices.DeleteFunc(hs, func(h *host) bool { return h.proc == nil })
	nowait := st.Named["nowait"] == "1"
	switch {
	case len(hs) == 0 && nowait:
		return nil // no agent is running
	case len(hs) == 0:
		return fmt.Errorf("none of the selected agents is running")
	}
	want := -1
	if _, ok := st.Named["answers"]; ok {
		if want, err = st.Number("answers"); err != nil {
			return err
		}
	}
	via, finished := hs[0], false
	r.resolve(via, st.Args[0], func(a check.Answer) {
		finished = true
		r.logf("client", "dns: %s via %s: %v", st.Args[0], via.name, a)
		if want >= 0 && len(a.Places) != want {
			r.Fail(ruleExpectations, []string{via.name}, "line %d: %q: %v, want %d instances",
				st.Line, st.Text, a, want)
		}
	})
	if !nowait && !r.runUntil(r.now+requestTimeout, func() bool { return finished }) {
		r.Fail(check.RuleOneAnswer, []string{via.name}, "line %d: %q: no response within %v",
			st.Line, st.Text, requestTimeout)
	}
	return nil
}

// addAgents adds and starts a number of client agents, named a1, a2, and so on. They
// join the group's servers, or the hosts that the step names.
func (r *runner) addAgents(st scenario.Step) error {
	n, err := strconv.Atoi(st.Args[0])
	if err != nil || n < 1 || n > 1000 {
		return fmt.Errorf("%q is not a number from 1 to 1000", st.Args[0])
	}
	s, err := r.agentSpec(st)
	if err != nil {
		return err
	}
	existing := len(slices.DeleteFunc(slices.Clone(r.hosts), func(h *host) bool { return !h.spec.client }))
	for i := range n {
		h := r.newHost(fmt.Sprintf("a%d", existing+i+1), s)
		r.after(kernel.Uniform(kernel.Stream(r.seed, "boot "+h.name), 0, bootSpread), h.boot)
	}
	return nil
}

// addAgent adds and starts one client agent.
func (r *runner) addAgent(st scenario.Step) error {
	if r.hostNamed(st.Args[0]) != nil {
		return fmt.Errorf("host %s already exists", st.Args[0])
	}
	s, err := r.agentSpec(st)
	if err != nil {
		return err
	}
	r.newHost(st.Args[0], s).boot()
	return nil
}

func (r *runner) agentSpec(st scenario.Step) (s spec, err error) {
	selector := "servers"
	if w, ok := st.Named["joins"]; ok {
		selector = w
	}
	s.client = true
	s.joins, err = r.selectHosts(selector)
	return s, err
}

// fireEvent fires a user event on the agent that the step names, or on a random running
// agent.
func (r *runner) fireEvent(st scenario.Step) error {
	hs, err := r.selectHosts(cmp.Or(st.Named["via"], "all"))
	hs = slices.DeleteFunc(hs, func(h *host) bool { return h.proc == nil || h.leaving })
	if err != nil || len(hs) == 0 {
		return err // no agent is running
	}
	h := hs[r.stepRand("fire", st).IntN(len(hs))]
	e, err := h.proc.core.Fire(h.proc.now(), swim.UserEvent{
		Name: st.Args[0], Payload: []byte(h.name), Filter: swim.EventFilter{Node: "n", Service: "s", Tag: "t"},
	})
	if err != nil {
		return err
	}
	r.check.UserEvents.Fired(h.proc, e)
	h.proc.applyEffects()
	return nil
}
