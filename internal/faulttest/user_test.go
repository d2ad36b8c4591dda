package faulttest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

// A workload is what one user does: a short sequence of requests on names that nobody else
// uses, with the responses that the documentation guarantees.
//
// A story ends early, without a verdict, when a fault makes the outcome of one of its
// writes unknown. A definite response that is wrong is a violation at any time. An error
// is a violation only while the cluster is calm.
type workload struct {
	fn       func(*user)
	requires func(layout) bool // nil: it suits every cluster
	slow     bool              // it takes more than a minute
}

// A user plays a story. Its assertions panic with a violation or with abandoned.
type user struct {
	*cluster
	*thread
	rng       *rand.Rand
	invariant invariant // that a failed assertion violates

	dc       *datacenter // that requests are about
	via      *node       // the agent to send them to; nil: a random one each time
	direct   bool        // never go through an agent of another datacenter
	secret   string      // the token
	header   []string    // more request headers, as pairs of name and value
	maxDelay time.Duration
}

// thread is what the users of one story share.
type thread struct {
	id            int
	preconditions []func() bool // the story is judged only while all of these hold

	traceMu sync.Mutex
	trace   []string
}

// abandoned is the panic of a story that cannot continue.
type abandoned struct{}

func (c *cluster) newUser(id int) *user {
	rng := rand.New(rand.NewPCG(c.seed, uint64(id)))
	u := &user{
		cluster: c, thread: &thread{id: id}, rng: rng, invariant: documented,
		dc: c.dcs[rng.IntN(3)/2%len(c.dcs)], maxDelay: pick(rng, 0, 0, 100*time.Millisecond, 600*time.Millisecond),
	}
	if c.acl() {
		u.secret = c.root
	}
	return u
}

// runWorkload runs a story, and reports its violation if it has one.
func (u *user) runWorkload(fn func(*user)) {
	v, _ := attempt(func() { fn(u) })
	if v != nil && u.preconditionsHold() {
		u.traceMu.Lock()
		defer u.traceMu.Unlock()
		u.report(*v, slices.Clone(u.trace))
	}
}

// attempt calls f, and returns how it ended.
func attempt(f func()) (v *violation, finished bool) {
	defer func() {
		switch p := recover().(type) {
		case violation:
			v = &p
		case nil, abandoned:
		default:
			panic(p)
		}
	}()
	f()
	return nil, true
}

func (t *thread) preconditionsHold() bool {
	return !slices.ContainsFunc(t.preconditions, func(holds func() bool) bool { return !holds() })
}

// abandonOnRollback voids the story if a restore or a recovery overlaps it.
func (u *user) abandonOnRollback() {
	count := func() (n int) {
		u.locked(func() { n = u.rollbacks })
		return n
	}
	before := count()
	u.preconditions = append(u.preconditions, func() bool { return before%2 == 0 && count() == before })
}

// abandonOnRestart voids the story if the node's agent stops.
func (u *user) abandonOnRestart(n *node) {
	p := n.process.Load()
	u.preconditions = append(u.preconditions, func() bool { return p != nil && !p.stopping.Load() })
}

// abandonOnWipe voids the story if the node loses its data directory.
func (u *user) abandonOnWipe(n *node) {
	before := n.wipes.Load()
	u.preconditions = append(u.preconditions, func() bool { return n.wipes.Load() == before })
}

// uniqueName returns a name that no other story uses.
func (u *user) uniqueName(kind string) string { return fmt.Sprintf("%s-%d-x", kind, u.id) }

func (u *user) copyWith(f func(*user)) *user {
	v := *u
	f(&v)
	return &v
}

// These return the same user with one setting changed.

func (u *user) as(secret string) *user  { return u.copyWith(func(v *user) { v.secret = secret }) }
func (u *user) at(n *node) *user        { return u.copyWith(func(v *user) { v.via, v.dc = n, n.dc }) }
func (u *user) in(dc *datacenter) *user { return u.copyWith(func(v *user) { v.via, v.dc = nil, dc }) }
func (u *user) withHeader(header ...string) *user {
	return u.copyWith(func(v *user) { v.header = header })
}
func (u *user) asserting(i invariant) *user { return u.copyWith(func(v *user) { v.invariant = i }) }
func (u *user) locally() *user              { return u.copyWith(func(v *user) { v.direct = true }) }
func (u *user) withoutDelay() *user         { return u.copyWith(func(v *user) { v.maxDelay = 0 }) }

// fork returns a user for another goroutine.
func (u *user) fork() *user {
	return u.copyWith(func(v *user) { v.rng = rand.New(rand.NewPCG(u.rng.Uint64(), 0)) })
}

// concurrently runs n users at the same time, and waits for them.
func (u *user) concurrently(n int, fn func(v *user, i int)) {
	var wg sync.WaitGroup
	for i := range n {
		v := u.fork()
		wg.Go(func() { v.runWorkload(func(v *user) { fn(v, i) }) })
	}
	wg.Wait()
}

// pickRunning returns a random node whose agent is running.
func (u *user) pickRunning(nodes []*node) *node {
	for len(running(nodes)) == 0 {
		u.sleep(500 * time.Millisecond)
	}
	return pick(u.rng, running(nodes)...)
}

func (u *user) failf(format string, args ...any) {
	panic(violation{u.invariant, fmt.Sprintf(format, args...)})
}

func (u *user) tracef(format string, args ...any) {
	u.traceMu.Lock()
	defer u.traceMu.Unlock()
	u.trace = append(u.trace[max(0, len(u.trace)-15):], u.formatLine(format, args...))
}

// sleep waits in virtual time. It ends the story if that has become pointless.
func (u *user) sleep(d time.Duration) {
	if d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		select {
		case <-timer.C:
		case <-u.ctx.Done():
		}
	}
	if u.ctx.Err() != nil || !u.preconditionsHold() {
		panic(abandoned{})
	}
}

// eventually repeats f until its assertions hold. They must do so once the cluster has
// been calm for the given time.
func (u *user) eventually(timeout time.Duration, f func()) {
	start := time.Now()
	for wait := 50 * time.Millisecond; ; wait = min(2*wait, 3*time.Second) {
		since := time.Now().Add(-timeout)
		v, finished := attempt(f)
		if finished {
			return
		}
		if v != nil && start.Before(since) && u.stableFrom(since) {
			v.detail = fmt.Sprintf("after %v without faults: %s", timeout, v.detail)
			panic(*v)
		}
		u.sleep(wait)
	}
}

// within repeats f until its assertions hold, which must happen in time despite any fault.
func (u *user) within(timeout time.Duration, f func()) {
	deadline := time.Now().Add(timeout)
	for wait := 50 * time.Millisecond; ; wait = min(2*wait, timeout/20, time.Second) {
		v, finished := attempt(f)
		switch late := time.Now().After(deadline); {
		case late && v != nil:
			u.failf("after %v: %s", timeout, v.detail)
		case late:
			u.failf("no success within %v", timeout)
		case finished:
			return
		}
		u.sleep(wait)
	}
}

// A postcondition is something that a finished story has made true for the rest of the run.
type postcondition struct {
	user   *user
	verify func(*user)
}

// addPostcondition has verify called again at random times, and at the end of the run. If the
// fact is about one agent's local state, owner is that agent's node.
func (u *user) addPostcondition(owner *node, verify func(*user)) {
	if !u.preconditionsHold() {
		return
	}
	v := u.fork().withoutDelay()
	v.thread = &thread{id: u.id}
	if owner != nil {
		v.abandonOnWipe(owner)
	}
	u.locked(func() { u.postconditions = append(u.postconditions, &postcondition{v, verify}) })
}

// audit verifies a fact.
func (u *user) audit(f *postcondition) {
	v := f.user.copyWith(func(v *user) { v.rng, v.preconditions = u.rng, slices.Clone(v.preconditions) })
	v.abandonOnRollback() // a datacenter that is being rebuilt is empty
	v.runWorkload(f.verify)
}

// auditSome verifies a few random facts.
func auditSome(u *user) {
	var candidates []*postcondition
	u.locked(func() { candidates = shuffled(u.rng, u.postconditions) })
	for _, f := range candidates[:min(4, len(candidates))] {
		u.audit(f)
	}
}
