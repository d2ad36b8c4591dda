package check

import (
	"time"

	"praetor/catalog"
	"praetor/internal/local"
)

var (
	ruleInSync = NewRule("an agent knows what the catalog has", "praetor, anti-entropy",
		"An agent takes a service or a check for written only if the catalog has shown or acknowledged it as it is now.")
	ruleResults = NewRule("a check's status follows its results", "Consul, checks",
		"A result changes the status once the threshold is reached, a TTL check is critical when its TTL is over, a service that stays critical is deregistered when it asks for that, and nothing else changes a status.")
)

// registry follows each agent's checks result by result, and what the servers have told
// the agent of the catalog.
type registry struct {
	World
	agents perAgent[registered]
}

// registered is what is known of one agent.
type registered struct {
	checks map[string]*results // by ID
	held   map[string]string   // what the catalog has said or acknowledged, by "service ID" or "check ID"
}

// results is what a check was told. Times are by the agent's clock.
type results struct {
	status    string // "" until a result has counted
	good, bad int    // results in a row
	last      time.Duration
	critical  time.Duration // since when the status is; 0: it is not
}

func (c *registry) of(a Agent) *registered {
	r := c.agents.of(a)
	if r.checks == nil {
		r.checks, r.held = map[string]*results{}, map[string]string{}
	}
	return r
}

// Result notes what an agent is about to be told of a check.
func (c *registry) Result(a Agent, id, status string) {
	if c == nil {
		return
	}
	for _, k := range a.Checks() {
		if k.Definition.ID != id {
			continue
		}
		r, policy := c.of(a).checks[id], k.Definition.Policy
		if r == nil {
			r = &results{}
			c.of(a).checks[id] = r
		}
		if r.last = a.Now(); status == catalog.Critical {
			r.good, r.bad = 0, r.bad+1
		} else {
			r.good, r.bad = r.good+1, 0
		}
		switch {
		case r.good >= max(1, policy.SuccessBeforePassing), r.bad >= max(1, policy.FailuresBeforeCritical):
			r.status = status
		case policy.FailuresBeforeWarning > 0 && r.bad >= policy.FailuresBeforeWarning:
			r.status = catalog.Warning
		}
	}
}

// Registers notes that a service is about to be registered, which begins its TTLs anew.
func (c *registry) Registers(a Agent, def local.Service) {
	if c == nil {
		return
	}
	for _, k := range def.Checks {
		if r := c.of(a).checks[k.ID]; r != nil {
			r.last = a.Now()
		}
	}
}

// Answered notes what the servers say to a call, before the agent hears it.
func (c *registry) Answered(a Agent, call local.Call, v local.View, err error) {
	if c == nil {
		return
	}
	held := c.of(a).held
	switch {
	case err != nil:
		return
	case call.Kind == local.Fetch:
		clear(held)
	case call.Kind == local.Deregister:
		delete(held, "service "+call.Deregistration.ServiceID)
		delete(held, "check "+call.Deregistration.CheckID)
	}
	if s := call.Registration.Service; s != nil {
		v.Services = append(v.Services, s)
	}
	for i := range call.Registration.Checks {
		v.Checks = append(v.Checks, &call.Registration.Checks[i])
	}
	for _, s := range v.Services {
		held["service "+s.ID] = serviceText(s)
	}
	for _, k := range v.Checks {
		held["check "+k.CheckID] = checkText(k)
	}
}

// Changed judges the services and checks of an agent after an event.
func (c *registry) Changed(a Agent) {
	if c == nil {
		return
	}
	r, exists := c.of(a), map[string]bool{}
	synced := func(what, text string) {
		if r.held[what] != text {
			c.Fail(ruleInSync, on(a.Host()), "%s takes %s for written; the catalog has said: %s", a.Host().Name(), text, r.held[what])
		}
	}
	for _, s := range a.Services() {
		if exists["service "+s.Service.ID] = true; s.Synced {
			synced("service "+s.Service.ID, serviceText(&s.Service))
		}
	}
	for _, k := range a.Checks() {
		id := k.Definition.ID
		if exists[id] = true; k.Synced {
			synced("check "+id, checkText(&k.Check))
		}
		if of := k.Definition.ServiceID; of != "" && !exists["service "+of] {
			c.Fail(ruleRegistered, on(a.Host()), "%s has the check %s, but not its service %s", a.Host().Name(), id, of)
		}
		if told := r.checks[id]; told != nil && told.status != "" {
			c.status(a, told, k)
		}
	}
	(&aliases{c.World}).Sampled(a)
	for id := range r.checks {
		if !exists[id] {
			delete(r.checks, id)
		}
	}
}

// status compares the status of a check with its results.
func (c *registry) status(a Agent, r *results, k local.CheckState) {
	h, ttl := a.Host(), k.Definition.Probe.TTL
	late := func(due time.Duration) bool { // an agent that stood still gives its checks more time
		return a.Now() > due+time.Second && h.Well(c.Now()-(a.Now()-r.last)*9/8-ttl-k.Definition.Policy.DeregisterAfter)
	}
	if ttl > 0 && (a.Now() >= r.last+ttl && k.Check.Status == catalog.Critical || late(r.last+ttl)) {
		r.status = catalog.Critical
	}
	if k.Check.Status != r.status {
		c.Fail(ruleResults, on(h), "%s is %s; its results make it %s, and the last came %v ago", k.Definition.ID, k.Check.Status, r.status, a.Now()-r.last)
	}
	switch after := k.Definition.Policy.DeregisterAfter; {
	case r.status != catalog.Critical:
		r.critical = 0
	case r.critical == 0:
		r.critical = a.Now()
	case after > 0 && late(r.critical+after):
		c.Fail(ruleResults, on(h), "%s has been critical for %v, and its service is still there", k.Definition.ID, a.Now()-r.critical)
	}
}

// Sampled looks for what the agent should have done by now.
func (c *registry) Sampled(a Agent) { c.Changed(a) }
