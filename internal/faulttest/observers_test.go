package faulttest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// observers are users who never give up. In every datacenter, one of them changes the subjects.
// On every agent, the others read those subjects. They only record what happens, and judge
// checks the records afterward.
type observers struct {
	*operator
	done     <-chan struct{}
	lastID   int
	observed map[*datacenter][]*observedView
	targets  map[*node]*observedTarget

	recordMu   sync.Mutex // guards the fields below, and the records of subjects and views
	conditions *conditions
	opaque     spans // episodes whose effect on each agent is unknown
	rewinds    spans // episodes that may have discarded writes
	resets     spans // the rewinds other than restores, which keep indexes increasing
}

// An observedSubject is a subject in one datacenter.
type observedSubject struct {
	subject
	writes []write
}

// An observedView is a view of an observedSubject, with all its results.
type observedView struct {
	view
	dc      *datacenter
	subject *observedSubject
	latest  *sighting // the last successful one
	seen    map[*node][]*sighting
}

const (
	// firstObserverID separates the IDs of observers from those of other users.
	firstObserverID  = 2_000_000
	watchersPerAgent = 2
	writeInterval    = 700 * time.Millisecond // on average, in each datacenter
	pollInterval     = 2 * time.Second        // on average, at each agent
)

// startObservers starts observers that run until done is closed.
func (o *operator) startObservers(done <-chan struct{}) *observers {
	ob := &observers{
		operator: o, done: done, conditions: newConditions(),
		observed: map[*datacenter][]*observedView{}, targets: map[*node]*observedTarget{},
	}
	for _, dc := range o.dcs {
		var list []*observedSubject
		for _, prepare := range subjects {
			s := &observedSubject{prepare(o.inDC(dc)), []write{{version: absent}}}
			for _, v := range s.views {
				ob.observed[dc] = append(ob.observed[dc], &observedView{v, dc, s, nil, map[*node][]*sighting{}})
			}
			if s.views != nil {
				list = append(list, s)
			}
		}
		ob.start(func(u *user) { ob.changeSubjects(u.inDC(dc).withLocalAgents(), list) })
		ob.observeTargets(dc)
	}
	o.sleep(time.Second) // stale reads must find what was prepared
	ob.repeat(func(u *user) {
		ob.record(func() { ob.conditions.sample(o.cluster) })
		u.sleep(sampleInterval)
	})
	for _, n := range o.nodes {
		for range watchersPerAgent {
			ob.repeat(func(u *user) { ob.watch(u.viaAgent(n)) })
		}
		ob.repeat(func(u *user) { ob.poll(u.viaAgent(n)) })
	}
	return ob
}

func (ob *observers) record(f func()) {
	ob.recordMu.Lock()
	defer ob.recordMu.Unlock()
	f()
}

func (ob *observers) start(fn func(*user)) {
	ob.lastID++
	u := ob.newUser(firstObserverID + ob.lastID).withoutThinkTime()
	ob.activeUsers.Go(func() { u.runWorkload(fn) })
}

// repeat starts an observer that calls step until the observers stop.
func (ob *observers) repeat(step func(*user)) {
	ob.start(func(u *user) {
		for !ob.stopped() {
			step(u)
		}
	})
}

func (ob *observers) stopped() bool {
	select {
	case <-ob.done:
		return true
	default:
		return false
	}
}

// transparentProcedures affect the agents only in ways that conditions can see.
var transparentProcedures = []string{
	"replace a disk", "leave and rejoin the cluster", "transfer leadership", "put a node into maintenance",
	"reload", "restart an agent before a TTL check reports", "rotate the gossip key",
}

// during calls run, which executes e, and records which guarantees e suspends.
func (ob *observers) during(e episode, run func()) {
	rollbacks := func() (n int) {
		ob.locked(func() { n = ob.rollbackSeq })
		return n
	}
	start, before := ob.now(), rollbacks()
	run()
	name, period := e.faults[0].name, span{start, ob.now()} // only outages are combined
	isIn := func(list []fault) bool {
		return slices.ContainsFunc(list, func(f fault) bool { return f.name == name })
	}
	ob.record(func() {
		if !isIn(outages) && !isIn(linkOutages) && !slices.Contains(transparentProcedures, name) {
			ob.opaque = ob.opaque.with(span{start, period.to + adaptationTime})
		}
		if rollbacks() != before || isIn(mistakes) {
			if ob.rewinds = ob.rewinds.with(period); name != "restore a backup" {
				ob.resets = ob.resets.with(period)
			}
		}
	})
}

// changeSubjects writes to random subjects. In the end it writes to all of them, which releases
// the watchers.
func (ob *observers) changeSubjects(u *user, list []*observedSubject) {
	for !ob.stopped() {
		s := pick(u.rng, list...)
		for range pick(u.rng, 1, 1, 1, 2) { // the second write races with the queries that the first one woke
			ob.change(u, s)
		}
		u.sleep(randomDuration(u.rng, 0, 2*writeInterval))
	}
	for _, s := range list {
		ob.change(u, s)
	}
}

func (ob *observers) change(u *user, s *observedSubject) {
	w := write{len(s.writes), span{u.now(), forever}}
	apply := func() { s.write(u, w.version) }
	// Absence is not unique, so one failed removal would excuse it for the rest of the run.
	exists := s.writes[len(s.writes)-1].version != absent
	if s.remove != nil && exists && u.isStableSince(time.Now()) && u.rng.IntN(3) == 0 {
		w.version, apply = absent, func() { s.remove(u) }
	}
	u.timeout = propagationTimeout // so that an unreachable agent does not hold up the changes
	v, acknowledged := attempt(apply)
	if acknowledged {
		w.to = u.now()
	} else if v != nil && u.isStableSince(u.startTime.Add(w.from)) && !s.hasUnknownWrite() {
		panic(*v)
	}
	ob.record(func() { s.writes = append(s.writes, w) })
}

func (s *observedSubject) hasUnknownWrite() bool {
	return slices.ContainsFunc(s.writes, func(w write) bool { return w.to == forever })
}

// pickView returns a view that is usually in the agent's own datacenter, and a consistency mode.
func (ob *observers) pickView(u *user, overDNS bool) (v *observedView, mode string) {
	dc := u.via.dc
	if u.rng.IntN(8) == 0 {
		dc = u.otherDC()
	}
	for v == nil || overDNS != (v.qtype != 0) {
		v = pick(u.rng, ob.observed[dc]...)
	}
	modes := []string{"leader", "consistent", "stale", "stale", "stale", "max_stale=1s"}
	if strings.HasPrefix(v.path, "catalog/") || strings.HasPrefix(v.path, "health/") {
		modes = append(modes, "cached", "cached&stale")
	}
	return v, pick(u.rng, modes...)
}

// watch follows one view with a few blocking queries. It starts from a result that any agent
// has returned, as a client behind a load balancer does.
func (ob *observers) watch(u *user) {
	v, mode := ob.pickView(u, false)
	var held *sighting
	ob.record(func() { held = v.latest })
	for range 2 + u.rng.IntN(4) {
		if ob.stopped() {
			return
		}
		if s := ob.read(u, v, mode, held); s.failed {
			u.sleep(time.Second)
		} else {
			held = s
		}
	}
}

func (ob *observers) poll(u *user) {
	v, mode := ob.pickView(u, u.rng.IntN(2) == 0)
	ob.read(u, v, mode, nil)
	u.sleep(randomDuration(u.rng, 0, 2*pollInterval))
}

// read reads a view and records the outcome. If held is not nil, it waits for a newer result.
func (ob *observers) read(u *user, v *observedView, mode string, held *sighting) *sighting {
	u = u.targeting(v.dc)
	s := &sighting{previous: held, age: forever, cached: strings.HasPrefix(mode, "cached")}
	var r *response
	if v.qtype != 0 {
		r = u.sendDNS(v.path, v.qtype)
	} else {
		if held != nil {
			s.wait = pick(u.rng, 4*time.Second, 15*time.Second, 30*time.Second)
			u.timeout += s.wait
			mode += fmt.Sprintf("&index=%d&wait=%v", held.index, s.wait)
		}
		r = u.send("GET", withQuery(v.path, mode), nil)
	}
	s.span, s.text = r.span(), r.String()
	if s.failed = r.status != 200 && r.status != 404; s.failed && u.isStableSince(r.sent) {
		r.requireDefinite().wantOK()
	}
	if !s.failed {
		s.version = versionIn(r.body)
	}
	if !s.failed && v.qtype == 0 {
		s.index, s.age = r.index(), r.admittedAge(mode)
		s.linearizable = strings.HasPrefix(mode, "leader") || strings.HasPrefix(mode, "consistent")
	}
	ob.record(func() {
		if v.seen[u.via] = append(v.seen[u.via], s); !s.failed {
			v.latest = s
		}
	})
	return s
}

func (r *response) span() span { return span{r.sent.Sub(r.startTime), r.received.Sub(r.startTime)} }

// admittedAge returns the highest age that the headers and the consistency mode allow.
func (r *response) admittedAge(mode string) time.Duration {
	header := func(name string, unit time.Duration) time.Duration {
		n, _ := strconv.Atoi(r.header.Get(name))
		return time.Duration(n) * unit
	}
	const detectionDelay = 20 * time.Second // Age counts from when the agent notices an outage
	switch age := header("X-Consul-LastContact", time.Millisecond); {
	case strings.HasPrefix(mode, "max_stale=1s"):
		return min(age, time.Second)
	case !strings.HasPrefix(mode, "cached"):
		return age
	case r.node.dc != r.dc:
		return forever
	default:
		return age + header("Age", time.Second) + detectionDelay
	}
}

// judge checks all records. The observers must have stopped.
func (ob *observers) judge() {
	ob.sleep(0) // the records are incomplete if the run has ended
	cs := ob.conditions
	for _, dc := range ob.dcs {
		for _, v := range ob.observed[dc] {
			l := ledger{v.subject.writes, ob.rewinds}
			var all []*sighting
			for _, n := range ob.nodes {
				r := reader{mergeSpans(cs.troubled[n], ob.opaque), cs.delayed[dc], ob.resets}
				if n.dc != dc {
					r.troubled = mergeSpans(r.troubled, cs.unstable)
				}
				for _, s := range v.seen[n] {
					ob.convict(judgeSighting(s, l, r), l, r)
				}
				all = append(all, v.seen[n]...)
			}
			ob.convict(judgeIndexes(all, l), l, reader{})
		}
	}
	ob.judgeTargets()
}

// convict ends the run if v is not nil, and adds the evidence to its report.
func (ob *observers) convict(v *violation, l ledger, r reader) {
	if v == nil {
		return
	}
	v.detail += fmt.Sprintf("\nthe agent was affected by faults from %v\nwrites:", r.troubled)
	for _, w := range l.writes {
		if v.detail += fmt.Sprintf("\n%8.3fs  version %d", w.from.Seconds(), w.version); w.to == forever {
			v.detail += " failed"
		}
	}
	panic(*v)
}
