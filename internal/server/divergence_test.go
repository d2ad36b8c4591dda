package server

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
)

// A coldCopy is a stopped server's disk.
type coldCopy struct {
	stored   raft.Stored
	snapshot *state.View
	mark     CommitMark
}

// stop stops the nodes and returns copies of their disks.
func (g *serverGroup) stop(nodes ...*node) (copies []coldCopy) {
	for _, n := range nodes {
		c := coldCopy{n.log.stored, n.log.snapshot, n.CommitMark(g.now)}
		c.stored.Entries, n.up = slices.Clone(c.stored.Entries), false
		copies = append(copies, c)
	}
	return copies
}

// startFrom starts node i from a copy of its disk, and joins it to the running nodes.
func (g *serverGroup) startFrom(i int, c coldCopy) *node {
	c.stored.Entries = slices.Clone(c.stored.Entries)
	disk := diskLog{stored: c.stored, snapshot: c.snapshot}
	n := g.start(i, func(_ int, cfg *Config) { cfg.CommitMark = c.mark }, disk)
	for _, o := range g.nodes {
		if o.up && o != n {
			n.Join(g.now, o.cfg.Gossip.Addr)
		}
	}
	g.drain()
	return n
}

// compact adds a snapshot of n's state to the copy, and keeps only the last entries.
func (c *coldCopy) compact(n *node, keep int) {
	c.snapshot = n.View()
	c.stored.Snapshot = raft.SnapshotMeta{Index: n.raft.LastIndex(), Term: n.raft.Term(), Config: n.raft.Config()}
	c.stored.Entries = c.stored.Entries[len(c.stored.Entries)-keep:]
}

// fork makes two histories with the same terms, by running a cluster of n servers twice
// from the same disks. In the first, all servers write color=day a number of times. In
// the second, a bare majority writes color=restored. That majority keeps running, and
// fork returns the disks of the first history.
func fork(t *testing.T, n, days, restored int, edit func(*coldCopy, *node)) (*serverGroup, []coldCopy) {
	g := newGroup(t, n, withExpect(n))
	g.put(g.leader(), "color", "night")
	g.advance(time.Second)
	backups := g.stop(g.nodes...)
	run := func(servers int, color string, writes int) raft.Term {
		for i := range servers {
			g.startFrom(i, backups[i])
		}
		for range writes {
			g.put(g.leader(), "color", color)
		}
		g.advance(2 * time.Second)
		return g.leader().raft.Term()
	}
	term := run(n, "day", days)
	intact := g.stop(g.nodes...)
	for i := range intact {
		if edit != nil {
			edit(&intact[i], g.nodes[i])
		}
	}
	if again := run(n/2+1, "restored", restored); again != term {
		t.Fatalf("the histories have the terms %d and %d, want the same", term, again)
	}
	return g, intact
}

// step delivers the messages that were sent before, and advances the clock by d. Those
// for which a non-nil filter returns false stay in transit.
func (g *serverGroup) step(d time.Duration, filter func(PeerMessage) bool) {
	held := g.held
	g.held, g.holdMessages = nil, true
	for _, h := range held {
		if filter == nil || filter(h.m) {
			g.deliver(h.from, h.m)
		} else {
			g.held = append(g.held, h)
		}
	}
	g.advance(d)
}

// expectStop starts reads on n, and checks that it stops without answering any.
func (g *serverGroup) expectStop(n *node, message string) {
	g.t.Helper()
	first := g.nextID + 1
	g.waitUntil(n.cfg.Name+" stops", 10*time.Second, func() bool {
		for _, mode := range []state.ReadMode{state.Default, state.Consistent} {
			g.nextID++
			n.Barrier(g.now, g.nextID, mode)
		}
		if n.Current(g.now) {
			g.t.Fatalf("%s serves reads under a lease", n.cfg.Name)
		}
		return !n.up
	})
	for id := first; id <= g.nextID; id++ {
		if r := g.responses[id]; len(r) > 0 && r[0].Err == nil {
			g.t.Fatalf("%s answered a read before it stopped", n.cfg.Name)
		}
	}
	g.expectDiverged(n, message)
}

func (g *serverGroup) expectDiverged(n *node, message string) {
	g.t.Helper()
	if !errors.Is(n.fatal, raft.ErrDiverged) || !strings.Contains(n.fatal.Error(), message) {
		g.t.Fatalf("%s: fatal error %v, want ErrDiverged with %q", n.cfg.Name, n.fatal, message)
	}
}

// expectServing checks that exactly the given nodes are running, and that they agree.
func (g *serverGroup) expectServing(color string, nodes ...*node) {
	g.t.Helper()
	g.advance(3 * time.Second)
	for _, n := range g.nodes {
		if n.up != slices.Contains(nodes, n) {
			g.t.Fatalf("%s: running is %v (%v)", n.cfg.Name, n.up, n.fatal)
		}
	}
	g.put(g.leader(), "other", "1")
	for _, n := range nodes {
		if got, err := g.read(n, "color", state.Consistent); got != color || err != nil || n.divergenceReason() != "" {
			g.t.Errorf("%s: color is %q (%v, %q), want %q", n.cfg.Name, got, err, n.divergenceReason(), color)
		}
	}
}

func TestFollowerWithAnotherHistoryStops(t *testing.T) {
	for _, c := range []struct {
		name           string
		days, restored int
		edit           func(*coldCopy, *node)
	}{
		{"longer log", 30, 1, nil},
		{"shorter log", 1, 30, nil},
		{"same length", 5, 5, nil},
		{"idle majority", 30, 0, nil},
		{"no commit mark", 30, 0, func(c *coldCopy, _ *node) { c.mark = CommitMark{} }},
		{"snapshot beyond the leader's log", 30, 1, func(c *coldCopy, n *node) { c.compact(n, 0) }},
		{"snapshot and a few entries", 10, 30, func(c *coldCopy, n *node) { c.compact(n, 2) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			g, intact := fork(t, 3, c.days, c.restored, c.edit)
			color, _ := g.read(g.leader(), "color", state.Default)
			n := g.startFrom(2, intact[2])
			g.expectStop(n, "log differs from that of n1, n2")
			if got, want := len(n.log.stored.Entries), len(intact[2].stored.Entries); got != want {
				t.Errorf("the stopped server has %d entries, want its own %d", got, want)
			}
			g.expectServing(color, g.nodes[:2]...)
		})
	}
}

func TestReadsWaitForTheComparison(t *testing.T) {
	g, intact := fork(t, 3, 30, 1, nil)
	g.holdMessages = true
	n := g.startFrom(2, intact[2])
	g.nextID++
	n.Barrier(g.now, g.nextID, state.Consistent)
	for range 100 {
		g.step(10*time.Millisecond, func(m PeerMessage) bool { return m.Body.CheckReply == nil })
	}
	if r := g.responses[g.nextID]; len(r) > 0 || n.raft.Leader() == "" {
		t.Errorf("responses %v and leader %q, want a leader and no response", r, n.raft.Leader())
	}
}

func TestStateDecidesIfLogsHaveNoCommonEntry(t *testing.T) {
	g, intact := fork(t, 3, 5, 30, func(c *coldCopy, n *node) { c.compact(n, 0) })
	g.expectStop(g.startFrom(2, intact[2]), "state differs from that of n1, n2")
	g.expectServing("restored", g.nodes[:2]...)
}

func TestTwoOfFiveStop(t *testing.T) {
	g, intact := fork(t, 5, 30, 1, nil)
	g.startFrom(3, intact[3])
	g.expectStop(g.startFrom(4, intact[4]), "n1, n2, n3")
	g.expectServing("restored", g.nodes[:3]...)
}

func TestLeaderWithAnotherHistoryStops(t *testing.T) {
	g, intact := fork(t, 3, 30, 1, nil)
	restored := g.stop(g.nodes[:2]...)
	n := g.startFrom(2, intact[2])
	g.startFrom(0, restored[0])
	g.waitUntil("the longer log wins", 10*time.Second, n.isLeader)
	g.advance(10 * time.Second)
	if reason := g.nodes[0].divergenceReason(); !n.up || !strings.Contains(reason, "log differs from that of n3") {
		t.Fatalf("without a majority, n3 stopped with %v, and n1 says %q", n.fatal, reason)
	}
	if resp := g.put(n, "color", "lost"); resp.Err == nil {
		t.Error("the leader counted the acknowledgment of a follower with another log")
	}
	g.startFrom(1, restored[1])
	g.expectStop(n, "log differs from that of n1, n2")
	g.expectServing("restored", g.nodes[:2]...)
}

func TestRestoredServersFollowAnIntactLeader(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.put(g.leader(), "color", "night")
	backups := g.stop(g.nodes...)
	for i, c := range backups {
		g.startFrom(i, c)
	}
	g.put(g.leader(), "color", "day")
	g.stop(g.nodes[:2]...)
	g.advance(time.Second)
	g.startFrom(0, backups[0])
	g.leader()
	g.startFrom(1, backups[1])
	g.expectServing("day", g.nodes...)
}

// corruptState changes a key in n's state, but not in its log.
func corruptState(t *testing.T, n *node, color string) {
	v, _, _, err := n.View().Apply(state.KVCommand(kv.Command{Op: kv.OpSet, Key: "color", Value: []byte(color)}))
	if err != nil {
		t.Fatal(err)
	}
	v.Index--
	n.machine.View = v
	n.view.Store(v)
}

// settledGroup returns a cluster that has color=red and has passed its first comparisons.
// The leader comes first in the returned list.
func settledGroup(t *testing.T, n int) (*serverGroup, []*node) {
	g := newGroup(t, n, withExpect(n))
	l := g.leader()
	g.put(l, "color", "red")
	g.advance(3 * time.Second)
	return g, append([]*node{l}, slices.DeleteFunc(slices.Clone(g.nodes), func(n *node) bool { return n == l })...)
}

func TestServerWithAnotherStateStops(t *testing.T) {
	for i, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			g, nodes := settledGroup(t, 3)
			corruptState(t, nodes[i], "blue")
			g.advance(stateCheckInterval + 2*time.Second)
			g.expectDiverged(nodes[i], fmt.Sprintf("index %d, this server's state differs", nodes[i].View().Index))
			g.expectServing("red", slices.Delete(nodes, i, i+1)...)
		})
	}
}

// Acknowledgments arrive in bursts, so the entry of a round is committed with later ones.
func TestStatesAreComparedUnderConstantWrites(t *testing.T) {
	g, nodes := settledGroup(t, 3)
	corruptState(t, nodes[1], "blue")
	g.advance(stateCheckInterval - 5*time.Second)
	before := nodes[0].divergence.hashes.own.Round
	for i := range 250 {
		g.step(20*time.Millisecond, func(m PeerMessage) bool {
			if m.Body.Raft == nil || i%17 == 0 {
				return true
			}
			_, isAck := m.Body.Raft.Body.(raft.AppendAccept)
			return !isAck
		})
		g.submit(nodes[0], "other", "1")
	}
	if rounds := nodes[0].divergence.hashes.own.Round - before; rounds != 1 {
		t.Errorf("it took %d rounds, want 1", rounds)
	}
	g.expectDiverged(nodes[1], "state differs")
}

func TestCorruptEntryStopsARunningFollower(t *testing.T) {
	g, nodes := settledGroup(t, 3)
	g.put(nodes[0], "color", "green")
	_, entries := nodes[1].raft.Entries()
	entries[len(entries)-1].Data[5] ^= 1
	g.advance(2 * checkInterval)
	g.expectDiverged(nodes[1], "log differs")
	g.expectServing("green", nodes[0], nodes[2])
}

func TestTieBlocksOnlyTheFollower(t *testing.T) {
	g, nodes := settledGroup(t, 3)
	l, f, third := nodes[0], nodes[1], slices.Index(g.nodes, nodes[2])
	disk := g.stop(nodes[2])[0]
	corruptState(t, f, "blue")
	g.advance(stateCheckInterval + 2*time.Second)
	for _, mode := range []state.ReadMode{state.Stale, state.Default, state.Consistent} {
		if got, err := g.read(f, "color", mode); err == nil {
			t.Errorf("the follower returned %q in mode %v", got, mode)
		}
	}
	if reason := f.divergenceReason(); !f.up || !strings.Contains(reason, "state differs from that of "+l.cfg.Name) {
		t.Errorf("the follower stopped with %v, and says %q", f.fatal, reason)
	}
	if got, _ := g.read(l, "color", state.Consistent); got != "red" || g.put(l, "other", "1").Err != nil {
		t.Error("the leader has stopped serving")
	}
	for _, h := range l.health(g.now).Servers {
		if h.ID == f.cfg.ID && h.Healthy {
			t.Error("the follower is reported as healthy")
		}
	}
	n := g.startFrom(third, disk)
	g.expectStop(f, "state differs")
	g.expectServing("red", l, n)
}

func TestThreeDifferentStatesStopNobody(t *testing.T) {
	g, nodes := settledGroup(t, 3)
	corruptState(t, nodes[1], "blue")
	corruptState(t, nodes[2], "green")
	g.advance(2 * stateCheckInterval)
	if got, _ := g.read(nodes[0], "color", state.Consistent); got != "red" || !nodes[1].up || !nodes[2].up {
		t.Errorf("color is %q; the followers stopped with %v and %v", got, nodes[1].fatal, nodes[2].fatal)
	}
}

func TestOnlyVotersCanStopAVoter(t *testing.T) {
	g, nodes := settledGroup(t, 3)
	l, f := nodes[0], nodes[1]
	c := l.raft.Config()
	c.Learners = []raft.Peer{{ID: "learner-1"}, {ID: "learner-2"}}
	if _, _, err := l.raft.ChangeMembers(g.now, c); err != nil {
		t.Fatal(err)
	}
	header := CheckHeader{checkVersion, l.raft.Cluster(), l.raft.Term()}
	for _, from := range []raft.NodeID{"learner-1", "learner-2", "stray-1", "stray-2", f.cfg.ID} {
		req := &CheckRequest{CheckHeader: header, Verdict: differentLog, DiffersAt: 1}
		l.ReceivePeer(g.now, from, PeerBody{Check: req})
	}
	f.requestCheck(g.now, f.raft.Last())
	f.ReceivePeer(g.now, "stray-1", PeerBody{CheckReply: &CheckReply{
		CheckHeader: header, Requested: f.raft.Last(), SameLog: []raft.NodeID{l.cfg.ID, nodes[2].cfg.ID},
	}})
	g.expectServing("red", nodes...)
}

// A follower in a tie may win the next election. It must not serve its state for long.
func TestSuspectLeaderIsComparedAtOnce(t *testing.T) {
	g, nodes := settledGroup(t, 3)
	corruptState(t, nodes[1], "blue")
	nodes[2].noServerPort = true
	g.advance(stateCheckInterval + 2*time.Second)
	g.request(nodes[0], TransferCommand(nodes[1].cfg.ID))
	nodes[2].noServerPort = false
	g.advance(3 * time.Second)
	g.expectDiverged(nodes[1], "state differs")
}
