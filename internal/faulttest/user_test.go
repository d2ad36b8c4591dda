package faulttest

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"
)

// A workload is a short sequence of requests by one user, with assertions on the
// responses that the documentation guarantees. Each workload uses its own keys and
// names.
//
// A workload is abandoned when a fault makes the outcome of one of its writes unknown.
// An incorrect definite response is always a violation. An error is a violation only
// while the cluster is stable.
type workload struct {
	fn       func(*user)
	requires func(layout) bool // nil if the workload applies to every layout
	slow     bool              // runs long, so it starts only in the first round
}

// A user runs a workload. A failed assertion panics with a violation, and a workload
// that cannot continue panics with the value abandoned{}.
type user struct {
	*cluster
	*workloadState
	rng       *rand.Rand
	invariant invariant // reported as violated when an assertion fails

	dc           *datacenter // target datacenter of requests
	via          *node       // agent that receives requests; nil picks a random one each time
	localDCOnly  bool        // never go through an agent of another datacenter
	secret       string      // ACL token
	header       []string    // extra request headers, as name-value pairs
	maxThinkTime time.Duration

	dnsOverTCP bool
	transport  http.RoundTripper // nil shares the connections of all users
	timeout    time.Duration     // how long to wait for a complete response
}

// A workloadState holds the state shared by all users of one workload.
type workloadState struct {
	id            int
	preconditions []func() bool // violations count only while all of these hold

	traceMu sync.Mutex
	trace   []string
}

// abandoned is the panic value of a workload that cannot continue.
type abandoned struct{}

func (c *cluster) newUser(id int) *user {
	rng := rand.New(rand.NewPCG(c.seed, uint64(id)))
	u := &user{
		cluster: c, workloadState: &workloadState{id: id}, rng: rng, invariant: documented, timeout: requestTimeout,
		// With two datacenters, the user targets the second one a third of the time.
		dc: c.dcs[rng.IntN(3)/2%len(c.dcs)], maxThinkTime: pick(rng, 0, 0, 100*time.Millisecond, 600*time.Millisecond),
	}
	if c.hasACLs() {
		u.secret = c.rootToken
	}
	return u
}

// runWorkload runs fn and reports any violation that it finds.
func (u *user) runWorkload(fn func(*user)) {
	v, _ := attempt(func() { fn(u) })
	if v != nil && u.preconditionsHold() {
		u.traceMu.Lock()
		defer u.traceMu.Unlock()
		u.report(*v, slices.Clone(u.trace))
	}
}

// attempt calls f. It returns the violation that f panicked with, if any, and whether f
// ran to completion.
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

func (s *workloadState) preconditionsHold() bool {
	return !slices.ContainsFunc(s.preconditions, func(holds func() bool) bool { return !holds() })
}

// abandonOnRollback abandons the workload if it overlaps a restore or a recovery.
func (u *user) abandonOnRollback() {
	count := func() (n int) {
		u.locked(func() { n = u.rollbackSeq })
		return n
	}
	before := count()
	u.preconditions = append(u.preconditions, func() bool { return before%2 == 0 && count() == before })
}

// abandonOnRestart abandons the workload if the agent on n stops.
func (u *user) abandonOnRestart(n *node) {
	p := n.process.Load()
	u.preconditions = append(u.preconditions, func() bool { return p != nil && !p.stopping.Load() })
}

// abandonOnWipe abandons the workload if n loses its data directory.
func (u *user) abandonOnWipe(n *node) {
	before := n.wipeCount.Load()
	u.preconditions = append(u.preconditions, func() bool { return n.wipeCount.Load() == before })
}

// uniqueName returns a name that no other workload uses.
func (u *user) uniqueName(kind string) string { return fmt.Sprintf("%s-%d-x", kind, u.id) }

func (u *user) copyWith(f func(*user)) *user {
	v := *u
	f(&v)
	return &v
}

// Each of these methods returns a copy of the user with one setting changed.

func (u *user) withToken(secret string) *user  { return u.copyWith(func(v *user) { v.secret = secret }) }
func (u *user) viaAgent(n *node) *user         { return u.copyWith(func(v *user) { v.via, v.dc = n, n.dc }) }
func (u *user) targeting(dc *datacenter) *user { return u.copyWith(func(v *user) { v.dc = dc }) }
func (u *user) inDC(dc *datacenter) *user      { return u.copyWith(func(v *user) { v.via, v.dc = nil, dc }) }
func (u *user) withHeader(header ...string) *user {
	return u.copyWith(func(v *user) { v.header = header })
}
func (u *user) asserting(i invariant) *user { return u.copyWith(func(v *user) { v.invariant = i }) }
func (u *user) withLocalAgents() *user      { return u.copyWith(func(v *user) { v.localDCOnly = true }) }
func (u *user) withoutThinkTime() *user     { return u.copyWith(func(v *user) { v.maxThinkTime = 0 }) }
func (u *user) withTransport(t http.RoundTripper) *user {
	return u.copyWith(func(v *user) { v.transport = t })
}

// fork returns a copy of u that is safe to use in another goroutine.
func (u *user) fork() *user {
	return u.copyWith(func(v *user) { v.rng = rand.New(rand.NewPCG(u.rng.Uint64(), 0)) })
}

// concurrently runs fn for n users in parallel and waits for all of them.
func (u *user) concurrently(n int, fn func(v *user, i int)) {
	var wg sync.WaitGroup
	for i := range n {
		v := u.fork()
		wg.Go(func() { v.runWorkload(func(v *user) { fn(v, i) }) })
	}
	wg.Wait()
}

// pickRunning returns a random node whose agent is running, waiting for one if
// necessary.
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
	// Keep only the last 16 requests.
	u.trace = append(u.trace[max(0, len(u.trace)-15):], u.formatLine(format, args...))
}

// sleep waits in virtual time. It abandons the workload if the run has ended or a
// precondition no longer holds.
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

// eventually calls f until its assertions hold. They must hold once the cluster has
// been stable for timeout.
func (u *user) eventually(timeout time.Duration, f func()) {
	start := time.Now()
	for wait := 50 * time.Millisecond; ; wait = min(2*wait, 3*time.Second) {
		since := time.Now().Add(-timeout)
		v, finished := attempt(f)
		if finished {
			return
		}
		if v != nil && start.Before(since) && u.isStableSince(since) {
			v.detail = fmt.Sprintf("after %v without faults: %s", timeout, v.detail)
			panic(*v)
		}
		u.sleep(wait)
	}
}

// within calls f until its assertions hold. They must hold within timeout, even during
// a fault.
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

// A postcondition is a condition that a finished workload has established and that must
// hold for the rest of the run.
type postcondition struct {
	user   *user
	verify func(*user)
}

// addPostcondition arranges for verify to be called at random times and at the end of
// the run. If the postcondition concerns one agent's local state, owner is that agent's
// node.
func (u *user) addPostcondition(owner *node, verify func(*user)) {
	if !u.preconditionsHold() {
		return
	}
	v := u.fork().withoutThinkTime()
	v.workloadState = &workloadState{id: u.id}
	if owner != nil {
		v.abandonOnWipe(owner)
	}
	u.locked(func() { u.postconditions = append(u.postconditions, &postcondition{v, verify}) })
}

// audit verifies a postcondition.
func (u *user) audit(p *postcondition) {
	v := p.user.copyWith(func(v *user) { v.rng, v.preconditions = u.rng, slices.Clone(v.preconditions) })
	v.abandonOnRollback() // a datacenter that is being rebuilt is empty
	v.runWorkload(p.verify)
}

// auditRandomPostconditions verifies up to four postconditions, chosen at random.
func auditRandomPostconditions(u *user) {
	var candidates []*postcondition
	u.locked(func() { candidates = shuffled(u.rng, u.postconditions) })
	for _, p := range candidates[:min(4, len(candidates))] {
		u.audit(p)
	}
}
