package world

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"praetor/internal/acl"
	"praetor/internal/localcatalog"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/sim/check"
	"praetor/sim/history"
	"praetor/sim/internal/workload"
	"praetor/sim/model"
	"praetor/sim/scenario"
)

// workloads returns the run's workloads, creating the set on first use.
func (r *runner) workloads() *workload.Set {
	if r.workloadSet == nil {
		r.workloadSet = workload.NewSet(workloadWorld{r}, r.seed, r.check, &r.ledger)
	}
	return r.workloadSet
}

// setHistory runs the "history" step. One check or key may use a quarter of the bytes.
func (r *runner) setHistory(st scenario.Step) error {
	if len(r.hosts) > 0 {
		return errors.New("history must appear before the first host starts")
	}
	l := state.DefaultHistoryLimits.Health
	records, recordsErr := st.Number("records")
	size, sizeErr := st.Number("bytes")
	age, ageErr := st.Duration("age", l.Age)
	l.Records, l.TotalBytes, l.Age = cmp.Or(records, l.Records), cmp.Or(size, l.TotalBytes), age
	l.StreamBytes = (l.TotalBytes + 3) / 4
	r.historyLimits, r.workloads().History = state.HistoryLimits{Health: l, Keys: l}, true
	return cmp.Or(recordsErr, sizeErr, ageErr, l.Validate())
}

// workloadWorld implements workload.World, where its methods are documented. If
// Options.Requests is set, it also records each request as a scenario step, so that
// package shrink can replace a workload with the requests that it made.
type workloadWorld struct{ *runner }

func (w workloadWorld) After(d time.Duration, do func())         { w.after(d, do) }
func (w workloadWorld) Group() int                               { return w.group }
func (w workloadWorld) Datacenters() int                         { return w.datacenters }
func (w workloadWorld) DatacenterNamed(name string) int          { return w.datacenterNamed(name) }
func (w workloadWorld) ServiceNames() []string                   { return w.serviceNames() }
func (w workloadWorld) Logf(source, format string, args ...any)  { w.logf(source, format, args...) }
func (w workloadWorld) LogEvent(source string, e workload.Event) { w.logVerbose(source, e) }

func (w workloadWorld) SelectHosts(selector string) ([]check.Host, error) {
	hs, err := w.selectHosts(selector)
	selected := make([]check.Host, len(hs))
	for i, h := range hs {
		selected[i] = h
	}
	return selected, err
}

func (w workloadWorld) StartOp(client string, via check.Host, req history.Ask, done func(*history.Op)) {
	w.startOp(client, via.(*host), req, done)
}

func (w workloadWorld) Submit(at check.Agent, command []byte, done func(server.Response)) {
	at.(*process).submit(command, done)
}

func (w workloadWorld) Lock(via check.Host, o *workload.LockOp, done func(*workload.LockOp)) {
	if w.requests != nil {
		o.Via = via.Name()
		w.logRequest(o.Step() + anyOutcome)
	}
	w.startLockOp(via.(*host), o, done)
}

func (w workloadWorld) LookUp(via check.Host, service string) {
	if w.requests != nil {
		w.logRequest(fmt.Sprintf("lookup %s via %s nowait=1", service, via.Name()))
	}
	w.resolve(via.(*host), service, func(check.Answer) {})
}

func (w workloadWorld) ExecuteQuery(via check.Host, query string, rng *rand.Rand, done func(check.Answer)) {
	w.executeQuery(via.(*host), query, rng, done)
}

func (w workloadWorld) Restore(client string, at check.Host, backup []byte) {
	r, via := w.runner, at.(*host)
	r.restores++
	commands := model.Restore(uint64(r.restores), backup, 4096)
	// For the client invariants, a restore counts as deleting all keys.
	op := &history.Op{
		Ask: history.Ask{Kind: history.DeleteTree}, Client: client, Via: via.name, Group: via.group, Begin: r.now,
	}
	r.check.Begun(op)
	r.check.Restores([]*history.Op{op}, commands[len(commands)-1])
	r.logf(client, "restores its backup")
	r.sendRestore(via, &pendingRestore{writes: []*history.Op{op}}, commands)
}

func (w workloadWorld) NewAuthenticator(trust acl.CachePolicy) workload.Authenticator {
	return &authenticator{trust: trust, states: map[*process]*tokenState{}}
}

func (w workloadWorld) Install(on check.Host, def localcatalog.Service) (workload.Service, error) {
	a, err := on.(*host).install(def)
	if err != nil {
		return nil, err
	}
	return workloadService{a}, nil
}

// workloadService implements workload.Service.
type workloadService struct{ *app }

func (s workloadService) Host() check.Host { return s.host }
func (s workloadService) Registered() bool { return s.registeredAt > 0 }
func (s workloadService) Register()        { s.registerWithRetry() }

func (s workloadService) Retag(tag string) {
	s.def.Spec.Tags = []string{tag}
	s.registerWithRetry()
}

func (s workloadService) Deregister() {
	if w := s.host.world; w.requests != nil {
		w.logRequest(fmt.Sprintf("deregister %s %s", s.host.name, s.def.Spec.ID))
	}
	s.host.deregister(s.def.Spec.ID)
}

func (s workloadService) SetStatus(status string) {
	if w := s.host.world; w.requests != nil {
		w.logRequest(fmt.Sprintf("turn %s %s %s", s.host.name, s.def.Spec.ID, status))
	}
	s.setStatus(status)
}
