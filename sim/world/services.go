package world

import (
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/localcatalog"
	"praetor/internal/serverlist"
	"praetor/sim/check"
	"praetor/sim/internal/workload"
)

// setMaintenance enables or disables maintenance mode for the host or one of its
// services. It reports whether the agent is running.
func (h *host) setMaintenance(id string, on bool) (bool, error) {
	if h.proc == nil {
		return false, nil
	}
	const reason = "scheduled for repair"
	err := h.proc.registry.update(func(now time.Duration, s *localcatalog.State) error {
		return s.SetMaintenance(now, id, on, reason)
	})
	if err != nil {
		return true, err
	}
	h.inMaintenance[id], h.changedAt = on, h.world.now
	if !on {
		return true, h.savedRegistrations.remove(maintenanceKey(id))
	}
	b, err := localcatalog.EncodeCheck(localcatalog.MaintenanceCheck(id, reason))
	if err != nil {
		return true, err
	}
	return true, h.savedRegistrations.put(maintenanceKey(id), b)
}

// maintenanceKey returns the key under which the maintenance mode of a service or host
// is saved.
func maintenanceKey(id string) string { return "maintenance " + id }

// clearSavedState deletes the saved state of a stopped agent. Its apps are no longer
// registered.
func (h *host) clearSavedState() {
	h.savedRegistrations, h.ownCluster = newRegistrations(), serverlist.ClusterIdentity{}
	h.world.check.Homes.Forgot(h)
	for _, a := range h.apps {
		a.registeredAt, a.since = 0, h.world.now
	}
	clear(h.inMaintenance)
}

// install starts an instance and registers it as soon as the agent is running.
func (h *host) install(def localcatalog.Service) (*app, error) {
	def, err := h.withDefaults(def)
	if err != nil {
		return nil, err
	}
	a := &app{host: h, def: def, status: catalog.Passing, since: h.world.now}
	h.apps = append(h.apps, a)
	a.registerWithRetry()
	return a, nil
}

// registerRetryDelay is the delay between registration attempts while the agent is
// down.
const registerRetryDelay = time.Second

// registerWithRetry registers the instance, retrying while its agent is down.
func (a *app) registerWithRetry() {
	ok, err := a.host.register(a.def)
	if ok && a.host.world.requests != nil {
		a.host.world.logRequest(a.registerStep())
	}
	if err != nil {
		a.host.world.logf(a.host.name, "agent: %v", err)
	} else if !ok {
		a.host.world.after(registerRetryDelay, a.registerWithRetry)
	}
}

var ruleHealthyNotReaped = check.NewRule("healthy services are not reaped", "praetor, local state",
	"An agent deregisters a service on its own only after its check has been critical for deregister_critical_service_after.")

// An app is a service instance on a host. It holds the true state, which the checkers
// compare with the agent and the catalog. It keeps running while the agent is down.
type app struct {
	host          *host
	def           localcatalog.Service
	status        string        // true health, as a check would observe it
	silent        bool          // it has stopped updating its TTL check
	since         time.Duration // when status or silent last changed
	ttlEpoch      int           // incremented to cancel the TTL update loop
	healthyAt     time.Duration // when the agent last saw a non-critical result
	statusUpdates int           // number of times the health was set, even to the same value
	registeredAt  time.Duration // 0 if it is not registered with the agent
}

// app returns the instance with the ID, or nil.
func (h *host) app(id string) *app {
	for _, a := range h.apps {
		if a.def.Spec.ID == id {
			return a
		}
	}
	return nil
}

// check returns the definition of the instance's health check, or nil.
func (a *app) check() *localcatalog.Check {
	if len(a.def.Checks) == 0 {
		return nil
	}
	return &a.def.Checks[0]
}

// withDefaults fills in the defaults of a service definition. Each instance gets a
// unique port so that a DNS answer identifies it.
func (h *host) withDefaults(def localcatalog.Service) (localcatalog.Service, error) {
	def, _, err := def.Normalized()
	if def.Spec.Port == 0 {
		def.Spec.Port = 8000 + len(h.apps)
		if a := h.app(def.Spec.ID); a != nil {
			def.Spec.Port = a.def.Spec.Port
		}
	}
	return def, err
}

// register registers an instance with the host's agent, which persists the definition.
// It reports whether the agent is running.
func (h *host) register(def localcatalog.Service) (bool, error) {
	if h.proc == nil {
		return false, nil
	}
	def, err := h.withDefaults(def)
	if err != nil {
		return false, err
	}
	b, err := localcatalog.EncodeService(def)
	if err != nil {
		return false, err
	}
	err = h.proc.registry.update(func(now time.Duration, s *localcatalog.State) error {
		h.world.check.Registry.Registers(h.proc, def)
		return s.AddService(now, def, false)
	})
	if err == nil {
		err = h.savedRegistrations.put("service "+def.Spec.ID, b)
	}
	if err != nil {
		return false, err
	}
	a := h.app(def.Spec.ID)
	if a == nil {
		a = &app{host: h, status: catalog.Passing, since: h.world.now}
		h.apps = append(h.apps, a)
	}
	if a.registeredAt == 0 {
		a.healthyAt = h.world.now // a new check starts fresh; an existing one keeps its state
	}
	a.def, a.registeredAt, a.since = def, h.world.now, h.world.now
	a.startTTLUpdates()
	return true, nil
}

// deregister deregisters an instance. The instance keeps running but should no longer
// be discoverable. It reports whether the agent is running and had the instance
// registered.
func (h *host) deregister(id string) (bool, error) {
	a := h.app(id)
	if h.proc == nil || a == nil || a.registeredAt == 0 {
		return false, nil
	}
	a.registeredAt, a.since = 0, h.world.now
	a.ttlEpoch++
	h.removeSavedService(id)
	return true, h.proc.registry.update(func(now time.Duration, s *localcatalog.State) error {
		return s.RemoveService(now, id)
	})
}

// removeSavedService deletes a service's saved definition, maintenance mode, and
// checks.
func (h *host) removeSavedService(id string) {
	h.savedRegistrations.remove("service " + id)
	h.savedRegistrations.remove(maintenanceKey(id))
	h.savedRegistrations.removeChecksOf(id)
	delete(h.inMaintenance, id)
}

// onReaped records that the agent has deregistered an instance on its own, and checks
// that the instance was critical for as long as its check requires.
func (h *host) onReaped(id string) {
	h.removeSavedService(id)
	a := h.app(id)
	if a == nil {
		return
	}
	// The agent's clock may run up to 5% fast, so allow a margin of 10%.
	if c := a.check(); c == nil || c.Policy.DeregisterAfter == 0 ||
		h.world.now-a.healthyAt < c.Policy.DeregisterAfter*9/10 {
		h.world.Fail(ruleHealthyNotReaped, []string{h.name},
			"the agent deregistered %s, although it saw a non-critical result at %.6fs", id, a.healthyAt.Seconds())
	}
	a.registeredAt, a.since = 0, h.world.now
	a.ttlEpoch++
}

// markObserved records that the agent is about to observe the app's health.
func (a *app) markObserved() {
	if a.status != catalog.Critical {
		a.healthyAt = a.host.world.now
	}
}

// setStatus sets the instance's health, or stops its TTL updates if status is
// workload.Silent.
func (a *app) setStatus(status string) {
	if a.silent = status == workload.Silent; !a.silent {
		a.status = status
	}
	a.since, a.statusUpdates = a.host.world.now, a.statusUpdates+1
	a.startTTLUpdates()
}

// output returns the output of the instance's check. It changes with every setStatus
// call.
func (a *app) output(prefix string) string {
	// The number of trailing dots makes the output differ even if the status is the
	// same.
	return prefix + a.status + strings.Repeat(".", a.statusUpdates%5)
}

// startTTLUpdates reports the instance's health to its TTL check now and then every
// half TTL.
func (a *app) startTTLUpdates() {
	a.ttlEpoch++
	c := a.check()
	if c == nil || c.Probe.Kind != localcatalog.KindTTL || a.silent || a.registeredAt == 0 {
		return
	}
	epoch := a.ttlEpoch
	var update func()
	update = func() {
		if a.ttlEpoch != epoch {
			return
		}
		if p := a.host.proc; p != nil { // skip the update while the agent is down
			a.markObserved()
			p.registry.update(func(now time.Duration, s *localcatalog.State) error {
				a.host.world.check.Registry.Result(p, c.ID, a.status)
				return s.ReportTTL(now, c.ID, a.status, a.output("reported status is "))
			})
		}
		a.host.world.after(c.Probe.TTL/2, update)
	}
	update()
}
