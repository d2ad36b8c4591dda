package swim

import (
	"bytes"
	"container/heap"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"
)

// A cluster is a set of Pools on a simulated network in virtual time. It has a single
// event heap and random source and never reads the real clock, so the same seed and
// calls reproduce the same run.
type cluster struct {
	t         testing.TB
	now       time.Duration
	epoch     time.Duration // origin of the times that scripts print
	heap      eventHeap
	seq       int
	rng       *rand.Rand
	nodes     []*node // in start order, excluding replaced nodes
	hosts     map[int]*node
	configure func(*Config)

	latency, jitter time.Duration
	loss            float64                 // probability that a datagram is dropped
	linkDown        func(from, to int) bool // reports whether a link between hosts is down; may be nil
	datagramsOnly   bool                    // whether linkDown applies only to datagrams

	datagramsSent int
	events        []string
	logTraces     bool
	onSent        func(from, to netip.AddrPort, b []byte)
	onEvent       func(n *node, e Event)
	onStep        func(n *node, e TraceEvent)
	onUserEvent   func(n *node, e UserEvent)
}

// A node is one process in the cluster.
type node struct {
	name, id     string
	host         int // host number; see hostAddr
	pool         *Pool
	up           bool
	left         bool
	nextTick     time.Duration // time of the next scheduled Tick
	receiveDelay time.Duration // extra delay for incoming messages
	stall        stall
	joins        []JoinResult
	userEvents   []UserEvent
}

// A stall describes a process that repeatedly pauses for pauseFor and then runs for
// runFor, beginning at start. The Lifeguard paper uses this fault in its evaluation.
type stall struct{ pauseFor, runFor, start time.Duration }

// resumeAt returns when the process can next run: now, or at the end of the current
// pause.
func (s stall) resumeAt(now time.Duration) time.Duration {
	if s.pauseFor == 0 {
		return now
	}
	if phase := (now - s.start) % (s.pauseFor + s.runFor); phase < s.pauseFor {
		return now - phase + s.pauseFor
	}
	return now
}

type scheduledEvent struct {
	at  time.Duration
	seq int
	do  func()
}

type eventHeap []scheduledEvent

func (h eventHeap) Len() int { return len(h) }
func (h eventHeap) Less(i, j int) bool {
	return h[i].at < h[j].at || h[i].at == h[j].at && h[i].seq < h[j].seq
}
func (h eventHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *eventHeap) Push(x any)   { *h = append(*h, x.(scheduledEvent)) }
func (h *eventHeap) Pop() any {
	old := *h
	e := old[len(old)-1]
	old[len(old)-1] = scheduledEvent{}
	*h = old[:len(old)-1]
	return e
}

func newCluster(t testing.TB, seed uint64) *cluster {
	return &cluster{t: t, hosts: map[int]*node{}, rng: rand.New(rand.NewPCG(seed, seed)), latency: time.Millisecond}
}

func hostAddr(host int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(host >> 8), byte(host)}), 8301)
}

func hostOf(a netip.AddrPort) int {
	b := a.Addr().As4()
	return int(b[2])<<8 | int(b[3])
}

// start starts a process. An existing process with the same name is replaced if it is
// down, and keeps running alongside the new one if it is up.
func (cl *cluster) start(name, id string, host int, conf ...func(*Config)) *node {
	c := DefaultLAN()
	c.Name, c.ID, c.Addr = name, id, hostAddr(host)
	c.Rand = rand.New(rand.NewPCG(cl.rng.Uint64(), cl.rng.Uint64()))
	if cl.configure != nil {
		cl.configure(&c)
	}
	for _, f := range conf {
		f(&c)
	}
	n := &node{name: name, id: id, host: host, up: true, nextTick: Never}
	if cl.logTraces || cl.onStep != nil {
		c.Trace = func(e TraceEvent) {
			if cl.logTraces {
				cl.logf("%s: %s", n.name, e.What)
			}
			if cl.onStep != nil {
				cl.onStep(n, e)
			}
		}
	}
	p, err := New(cl.now, c)
	if err != nil {
		cl.t.Fatal(err)
	}
	n.pool = p
	cl.nodes = slices.DeleteFunc(cl.nodes, func(o *node) bool { return o.name == name && !o.up })
	cl.nodes = append(cl.nodes, n)
	cl.hosts[host] = n
	cl.applyEffects(n)
	return n
}

// startAll starts n members, which all join through the first.
func (cl *cluster) startAll(n int) {
	for i := 1; i <= n; i++ {
		m := cl.start(fmt.Sprintf("n%d", i), fmt.Sprintf("id%d", i), i)
		if i > 1 {
			cl.join(m, 1)
		}
	}
}

func (cl *cluster) join(n *node, host int) {
	n.pool.Join(cl.now, hostAddr(host))
	cl.applyEffects(n)
}

func (cl *cluster) node(name string) *node {
	for _, n := range slices.Backward(cl.nodes) {
		if n.name == name {
			return n
		}
	}
	cl.t.Fatalf("no node %q", name)
	return nil
}

// nodeAt returns the running process at host, or nil if there is none.
func (cl *cluster) nodeAt(host int) *node {
	if n := cl.hosts[host]; n != nil && n.up {
		return n
	}
	return nil
}

func (cl *cluster) logf(format string, args ...any) {
	cl.events = append(cl.events, fmt.Sprintf("%8.3fs ", cl.now.Seconds())+fmt.Sprintf(format, args...))
}

func (cl *cluster) schedule(after time.Duration, do func()) {
	cl.seq++
	heap.Push(&cl.heap, scheduledEvent{cl.now + after, cl.seq, do})
}

// run advances virtual time by d.
func (cl *cluster) run(d time.Duration) {
	cl.runUntil(d, func() bool { return false })
}

// startConverged starts n members and runs until their views converge.
func (cl *cluster) startConverged(n int) {
	cl.t.Helper()
	cl.startAll(n)
	for range 300 {
		if cl.run(200 * time.Millisecond); cl.converged() {
			return
		}
	}
	cl.t.Fatalf("cluster of %d did not converge within a minute", n)
}

// runUntil advances virtual time until done returns true, for at most d. It returns the
// final result of done.
func (cl *cluster) runUntil(d time.Duration, done func() bool) bool {
	end := cl.now + d
	for !done() {
		if len(cl.heap) == 0 || cl.heap[0].at > end {
			cl.now = end
			return done()
		}
		e := heap.Pop(&cl.heap).(scheduledEvent)
		cl.now = e.at
		e.do()
	}
	return true
}

// applyEffects applies the effects of n and schedules its next Tick.
func (cl *cluster) applyEffects(n *node) {
	for n.pool.HasEffects() {
		e := n.pool.Effects()
		for _, pk := range e.Packets {
			cl.sendPacket(n, pk)
		}
		for _, s := range e.Streams {
			cl.sendStream(n, s)
		}
		for _, ev := range e.Events {
			cl.recordEvent(n, ev)
		}
		n.joins = append(n.joins, e.Joins...)
		for _, u := range e.UserEvents {
			n.userEvents = append(n.userEvents, u)
			if cl.onUserEvent != nil {
				cl.onUserEvent(n, u)
			}
		}
		if e.Left {
			n.left, n.up = true, false
		}
	}
	checkPool(cl.t, n.pool)
	if deadline := n.pool.Deadline(); n.up && deadline < n.nextTick {
		n.nextTick = deadline
		cl.schedule(max(0, deadline-cl.now), func() { cl.tick(n, deadline) })
	}
}

func (cl *cluster) tick(n *node, deadline time.Duration) {
	if !n.up || n.nextTick != deadline {
		return
	}
	if until := n.stall.resumeAt(cl.now); until > cl.now {
		cl.schedule(until-cl.now, func() { cl.tick(n, deadline) })
		return
	}
	n.nextTick = Never
	n.pool.Tick(cl.now)
	if d := n.pool.Deadline(); d <= cl.now && !n.pool.HasEffects() {
		// Several tasks may be due together, but each Tick must run at least one.
		n.pool.Tick(cl.now)
		if n.pool.Deadline() == d {
			cl.t.Fatalf("%s: Tick did not advance the deadline %v at time %v", n.name, d, cl.now)
		}
	}
	cl.applyEffects(n)
}

func (cl *cluster) recordEvent(n *node, ev Event) {
	if cl.onEvent != nil {
		cl.onEvent(n, ev)
	}
	if !cl.logTraces {
		cl.logf("%s: %v", n.name, describeEvent(ev))
	}
}

func describeEvent(ev Event) string {
	if ev.Kind == Conflict {
		return fmt.Sprintf("conflict: %s is %s at %v, also claimed by %s at %v",
			ev.Member.Name, ev.Other.ID, ev.Other.Addr.Addr(), ev.Member.ID, ev.Member.Addr.Addr())
	}
	return fmt.Sprintf("%s %v", ev.Member.Name, ev.Kind)
}

// converged reports whether every running node sees exactly the running nodes as live.
func (cl *cluster) converged() bool {
	up := 0
	for _, n := range cl.nodes {
		if n.up {
			up++
		}
	}
	for _, n := range cl.nodes {
		if !n.up {
			continue
		}
		if n.pool.Alive() != up {
			return false
		}
		for _, m := range cl.nodes {
			v, ok := n.pool.Member(m.name)
			if m.up && (!ok || !v.State.Live() || v.Addr != hostAddr(m.host)) {
				return false
			}
		}
	}
	return true
}

// checkPool checks the invariants that hold for a Pool between calls.
func checkPool(t testing.TB, p *Pool) {
	t.Helper()
	if s := &p.members; s.encoded != nil && !bytes.Equal(s.encoded, encodeRecords(s.ring, s.encodedAt)) {
		t.Fatalf("%s: cached encoding does not match the member list", p.self.Name)
	}
	if int(p.now)%(7+len(p.members.ring)) != 0 { // the full scan is slow, so run it only occasionally
		return
	}
	live, suspected := 1, 0
	for _, m := range p.members.ring {
		if p.members.byName[m.Name] != m || m == p.self {
			t.Fatalf("%s: ring and byName disagree about %s", p.self.Name, m.Name)
		}
		if m.State.Live() {
			live++
		}
		if (m.State == Suspect) != (m.suspicion != nil) {
			t.Fatalf("%s: %s is %v with suspicion %v", p.self.Name, m.Name, m.State, m.suspicion)
		}
		if m.suspicion != nil {
			suspected++
		}
	}
	if live != p.members.live || suspected != len(p.suspects.list) || len(p.members.byName) != len(p.members.ring)+1 {
		t.Fatalf("%s: counters show %d live, %d suspected, %d names; want %d, %d, %d", p.self.Name,
			p.members.live, len(p.suspects.list), len(p.members.byName), live, suspected, len(p.members.ring)+1)
	}
	if p.members.next > len(p.members.ring) {
		t.Fatalf("%s: next = %d, want at most %d", p.self.Name, p.members.next, len(p.members.ring))
	}
}
