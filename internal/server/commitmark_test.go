package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

func TestMarkProvesTruncation(t *testing.T) {
	recovered := raft.Epoch(1 << 30).FirstTerm()
	log := func(text string) raft.Stored {
		l := parseLog(text)
		meta := raft.SnapshotMeta{Index: l.base.Index, Term: l.base.Term}
		return raft.Stored{Hard: raft.HardState{Cluster: 1}, Snapshot: meta, Entries: l.entries}
	}
	overlapping, afterRecovery, otherCluster := log("a1 b2 c2"), log("a1 b2"), log("a1")
	overlapping.Snapshot = raft.SnapshotMeta{Index: 2, Term: 2}
	afterRecovery.Entries[1].Term = recovered
	otherCluster.Hard.Cluster = 2
	for _, c := range []struct {
		name   string
		stored raft.Stored
		want   bool
	}{
		{"whole", log("a1 b2 c2"), false},
		{"longer", log("a1 b2 c2 d3"), false},
		{"in the snapshot", log("a1 b2 c2 d2 |"), false},
		{"entries overlap the snapshot", overlapping, false},
		{"cut", log("a1 b2"), true},
		{"cut back to the snapshot", log("a1 b2 |"), true},
		{"cut before an overwrite", log("a1 x1 y1 z1"), true},
		{"no segment left", raft.Stored{}, true},
		{"recovered since", afterRecovery, false},
		{"another cluster's", otherCluster, false},
	} {
		m := CommitMark{Cluster: 1, Position: raft.Position{Index: 3, Term: 2}, Durable: true}
		if got := m.provesTruncation(c.stored); got != c.want {
			t.Errorf("%s: provesTruncation() = %v, want %v", c.name, got, c.want)
		}
		if m.Durable = false; m.provesTruncation(c.stored) {
			t.Errorf("%s: a mark of release a62e9952 proves a cut", c.name)
		}
	}
}

func TestMarkNamesOnlyDurableEntries(t *testing.T) {
	g, nodes := settledGroup(t, 3)
	f := nodes[1]
	f.diskHangs = true
	g.put(nodes[0], "color", "blue")
	g.advance(100 * time.Millisecond)
	c := g.stop(f)[0]
	if uint64(c.mark.Index) >= f.View().Index || c.mark.Index == 0 || c.mark.Age >= 0 || c.mark.provesTruncation(c.stored) {
		t.Errorf("mark %+v, applied %d, stored %d", c.mark, f.View().Index, len(c.stored.Entries))
	}
}

func TestServerWithTruncatedLogDoesNotVote(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.put(g.leader(), "color", "red")
	g.advance(time.Second)
	lagging := g.stop(g.nodes[2])[0]
	for i := range 20 {
		g.put(g.leader(), "color", fmt.Sprint(i))
	}
	g.advance(time.Second)
	disks := g.stop(g.nodes[:2]...)
	cut := disks[1]
	cut.stored.Entries = cut.stored.Entries[:len(cut.stored.Entries)-10]

	g.startFrom(2, lagging)
	for range 2 { // the second time, only the log remembers the loss
		n := g.startFrom(1, cut)
		g.advance(10 * time.Second)
		if _, err := g.read(n, "color", state.Stale); err == nil || n.raft.Leader() != "" {
			t.Fatalf("a stale read returned %v, and the leader is %q", err, n.raft.Leader())
		}
		if cut.mark.Index > 0 && !strings.Contains(n.divergenceReason(), "has been cut") {
			t.Errorf("divergenceReason() = %q", n.divergenceReason())
		}
		if cut = g.stop(n)[0]; cut.mark.Index > 0 {
			t.Errorf("the mark %+v would overwrite the evidence", cut.mark)
		}
	}
	n := g.startFrom(1, cut)
	g.startFrom(0, disks[0])
	g.expectServing("19", g.nodes...)
	if n.raft.Newcomer() || n.CommitMark(g.now).Index < disks[1].mark.Index {
		t.Errorf("after catching up: recovering is %v, mark %+v", n.raft.Newcomer(), n.CommitMark(g.now))
	}
}

func TestSingleServerWithTruncatedLogWaitsForRecovery(t *testing.T) {
	g := newGroup(t, 1, withExpect(1))
	g.put(g.leader(), "color", "red")
	kept := int(g.leader().raft.LastIndex())
	for range 10 {
		g.put(g.leader(), "color", "blue")
	}
	c := g.stop(g.nodes[0])[0]
	members := g.nodes[0].raft.Config()
	start := func(stored raft.Stored, r *Recovery) *node {
		configure := func(_ int, cfg *Config) { cfg.Bootstrap, cfg.CommitMark, cfg.Recovery = true, c.mark, r }
		n := g.start(0, configure, diskLog{stored: stored})
		g.advance(15 * time.Second)
		return n
	}
	n := start(raft.Stored{}, nil)
	if n.isLeader() || !strings.Contains(n.divergenceReason(), "run 'rm -r ") {
		t.Errorf("without a log: leading is %v, reason %q", n.isLeader(), n.divergenceReason())
	}
	c.stored.Entries = slices.Clip(c.stored.Entries[:kept])
	n = start(c.stored, nil)
	if n.isLeader() || !strings.Contains(n.divergenceReason(), "praetor operator raft recover") {
		t.Fatalf("leading is %v, reason %q", n.isLeader(), n.divergenceReason())
	}
	n = start(n.log.stored, &Recovery{Members: members, Unix: 1e9})
	g.expectServing("red", n)
	g.expectServing("red", start(n.log.stored, nil)) // the old mark is still on disk
}
