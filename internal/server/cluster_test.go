package server

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
	"praetor/swim"
)

// A serverGroup is a single-threaded test cluster in which messages arrive instantly,
// fsync takes no time, and only advance moves the clock. It is meant for testing
// individual guarantees of this package. Package sim tests them under random faults.
type serverGroup struct {
	t            testing.TB
	now          time.Duration
	nodes        []*node
	responses    map[RequestID][]Response
	nextID       RequestID
	holdMessages bool // queue messages between servers in held instead of delivering them
	held         []heldMessage
}

type node struct {
	*Server
	up          bool
	partitioned bool // drop all messages to and from this node

	noServerPort bool // drop all traffic on the server port
	noGossip     bool // drop all gossip traffic

	diskHangs bool // the disk hangs on the next write of a log entry
	diskHung  bool

	manualLoads bool          // loads complete only when the test calls finishLoad
	loads       []pendingLoad // pending loads

	readyToStop     bool
	log             diskLog
	trace           []string
	fatal           error
	recoveryOutcome RecoveryOutcome
	snapshotTasks   []*SnapshotTask
	events          []swim.Event
	checkedStatus   *Status // see checkDerived
}

// diskLog is a node's durable state.
type diskLog struct {
	stored           raft.Stored
	snapshot         *state.View
	incomingSnapshot bytes.Buffer
}

// A pendingLoad is a LoadTask together with the result of reading its data.
type pendingLoad struct {
	task *LoadTask
	view *state.View
	err  error
}

// finishLoad completes the oldest pending LoadTask of n.
func (g *serverGroup) finishLoad(n *node) {
	l := n.loads[0]
	n.loads = slices.Delete(n.loads, 0, 1)
	if old := n.Loaded(g.now, l.task, l.view, l.err); old != nil {
		old.WakeAll()
	}
}

type heldMessage struct {
	from *node
	m    PeerMessage
}

func (d *diskLog) write(w raft.Write) {
	if w.Hard != nil {
		d.stored.Hard = *w.Hard
	}
	if w.Snapshot != nil {
		v, err := state.LoadView(bytes.NewReader(d.incomingSnapshot.Bytes()))
		if err != nil {
			panic(err)
		}
		d.stored.Snapshot, d.snapshot, d.stored.Entries = *w.Snapshot, v, nil
	}
	if len(w.Entries) > 0 {
		keep := slices.IndexFunc(d.stored.Entries, func(e raft.Entry) bool { return e.Index >= w.Entries[0].Index })
		if keep >= 0 {
			d.stored.Entries = d.stored.Entries[:keep]
		}
		d.stored.Entries = append(d.stored.Entries, w.Entries...)
	}
}

func newGroup(t testing.TB, n int, configure func(i int, c *Config)) *serverGroup {
	g := &serverGroup{t: t, responses: map[RequestID][]Response{}}
	for i := range n {
		g.start(i, configure, diskLog{})
	}
	for i := 1; i < n; i++ {
		g.nodes[i].Join(g.now, g.nodes[0].cfg.Gossip.Addr)
		g.drain()
	}
	return g
}

// start starts or restarts node i with the disk contents d.
func (g *serverGroup) start(i int, configure func(i int, c *Config), d diskLog) *node {
	ip := netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)})
	gossip := swim.DefaultLAN()
	gossip.Addr = netip.AddrPortFrom(ip, 8301)
	n := &node{up: true, log: d}
	c := Config{
		ID: raft.NodeID(fmt.Sprintf("id-%d", i+1)), Name: fmt.Sprintf("n%d", i+1), Datacenter: "dc1",
		Addr: netip.AddrPortFrom(ip, 8300), Build: "test", Gossip: gossip,
		Rand:  rand.New(rand.NewPCG(uint64(i), uint64(len(d.stored.Entries)))),
		Trace: func(e TraceEvent) { n.trace = append(n.trace, e.What) },
	}
	if configure != nil {
		configure(i, &c)
	}
	var err error
	if n.Server, err = New(g.now, c, d.stored, d.snapshot); err != nil {
		g.t.Fatal(err)
	}
	if i < len(g.nodes) {
		g.nodes[i] = n
	} else {
		g.nodes = append(g.nodes, n)
	}
	g.drain()
	return n
}

func (g *serverGroup) find(match func(*node) bool) *node {
	for _, n := range g.nodes {
		if n.up && match(n) {
			return n
		}
	}
	return nil
}

// drain applies effects until no node has any left.
func (g *serverGroup) drain() {
	for progress := true; progress; {
		progress = false
		for _, n := range g.nodes {
			if n.up && g.applyEffects(n) {
				progress = true
			}
		}
	}
}

func (g *serverGroup) applyEffects(n *node) (progress bool) {
	e := n.Effects(g.now)
	g.checkDerived(n, &e)
	for _, p := range e.SnapshotParts {
		if p.Offset == 0 {
			n.log.incomingSnapshot.Reset()
		}
		n.log.incomingSnapshot.Write(p.Data)
	}
	for _, w := range e.Writes {
		if n.diskHung = n.diskHung || n.diskHangs && len(w.Entries) > 0; n.diskHung {
			break
		}
		n.log.write(w)
		n.Persisted(g.now, w.ID)
		progress = true
	}
	for _, t := range e.Loads {
		l := pendingLoad{task: t, view: n.log.snapshot}
		if t.Source != nil {
			l.view, l.err = t.Load(t.Source)
		}
		n.loads = append(n.loads, l)
	}
	for _, m := range e.Peers {
		progress = true
		if g.holdMessages {
			g.held = append(g.held, heldMessage{n, m})
		} else {
			g.deliver(n, m)
		}
	}
	for _, p := range e.Packets {
		if to := g.nodeAt(p.To); to != nil && !n.partitioned && !n.noGossip {
			to.Packet(g.now, n.cfg.Gossip.Addr, p.Data)
			progress = true
		}
	}
	for _, s := range e.Streams {
		g.deliverStream(n, s)
		progress = true
	}
	for _, r := range e.SnapshotReads {
		g.readSnapshot(n, r)
		progress = true
	}
	for _, resp := range e.Responses {
		g.responses[resp.ID] = append(g.responses[resp.ID], resp)
	}
	if e.Snapshot != nil {
		n.snapshotTasks = append(n.snapshotTasks, e.Snapshot)
	}
	if e.Hash != nil {
		n.Hashed(g.now, e.Hash, e.Hash.View.Hash())
		progress = true
	}
	for _, wake := range e.Wake {
		wake()
	}
	progress = progress || n.hasBacklog()
	for len(n.loads) > 0 && !n.manualLoads {
		g.finishLoad(n)
		progress = true
	}
	n.events = append(n.events, e.Events...)
	n.readyToStop = n.readyToStop || e.ReadyToStop
	n.recoveryOutcome = max(n.recoveryOutcome, e.Recovery)
	if e.Fatal != nil {
		n.fatal, n.up = e.Fatal, false
	}
	return progress
}

// deliver encodes and decodes a message, then passes it to its recipient.
func (g *serverGroup) deliver(from *node, m PeerMessage) {
	to := g.find(func(n *node) bool { return n.cfg.ID == m.To })
	if to == nil || to.partitioned || from.partitioned || to.noServerPort || from.noServerPort {
		from.Undelivered(g.now, m)
		return
	}
	body, err := DecodePeer(AppendPeer(nil, m.Body))
	if err != nil {
		g.t.Fatalf("DecodePeer of an encoded message: %v", err)
	}
	to.ReceivePeer(g.now, from.cfg.ID, body)
}

func (g *serverGroup) nodeAt(addr netip.AddrPort) *node {
	return g.find(func(n *node) bool { return n.cfg.Gossip.Addr == addr && !n.partitioned && !n.noGossip })
}

func (g *serverGroup) deliverStream(n *node, s swim.Stream) {
	to := g.nodeAt(s.To)
	if to == nil || n.partitioned || n.noGossip {
		n.StreamReply(g.now, s.ID, nil, fmt.Errorf("no node at %v", s.To))
		return
	}
	b, err := to.StreamRequest(g.now, n.cfg.Gossip.Addr, s.Data)
	n.StreamReply(g.now, s.ID, b, err)
}

func (g *serverGroup) readSnapshot(n *node, r raft.SnapshotRead) {
	var buf bytes.Buffer
	if err := state.SaveView(&buf, n.log.snapshot); err != nil {
		g.t.Fatal(err)
	}
	b := buf.Bytes()[r.Offset:]
	b = b[:min(len(b), r.Max)]
	n.SnapshotData(g.now, r, b, int(r.Offset)+len(b) == buf.Len(), nil)
}

// advance moves the clock forward by d, stopping at each deadline on the way.
func (g *serverGroup) advance(d time.Duration) {
	end := g.now + d
	for {
		next := end
		for _, n := range g.nodes {
			if n.up {
				next = min(next, n.Deadline())
			}
		}
		g.now = max(g.now, next)
		for _, n := range g.nodes {
			if n.up && n.Deadline() <= g.now {
				n.Tick(g.now)
			}
		}
		g.drain()
		if g.now >= end {
			return
		}
	}
}

// waitUntil advances the clock until cond returns true, and fails the test after
// timeout.
func (g *serverGroup) waitUntil(description string, timeout time.Duration, cond func() bool) {
	g.t.Helper()
	for end := g.now + timeout; !cond(); g.advance(10 * time.Millisecond) {
		if g.now > end {
			g.t.Fatalf("timed out after %v waiting until %s", timeout, description)
		}
	}
}

// leader waits for a leader with a valid lease and returns it.
func (g *serverGroup) leader() *node {
	g.t.Helper()
	var l *node
	g.waitUntil("there is a leader", 10*time.Second, func() bool {
		l = g.find(func(n *node) bool { return !n.partitioned && n.isLeader() && n.raft.LeaseUntil() > g.now })
		return l != nil
	})
	return l
}

func (g *serverGroup) follower() *node {
	g.leader()
	return g.find(func(n *node) bool { return !n.isLeader() && n.raft.Leader() != "" })
}

// submit submits a write to n without waiting for the response.
func (g *serverGroup) submit(n *node, key, value string) RequestID {
	g.nextID++
	n.Submit(g.now, g.nextID, state.KVCommand(kv.Command{Op: kv.OpSet, Key: key, Value: []byte(value)}))
	g.drain()
	return g.nextID
}

// put writes a key through n and waits for the response.
func (g *serverGroup) put(n *node, key, value string) Response {
	g.t.Helper()
	return g.wait(g.submit(n, key, value))
}

// wait waits for the response to a request and checks that there is exactly one.
func (g *serverGroup) wait(id RequestID) Response {
	g.t.Helper()
	g.waitUntil("a response arrives", 20*time.Second, func() bool { return len(g.responses[id]) > 0 })
	if n := len(g.responses[id]); n != 1 {
		g.t.Fatalf("request %d has %d responses, want 1: %v", id, n, g.responses[id])
	}
	return g.responses[id][0]
}

// read waits for a barrier on n and then reads key from n's View.
func (g *serverGroup) read(n *node, key string, mode state.ReadMode) (string, error) {
	g.t.Helper()
	g.nextID++
	id := g.nextID
	n.Barrier(g.now, id, mode)
	g.drain()
	if resp := g.wait(id); resp.Err != nil {
		return "", resp.Err
	}
	e, _ := n.View().KV.Get(key, nil)
	if e == nil {
		return "", nil
	}
	return string(e.Value), nil
}

func withExpect(n int) func(int, *Config) { return func(_ int, c *Config) { c.Expect = n } }
