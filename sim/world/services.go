package world

import (
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/local"
	"praetor/internal/roster"
	"praetor/sim/check"
	"praetor/sim/internal/workload"
)

// setMaintenance puts the host, or a service on it, into maintenance or takes it out.
// It reports whether there is an agent.
func (h *host) setMaintenance(id string, on bool) (bool, error) {
	if h.proc == nil {
		return false, nil
	}
	const reason = "somebody works on it"
	err := h.proc.registry.update(func(now time.Duration, s *local.State) error {
		return s.SetMaintenance(now, id, on, reason)
	})
	if err != nil {
		return true, err
	}
	h.inMaintenance[id], h.changedAt = on, h.world.now
	if !on {
		return true, h.saved.remove(maintenanceKey(id))
	}
	b, err := local.EncodeCheck(local.MaintenanceCheck(id, reason))
	if err != nil {
		return true, err
	}
	return true, h.saved.put(maintenanceKey(id), b)
}

// maintenanceKey returns the name under which the maintenance of a service, or of
// the host, is saved while it lasts.
func maintenanceKey(id string) string { return "maintenance " + id }

// clearSavedState deletes the saved state of an agent that is down. Its apps are no longer
// registered.
func (h *host) clearSavedState() {
	h.saved, h.ownCluster = newRegistrations(), roster.ClusterIdentity{}
	h.world.check.Homes.Forgot(h)
	for _, a := range h.apps {
		a.registeredAt, a.since = 0, h.world.now
	}
	clear(h.inMaintenance)
}

// install begins to run an instance and registers it as soon as there is an
// agent.
func (h *host) install(def local.Service) (*app, error) {
	def, err := h.withDefaults(def)
	if err != nil {
		return nil, err
	}
	a := &app{host: h, def: def, status: catalog.Passing, since: h.world.now}
	h.apps = append(h.apps, a)
	a.registerWithRetry()
	return a, nil
}

// registerRetryDelay is how long whoever installs an instance waits for its agent.
const registerRetryDelay = time.Second

// registerWithRetry registers an instance with its agent, sooner or later.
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

var ruleFlap = check.NewRule("no flap deregisters a healthy service", "praetor, local state",
	"A service is given up only if its check was critical for as long as its deregister_critical_service_after says.")

// app is an instance of a service on a host. It has the true state, with which
// the checkers compare what the agent and the catalog say. It keeps running
// while the agent is down.
type app struct {
	host           *host
	def            local.Service
	status         string        // what whoever looks at it finds
	silent         bool          // it does not report to its TTL check
	since          time.Duration // status and silent are as they are
	heartbeatEpoch int           // how often it began to report at intervals
	healthyAt      time.Duration // when its agent was last told that it is not critical
	statusUpdates  int           // how often somebody has set its health, also to the same
	registeredAt   time.Duration // when it was registered with the agent; 0: it is not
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

// check returns the definition of its health check, or nil.
func (a *app) check() *local.Check {
	if len(a.def.Checks) == 0 {
		return nil
	}
	return &a.def.Checks[0]
}

// withDefaults fills in what a definition leaves open. Each instance has a port of
// its own, so that an answer of DNS says which one it means.
func (h *host) withDefaults(def local.Service) (local.Service, error) {
	def, _, err := def.Normalized()
	if def.Spec.Port == 0 {
		def.Spec.Port = 8000 + len(h.apps)
		if a := h.app(def.Spec.ID); a != nil {
			def.Spec.Port = a.def.Spec.Port
		}
	}
	return def, err
}

// register registers an instance with the agent of its host, which keeps the
// definition. It reports whether there is an agent.
func (h *host) register(def local.Service) (bool, error) {
	if h.proc == nil {
		return false, nil
	}
	def, err := h.withDefaults(def)
	if err != nil {
		return false, err
	}
	b, err := local.EncodeService(def)
	if err != nil {
		return false, err
	}
	err = h.proc.registry.update(func(now time.Duration, s *local.State) error {
		h.world.check.Registry.Registers(h.proc, def)
		return s.AddService(now, def, false)
	})
	if err == nil {
		err = h.saved.put("service "+def.Spec.ID, b)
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
		a.healthyAt = h.world.now // a check begins anew; one that is there goes on as it was
	}
	a.def, a.registeredAt, a.since = def, h.world.now, h.world.now
	a.startTTLUpdates()
	return true, nil
}

// deregister takes an instance back. It goes on running, but nobody is to find
// it any more. It reports whether there is an agent that knows it.
func (h *host) deregister(id string) (bool, error) {
	a := h.app(id)
	if h.proc == nil || a == nil || a.registeredAt == 0 {
		return false, nil
	}
	a.registeredAt, a.since = 0, h.world.now
	a.heartbeatEpoch++
	h.removeSavedService(id)
	return true, h.proc.registry.update(func(now time.Duration, s *local.State) error { return s.RemoveService(now, id) })
}

// removeSavedService deletes the saved state of a service, and with it its
// maintenance and its checks.
func (h *host) removeSavedService(id string) {
	h.saved.remove("service " + id)
	h.saved.remove(maintenanceKey(id))
	h.saved.removeChecksOf(id)
	delete(h.inMaintenance, id)
}

// onReaped notes that the agent has taken an instance back by itself, as its check
// asks for: it must have been critical for so long.
func (h *host) onReaped(id string) {
	h.removeSavedService(id)
	a := h.app(id)
	if a == nil {
		return
	}
	// The agent's clock may be fast by a twentieth.
	if c := a.check(); c == nil || c.Policy.DeregisterAfter == 0 || h.world.now-a.healthyAt < c.Policy.DeregisterAfter*9/10 {
		h.world.Fail(ruleFlap, []string{h.name}, "the agent gives %s up, and was told at %.6fs that it is not critical", id, a.healthyAt.Seconds())
	}
	a.registeredAt, a.since = 0, h.world.now
	a.heartbeatEpoch++
}

// markObserved records that the agent is about to learn the app's health.
func (a *app) markObserved() {
	if a.status != catalog.Critical {
		a.healthyAt = a.host.world.now
	}
}

// setStatus gives an instance another health, or lets it stop to report.
func (a *app) setStatus(status string) {
	if a.silent = status == workload.Silent; !a.silent {
		a.status = status
	}
	a.since, a.statusUpdates = a.host.world.now, a.statusUpdates+1
	a.startTTLUpdates()
}

// output returns what a check of the instance prints. It changes with each turn.
func (a *app) output(prefix string) string {
	return prefix + a.status + strings.Repeat(".", a.statusUpdates%5)
}

// startTTLUpdates tells a TTL check how the instance is, now and then at half the TTL.
func (a *app) startTTLUpdates() {
	a.heartbeatEpoch++
	c := a.check()
	if c == nil || c.Probe.Kind != local.KindTTL || a.silent || a.registeredAt == 0 {
		return
	}
	epoch := a.heartbeatEpoch
	var update func()
	update = func() {
		if a.heartbeatEpoch != epoch {
			return
		}
		if p := a.host.proc; p != nil { // else: the agent does not listen
			a.markObserved()
			p.registry.update(func(now time.Duration, s *local.State) error {
				a.host.world.check.Registry.Result(p, c.ID, a.status)
				return s.Report(now, c.ID, a.status, a.output("it says that it is "))
			})
		}
		a.host.world.after(c.Probe.TTL/2, update)
	}
	update()
}
