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
	t     testing.TB
	now   time.Duration
	epoch time.Duration // origin of the times that scripts print
	heap  eventHeap
	seq   int
	rng   *rand.Rand
	nodes []*node // in start order, excluding replaced nodes
	hosts map[int]*node
	conf  func(*Config)

	latency, jitter time.Duration
	loss            float64                 // probability that a datagram is dropped
	linkDown        func(from, to int) bool // reports whether a link between hosts is down; may be nil
	datagramsOnly   bool                    // whether linkDown applies only to datagrams

	sent        int // number of datagrams sent
	events      []string
	traces      bool
	onSent      func(from, to netip.AddrPort, b []byte)
	onEvent     func(n *node, e Event)
	onStep      func(n *node, e TraceEvent)
	onUserEvent func(n *node, e UserEvent)
}

// A node is one process in the cluster.
type node struct {
	name, id   string
	host       int // host number; see hostAddr
	pool       *Pool
	up         bool
	left       bool
	nextTick   time.Duration // time of the next scheduled Tick
	slow       time.Duration // extra delay for incoming messages
	stall      stall
	joins      []JoinResult
	userEvents []UserEvent
}

// A stall describes a process that, starting at since, alternates between being paused
// for blocked and running for awake. This is the anomaly that Lifeguard was evaluated
// with.
type stall struct{ blocked, awake, since time.Duration }

// resumeAt returns when the process can next run: now, or at the end of the current
// pause.
func (s stall) resumeAt(now time.Duration) time.Duration {
	if s.blocked == 0 {
		return now
	}
	if phase := (now - s.since) % (s.blocked + s.awake); phase < s.blocked {
		return now - phase + s.blocked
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
func (g *cluster) start(name, id string, host int, conf ...func(*Config)) *node {
	c := DefaultLAN()
	c.Name, c.ID, c.Addr = name, id, hostAddr(host)
	c.Rand = rand.New(rand.NewPCG(g.rng.Uint64(), g.rng.Uint64()))
	if g.conf != nil {
		g.conf(&c)
	}
	for _, f := range conf {
		f(&c)
	}
	n := &node{name: name, id: id, host: host, up: true, nextTick: Never}
	if g.traces || g.onStep != nil {
		c.Trace = func(e TraceEvent) {
			if g.traces {
				g.logf("%s: %s", n.name, e.What)
			}
			if g.onStep != nil {
				g.onStep(n, e)
			}
		}
	}
	p, err := New(g.now, c)
	if err != nil {
		g.t.Fatal(err)
	}
	n.pool = p
	g.nodes = slices.DeleteFunc(g.nodes, func(o *node) bool { return o.name == name && !o.up })
	g.nodes = append(g.nodes, n)
	g.hosts[host] = n
	g.applyEffects(n)
	return n
}

// startAll starts n members, which all join through the first.
func (g *cluster) startAll(n int) {
	for i := 1; i <= n; i++ {
		m := g.start(fmt.Sprintf("n%d", i), fmt.Sprintf("id%d", i), i)
		if i > 1 {
			g.join(m, 1)
		}
	}
}

func (g *cluster) join(n *node, host int) {
	n.pool.Join(g.now, hostAddr(host))
	g.applyEffects(n)
}

func (g *cluster) node(name string) *node {
	for _, n := range slices.Backward(g.nodes) {
		if n.name == name {
			return n
		}
	}
	g.t.Fatalf("no node %q", name)
	return nil
}

// nodeAt returns the running process at host, or nil if there is none.
func (g *cluster) nodeAt(host int) *node {
	if n := g.hosts[host]; n != nil && n.up {
		return n
	}
	return nil
}

func (g *cluster) logf(format string, args ...any) {
	g.events = append(g.events, fmt.Sprintf("%8.3fs ", g.now.Seconds())+fmt.Sprintf(format, args...))
}

func (g *cluster) schedule(after time.Duration, do func()) {
	g.seq++
	heap.Push(&g.heap, scheduledEvent{g.now + after, g.seq, do})
}

// run advances virtual time by d.
func (g *cluster) run(d time.Duration) {
	g.runUntil(d, func() bool { return false })
}

// startConverged starts n members and runs until their views converge.
func (g *cluster) startConverged(n int) {
	g.t.Helper()
	g.startAll(n)
	for range 300 {
		if g.run(200 * time.Millisecond); g.converged() {
			return
		}
	}
	g.t.Fatalf("cluster of %d did not converge within a minute", n)
}

// runUntil advances virtual time until done returns true, for at most d. It returns the
// final result of done.
func (g *cluster) runUntil(d time.Duration, done func() bool) bool {
	end := g.now + d
	for !done() {
		if len(g.heap) == 0 || g.heap[0].at > end {
			g.now = end
			return done()
		}
		e := heap.Pop(&g.heap).(scheduledEvent)
		g.now = e.at
		e.do()
	}
	return true
}

// applyEffects applies the effects of n and schedules its next Tick.
func (g *cluster) applyEffects(n *node) {
	for n.pool.HasEffects() {
		e := n.pool.Effects()
		for _, pk := range e.Packets {
			g.sendPacket(n, pk)
		}
		for _, s := range e.Streams {
			g.sendStream(n, s)
		}
		for _, ev := range e.Events {
			g.recordEvent(n, ev)
		}
		n.joins = append(n.joins, e.Joins...)
		for _, u := range e.UserEvents {
			n.userEvents = append(n.userEvents, u)
			if g.onUserEvent != nil {
				g.onUserEvent(n, u)
			}
		}
		if e.Left {
			n.left, n.up = true, false
		}
	}
	checkPool(g.t, n.pool)
	if due := n.pool.Deadline(); n.up && due < n.nextTick {
		n.nextTick = due
		g.schedule(max(0, due-g.now), func() { g.tick(n, due) })
	}
}

func (g *cluster) tick(n *node, due time.Duration) {
	if !n.up || n.nextTick != due {
		return
	}
	if until := n.stall.resumeAt(g.now); until > g.now {
		g.schedule(until-g.now, func() { g.tick(n, due) })
		return
	}
	n.nextTick = Never
	n.pool.Tick(g.now)
	if d := n.pool.Deadline(); d <= g.now && !n.pool.HasEffects() {
		// Several tasks may be due together, but each Tick must run at least one.
		n.pool.Tick(g.now)
		if n.pool.Deadline() == d {
			g.t.Fatalf("%s: Tick did not advance the deadline %v at time %v", n.name, d, g.now)
		}
	}
	g.applyEffects(n)
}

func (g *cluster) recordEvent(n *node, ev Event) {
	if g.onEvent != nil {
		g.onEvent(n, ev)
	}
	if !g.traces {
		g.logf("%s: %v", n.name, describe(ev))
	}
}

func describe(ev Event) string {
	if ev.Kind == Conflict {
		return fmt.Sprintf("conflict: %s is %s at %v, also claimed by %s at %v", ev.Member.Name, ev.Other.ID, ev.Other.Addr.Addr(), ev.Member.ID, ev.Member.Addr.Addr())
	}
	return fmt.Sprintf("%s %v", ev.Member.Name, ev.Kind)
}

// converged reports whether every running node sees exactly the running nodes as live.
func (g *cluster) converged() bool {
	up := 0
	for _, n := range g.nodes {
		if n.up {
			up++
		}
	}
	for _, n := range g.nodes {
		if !n.up {
			continue
		}
		if n.pool.Alive() != up {
			return false
		}
		for _, m := range g.nodes {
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
