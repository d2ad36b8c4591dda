package check

import (
	"time"

	"praetor/catalog"
	"praetor/internal/localcatalog"
)

var (
	ruleInSync = NewRule("entries marked synced are in the catalog", "praetor, anti-entropy",
		"An agent marks a service or check as synced only if the catalog has returned or acknowledged its current version.")
	ruleResults = NewRule("a check's status follows its results", "Consul, checks",
		"A check's status changes only when its results reach the threshold or its TTL expires, and a service that stays critical is deregistered if it is configured that way.")
)

// registryChecker tracks every result of each agent's checks, and the catalog state that the
// servers have reported to the agent.
type registryChecker struct {
	World
	agents perAgent[registryState]
}

// registryState is the tracked state of one agent.
type registryState struct {
	checks    map[string]*checkResults // by ID
	inCatalog map[string]string        // entries returned or acknowledged, by "service ID" or "check ID"
}

// checkResults summarizes the results of one check. Times are on the agent's clock.
type checkResults struct {
	status              string // "" until a threshold is reached
	successes, failures int    // consecutive results
	updatedAt           time.Duration
	criticalSince       time.Duration // 0 if not critical
}

func (c *registryChecker) stateFor(a Agent) *registryState {
	r := c.agents.of(a)
	if r.checks == nil {
		r.checks, r.inCatalog = map[string]*checkResults{}, map[string]string{}
	}
	return r
}

// Result records a check result that an agent is about to receive.
func (c *registryChecker) Result(a Agent, id, status string) {
	if c == nil {
		return
	}
	for _, chk := range a.Checks() {
		if chk.Definition.ID != id {
			continue
		}
		r, policy := c.stateFor(a).checks[id], chk.Definition.Policy
		if r == nil {
			r = &checkResults{}
			c.stateFor(a).checks[id] = r
		}
		if r.updatedAt = a.Now(); status == catalog.Critical {
			r.successes, r.failures = 0, r.failures+1
		} else {
			r.successes, r.failures = r.successes+1, 0
		}
		switch {
		case r.successes >= max(1, policy.SuccessBeforePassing), r.failures >= max(1, policy.FailuresBeforeCritical):
			r.status = status
		case policy.FailuresBeforeWarning > 0 && r.failures >= policy.FailuresBeforeWarning:
			r.status = catalog.Warning
		}
	}
}

// Registers records that a service is about to be registered, which resets the TTLs of
// its checks.
func (c *registryChecker) Registers(a Agent, def localcatalog.Service) {
	if c == nil {
		return
	}
	for _, chk := range def.Checks {
		if r := c.stateFor(a).checks[chk.ID]; r != nil {
			r.updatedAt = a.Now()
		}
	}
}

// Answered records the servers' response to a call, before the agent receives it.
func (c *registryChecker) Answered(a Agent, call localcatalog.Call, v localcatalog.View, err error) {
	if c == nil {
		return
	}
	inCatalog := c.stateFor(a).inCatalog
	switch {
	case err != nil:
		return
	case call.Kind == localcatalog.Fetch:
		clear(inCatalog)
	case call.Kind == localcatalog.Deregister:
		delete(inCatalog, "service "+call.Deregistration.ServiceID)
		delete(inCatalog, "check "+call.Deregistration.CheckID)
	}
	if s := call.Registration.Service; s != nil {
		v.Services = append(v.Services, s)
	}
	for i := range call.Registration.Checks {
		v.Checks = append(v.Checks, &call.Registration.Checks[i])
	}
	for _, s := range v.Services {
		inCatalog["service "+s.ID] = describeService(s)
	}
	for _, chk := range v.Checks {
		inCatalog["check "+chk.CheckID] = describeCheck(chk)
	}
}

// Changed checks an agent's services and checks after an event.
func (c *registryChecker) Changed(a Agent) {
	if c == nil {
		return
	}
	r, exists := c.stateFor(a), map[string]bool{}
	checkSynced := func(key, text string) {
		if r.inCatalog[key] != text {
			c.Fail(ruleInSync, hostNames(a.Host()), "%s considers %s synced, but the catalog reported: %s",
				a.Host().Name(), text, r.inCatalog[key])
		}
	}
	for _, s := range a.Services() {
		if exists["service "+s.Service.ID] = true; s.Synced {
			checkSynced("service "+s.Service.ID, describeService(&s.Service))
		}
	}
	for _, chk := range a.Checks() {
		id := chk.Definition.ID
		if exists[id] = true; chk.Synced {
			checkSynced("check "+id, describeCheck(&chk.Check))
		}
		if serviceID := chk.Definition.ServiceID; serviceID != "" && !exists["service "+serviceID] {
			c.Fail(ruleRegistered, hostNames(a.Host()), "%s has check %s, but not its service %s",
				a.Host().Name(), id, serviceID)
		}
		if res := r.checks[id]; res != nil && res.status != "" {
			c.checkStatus(a, res, chk)
		}
	}
	(&aliasChecker{c.World}).Sampled(a)
	for id := range r.checks {
		if !exists[id] {
			delete(r.checks, id)
		}
	}
}

// checkStatus compares a check's status with its results.
func (c *registryChecker) checkStatus(a Agent, r *checkResults, chk localcatalog.CheckState) {
	h, ttl := a.Host(), chk.Definition.Probe.TTL
	overdue := func(deadline time.Duration) bool { // requires a healthy host, because a pause extends deadlines
		// The host must have been healthy since before the deadline was set. The factor
		// 9/8 converts from the agent's clock, which may be slow.
		return a.Now() > deadline+time.Second &&
			h.Well(c.Now()-(a.Now()-r.updatedAt)*9/8-ttl-chk.Definition.Policy.DeregisterAfter)
	}
	if ttl > 0 && (a.Now() >= r.updatedAt+ttl && chk.Check.Status == catalog.Critical || overdue(r.updatedAt+ttl)) {
		r.status = catalog.Critical
	}
	if chk.Check.Status != r.status {
		c.Fail(ruleResults, hostNames(h), "%s is %s, want %s based on its results; the last result arrived %v ago",
			chk.Definition.ID, chk.Check.Status, r.status, a.Now()-r.updatedAt)
	}
	switch deregisterAfter := chk.Definition.Policy.DeregisterAfter; {
	case r.status != catalog.Critical:
		r.criticalSince = 0
	case r.criticalSince == 0:
		r.criticalSince = a.Now()
	case deregisterAfter > 0 && overdue(r.criticalSince+deregisterAfter):
		c.Fail(ruleResults, hostNames(h), "%s has been critical for %v, but its service is still registered",
			chk.Definition.ID, a.Now()-r.criticalSince)
	}
}

// Sampled checks for overdue status changes and deregistrations.
func (c *registryChecker) Sampled(a Agent) { c.Changed(a) }
