package raft

import (
	"fmt"
	"testing"
)

// A driver may report events while it is still working through a batch of effects.
func TestEffectsStayValidUntilNextCall(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	for id := range ReadID(4) {
		c.heartbeat("n2")
		c.must(c.Read(c.now, id, ReadLease))
		c.must(c.propose(20))
		e := c.Effects()
		describe := func() string { return fmt.Sprint(e.Messages, e.Reads, e.Committed, e.Write.Entries) }
		before := describe()
		c.heartbeat("n2")
		c.must(c.Read(c.now, 10+id, ReadLease))
		c.must(c.propose(30))
		expect(t, "effects", describe(), before)
	}
}

func TestConfigurationsAreCopied(t *testing.T) {
	c := newTestServer(t, nil)
	config := configOf("n1", "n2")
	c.must(c.Bootstrap(c.now, 1, config))
	config.Voters[1].Addr = "changed"
	c.deliver("n2", 1, VoteResponse{Granted: true})
	c.accept("n2")
	meta, err := c.SnapshotMeta(1)
	c.must(err)
	meta.Config.Voters[1].Addr = "changed"
	c.Status().Config.Voters[1].Addr = "changed"
	expect(t, "configuration", c.Config(), configOf("n1", "n2"))
}

func TestStatusSeparatesLogPositions(t *testing.T) {
	c := leaderWithLaggingPeer(t, 2, 0, -1)
	c.compactAt(10)
	c.must(c.propose(20, 20))
	c.flush()
	c.must(c.propose(20))
	c.receive("n2", AppendAccept{Match: 13})
	want := LogStatus{First: 9, Last: 15, LastTerm: 2, Stable: 14, Committed: 13, HandedOut: 12, Snapshot: 10}
	s := c.Status()
	expect(t, "log", s.Log, want)
	expect(t, "accessors", []Index{c.FirstIndex(), c.LastIndex(), c.Stable(), c.Committed()}, []Index{9, 15, 14, 13})
	expect(t, "unsettled bytes", s.Unsettled, 40)
	expect(t, "quorum", s.Quorum, "     idx\nxx>  14  n1\nx>   13  n2\n>    2   n3\nreached 13")
	c.StepDown(c.now)
	expect(t, "peers of a follower", c.Peers(), nil)
}

func TestPositionsCompareByTermFirst(t *testing.T) {
	ordered := []Position{{}, {1, 1}, {9, 1}, {2, 2}, {3, 2}}
	for i, p := range ordered {
		for j, q := range ordered {
			expect(t, fmt.Sprint(p, " against ", q), p.Compare(q), min(1, max(-1, i-j)))
		}
	}
}
