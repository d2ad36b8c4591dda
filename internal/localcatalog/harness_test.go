package localcatalog

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"praetor/catalog"
)

// fakeCatalog is a minimal catalog of one node.
type fakeCatalog struct {
	node     *catalog.Node
	services map[string]catalog.Service
	checks   map[string]catalog.Check
}

func (f *fakeCatalog) wipe() {
	*f = fakeCatalog{services: map[string]catalog.Service{}, checks: map[string]catalog.Check{}}
}

func (f *fakeCatalog) view() View {
	v := View{Node: f.node}
	for _, id := range sortedKeys(f.services) {
		v.Services = append(v.Services, new(f.services[id]))
	}
	for _, id := range sortedKeys(f.checks) {
		v.Checks = append(v.Checks, new(f.checks[id]))
	}
	return v
}

func (f *fakeCatalog) register(r catalog.Registration) error {
	if f.node == nil && r.SkipNodeUpdate {
		return errors.New("unknown node")
	}
	if !r.SkipNodeUpdate && f.node != nil && f.node.ID != "" && f.node.ID != r.Node.ID &&
		f.checks[catalog.SerfHealth].Status == catalog.Passing {
		return errors.New("the name is taken by live node " + f.node.ID)
	}
	for _, c := range r.Checks {
		if _, ok := f.services[c.ServiceID]; c.ServiceID != "" && !ok && (r.Service == nil || r.Service.ID != c.ServiceID) {
			return fmt.Errorf("check %s: unknown service %s", c.CheckID, c.ServiceID)
		}
	}
	if !r.SkipNodeUpdate {
		f.node = &r.Node
	}
	if r.Service != nil {
		f.services[r.Service.ID] = cloneService(*r.Service)
	}
	for _, c := range r.Checks {
		f.checks[c.CheckID] = c
	}
	return nil
}

func (f *fakeCatalog) deregister(d catalog.Deregistration) {
	switch {
	case d.ServiceID != "":
		delete(f.services, d.ServiceID)
		for _, id := range sortedKeys(f.checks) {
			if f.checks[id].ServiceID == d.ServiceID {
				delete(f.checks, id)
			}
		}
	case d.CheckID != "":
		delete(f.checks, d.CheckID)
	default:
		panic("an agent never removes its own node")
	}
}

// harness runs a State against a fakeCatalog in virtual time and logs its activity.
type harness struct {
	now           time.Duration
	state         *State
	catalog       fakeCatalog
	pending       []Call        // calls awaiting a response
	holdResponses bool          // whether to withhold responses
	shouldFail    func() bool   // whether the next call fails
	loseResponse  func() bool   // whether a failing call takes effect and only its response is lost
	latency       time.Duration // duration of each call
	completeAt    time.Duration // when the pending calls complete, unless holdResponses is set
	running       map[string]bool
	log           strings.Builder
}

func newHarness(c Config) *harness {
	h := &harness{shouldFail: func() bool { return false }, loseResponse: func() bool { return false }, running: map[string]bool{}}
	h.catalog.wipe()
	h.start(c)
	return h
}

// start starts the agent without any definitions.
func (h *harness) start(c Config) {
	c.Node = catalog.Node{Node: "n1", ID: "id1", Address: "10.0.0.1", Datacenter: "dc1"}
	if c.Rand == nil {
		c.Rand = rand.New(rand.NewPCG(1, 2))
	}
	h.state = New(h.now, c)
	h.pending = nil
}

func (h *harness) logf(format string, args ...any) {
	fmt.Fprintf(&h.log, "%-7v %s\n", h.now.Round(time.Millisecond), fmt.Sprintf(format, args...))
}

// output returns and clears the log.
func (h *harness) output() string {
	out := h.log.String()
	h.log.Reset()
	return out
}

// applyEffects applies effects until none remain.
func (h *harness) applyEffects() {
	for {
		e := h.state.Effects(h.now)
		for _, id := range e.Stop {
			delete(h.running, id)
			h.logf("stop %s", id)
		}
		for _, c := range e.Start {
			h.running[c.ID] = true
			h.logf("run %s every %v", c.ID, c.Probe.Interval)
		}
		for _, ev := range e.Events {
			h.logf("%s", ev.Text)
		}
		if len(e.Calls) > 0 {
			if h.pending != nil {
				panic("new calls issued while others are in flight")
			}
			h.pending, h.completeAt = e.Calls, h.now+h.latency
			for _, c := range e.Calls {
				h.logf("%s", describeCall(c))
			}
		}
		if h.pending == nil || h.holdResponses || h.completeAt > h.now {
			return
		}
		h.completeCall()
	}
}

// completeCall completes the first pending call.
func (h *harness) completeCall() {
	c := h.pending[0]
	if h.pending = h.pending[1:]; len(h.pending) == 0 {
		h.pending = nil
	}
	err := error(nil)
	if h.shouldFail() {
		err = errors.New("No cluster leader")
	}
	if err != nil && !h.loseResponse() {
		h.logf("  failed")
	} else if c.Kind == Register {
		if e := h.catalog.register(c.Registration); e != nil {
			err = e
		}
	} else if c.Kind == Deregister {
		h.catalog.deregister(c.Deregistration)
	}
	if c.Kind == Fetch {
		h.state.FetchDone(h.now, c.ID, h.catalog.view(), err)
	} else {
		h.state.WriteDone(h.now, c.ID, err)
	}
}

// run advances virtual time to until.
func (h *harness) run(until time.Duration) {
	for h.applyEffects(); ; h.applyEffects() {
		next := h.state.Deadline()
		if h.pending != nil && !h.holdResponses {
			next = min(next, h.completeAt)
		}
		if next > until {
			break
		}
		h.now = max(h.now, next)
		h.state.Tick(h.now)
	}
	h.now = until
}

func describeCall(c Call) string {
	switch c.Kind {
	case Fetch:
		return "-> fetch"
	case Deregister:
		return strings.TrimSuffix(fmt.Sprintf("-> deregister service=%s check=%s",
			c.Deregistration.ServiceID, c.Deregistration.CheckID), " check=")
	}
	s := "-> register"
	if !c.Registration.SkipNodeUpdate {
		s += " node"
	}
	if c.Registration.Service != nil {
		s += " " + describeService(*c.Registration.Service)
	}
	for _, k := range c.Registration.Checks {
		s += " [" + describeCheck(k) + "]"
	}
	return s
}

func describeService(s catalog.Service) string {
	out := fmt.Sprintf("%s:%d", s.ID, s.Port)
	if len(s.Tags) > 0 {
		out += fmt.Sprint(s.Tags)
	}
	return out
}

func describeCheck(k catalog.Check) string {
	out := k.CheckID + " " + k.Status
	if k.Output != "" {
		out += fmt.Sprintf(" %q", k.Output)
	}
	if k.Notes != "" {
		out += fmt.Sprintf(" notes=%q", k.Notes)
	}
	return out
}

// diff is the test oracle. It compares the agent's desired state with the catalog and
// describes the first difference, or returns "" if they match.
func (h *harness) diff() string {
	if h.catalog.node == nil || !sameNode(h.catalog.node, &h.state.cfg.Node) {
		return "the node differs"
	}
	var want, have []string
	for _, s := range h.state.Services() {
		want = append(want, fmt.Sprintf("%+v", s.Service))
	}
	for _, c := range h.state.Checks() {
		c.Check.ServiceTags, c.Check.ServiceName = nil, ""
		want = append(want, fmt.Sprintf("%+v", c.Check))
	}
	for _, id := range sortedKeys(h.catalog.services) {
		if id != reservedService {
			have = append(have, fmt.Sprintf("%+v", h.catalog.services[id]))
		}
	}
	for _, id := range sortedKeys(h.catalog.checks) {
		c := h.catalog.checks[id]
		c.ServiceTags, c.ServiceName = nil, ""
		if id != catalog.SerfHealth {
			have = append(have, fmt.Sprintf("%+v", c))
		}
	}
	if !slices.Equal(want, have) {
		return fmt.Sprintf("the agent wants\n%s\nthe catalog has\n%s", strings.Join(want, "\n"), strings.Join(have, "\n"))
	}
	return ""
}
