package world

import (
	"fmt"
	"math/rand/v2"
	"time"

	"praetor/internal/acl"
	"praetor/internal/local"
	"praetor/internal/server"
	"praetor/sim/check"
	"praetor/sim/history"
	"praetor/sim/internal/workload"
	"praetor/sim/model"
)

// workloads returns the simulated users of the run.
func (p *runner) workloads() *workload.Set {
	if p.workloadSet == nil {
		p.workloadSet = workload.NewSet(workloadWorld{p}, p.seed, p.check, &p.ledger)
	}
	return p.workloadSet
}

// workloadWorld implements workload.World, where its methods are documented. If
// Options.Requests is set, it also records each request as a scenario step, so
// that the shrinker can replace a workload with the requests that it made.
type workloadWorld struct{ *runner }

func (w workloadWorld) After(d time.Duration, do func())       { w.after(d, do) }
func (w workloadWorld) Group() int                             { return w.group }
func (w workloadWorld) Datacenters() int                       { return w.datacenters }
func (w workloadWorld) DatacenterNamed(name string) int        { return w.datacenterNamed(name) }
func (w workloadWorld) ServiceNames() []string                 { return w.serviceNames() }
func (w workloadWorld) Say(source, format string, args ...any) { w.logf(source, format, args...) }
func (w workloadWorld) Note(source string, e workload.Event)   { w.logVerbose(source, e) }

func (w workloadWorld) Select(word string) ([]check.Host, error) {
	hs, err := w.hostsOf(word)
	selected := make([]check.Host, len(hs))
	for i, h := range hs {
		selected[i] = h
	}
	return selected, err
}

func (w workloadWorld) Ask(client string, via check.Host, a history.Ask, done func(*history.Op)) {
	w.startOp(client, via.(*host), a, done)
}

func (w workloadWorld) Submit(at check.Agent, command []byte, done func(server.Response)) {
	at.(*process).submit(command, done)
}

func (w workloadWorld) Lock(via check.Host, o *workload.LockOp, done func(*workload.LockOp)) {
	if w.requests != nil {
		o.Via = via.Name()
		w.logRequest(o.Line() + anyOutcome)
	}
	w.lock(via.(*host), o, done)
}

func (w workloadWorld) LookUp(via check.Host, service string) {
	if w.requests != nil {
		w.logRequest(fmt.Sprintf("lookup %s via %s nowait=1", service, via.Name()))
	}
	w.resolve(via.(*host), service, func(check.Answer) {})
}

func (w workloadWorld) Execute(via check.Host, query string, rng *rand.Rand, done func(check.Answer)) {
	w.execute(via.(*host), query, rng, done)
}

func (w workloadWorld) Restore(client string, at check.Host, backup []byte) {
	p, via := w.runner, at.(*host)
	p.restores++
	commands := model.Restore(uint64(p.restores), backup, 4096)
	// For the client invariants, a restore counts as deleting all keys.
	op := &history.Op{Ask: history.Ask{Kind: history.DeleteTree}, Client: client, Via: via.name, Group: via.group, Begin: p.now}
	p.check.Begun(op)
	p.check.Restores([]*history.Op{op}, commands[len(commands)-1])
	p.logf(client, "restores its backup")
	p.sendRestore(via, &restore{writes: []*history.Op{op}}, commands)
}

func (w workloadWorld) NewAuthenticator(trust acl.Trust) workload.Authenticator {
	return &authenticator{trust: trust, states: map[*process]*tokenState{}}
}

func (w workloadWorld) Install(on check.Host, def local.Service) (workload.Service, error) {
	a, err := on.(*host).install(def)
	if err != nil {
		return nil, err
	}
	return workloadService{a}, nil
}

// workloadService implements workload.Service.
type workloadService struct{ *app }

func (a workloadService) Host() check.Host { return a.host }
func (a workloadService) Registered() bool { return a.registeredAt > 0 }
func (a workloadService) Register()        { a.registerWithRetry() }

func (a workloadService) Retag(tag string) {
	a.def.Spec.Tags = []string{tag}
	a.registerWithRetry()
}

func (a workloadService) Deregister() {
	if w := a.host.world; w.requests != nil {
		w.logRequest(fmt.Sprintf("deregister %s %s", a.host.name, a.def.Spec.ID))
	}
	a.host.deregister(a.def.Spec.ID)
}

func (a workloadService) SetStatus(status string) {
	if w := a.host.world; w.requests != nil {
		w.logRequest(fmt.Sprintf("turn %s %s %s", a.host.name, a.def.Spec.ID, status))
	}
	a.setStatus(status)
}
