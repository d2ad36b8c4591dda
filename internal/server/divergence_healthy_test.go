package server

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
)

// The follower's last term is missing from the leader's log, so it has to ask twice.
func TestComparisonEndsDespiteSlowReplies(t *testing.T) {
	g, _ := settledGroup(t, 3)
	disks := g.stop(g.nodes...)
	term := disks[0].stored.Hard.Term
	for i, terms := range [][]raft.Term{{term, term, term + 2}, {}, {term + 1, term + 1}} {
		s := &disks[i].stored
		s.Hard.Term = term + 2
		for _, t := range terms {
			next := raft.Index(len(s.Entries) + 1)
			s.Entries = append(s.Entries, raft.Entry{Index: next, Term: t, Kind: raft.EntryNoop})
		}
	}
	g.startFrom(0, disks[0])
	g.startFrom(1, disks[1])
	l := g.leader()
	n := g.startFrom(2, disks[2])
	due := map[*CheckReply]time.Duration{}
	for range 200 {
		g.step(10*time.Millisecond, func(m PeerMessage) bool {
			r := m.Body.CheckReply
			if r != nil && due[r] == 0 {
				due[r] = g.now + 310*time.Millisecond
			}
			return g.now >= due[r]
		})
	}
	if n.raft.Last() != l.raft.Last() || !n.up {
		t.Errorf("the follower's log ends at %v, and the leader's at %v (%v)", n.raft.Last(), l.raft.Last(), n.fatal)
	}
}

func TestOlderServersGetNoComparisons(t *testing.T) {
	for old := range 3 {
		g := newGroup(t, 3, func(i int, c *Config) {
			if c.Expect = 3; i == old {
				c.Level = comparisonLevel - 1
			}
		})
		g.put(g.leader(), "color", "red")
		g.expectServing("red", g.nodes...)
		for end := g.now + stateCheckInterval; g.now < end; {
			g.step(40*time.Millisecond, func(m PeerMessage) bool {
				if m.To == g.nodes[old].cfg.ID && (m.Body.Check != nil || m.Body.CheckReply != nil) {
					t.Fatalf("the older server was sent %+v", m.Body)
				}
				return true
			})
		}
	}
}

func TestOtherVersionsAreNotCompared(t *testing.T) {
	g, nodes := settledGroup(t, 3)
	corruptState(t, nodes[1], "blue")
	g.holdMessages = true
	g.startFrom(slices.Index(g.nodes, nodes[2]), g.stop(nodes[2])[0])
	for end := g.now + stateCheckInterval; g.now < end; {
		g.step(40*time.Millisecond, func(m PeerMessage) bool {
			if b := m.Body; b.Check != nil {
				b.Check.Version++
			} else if b.CheckReply != nil {
				b.CheckReply.Version++
			}
			return true
		})
	}
	for _, n := range g.nodes {
		if !n.up || n.LastContact(g.now) > time.Second {
			t.Errorf("%s does not serve: %v %s", n.cfg.Name, n.fatal, n.divergenceReason())
		}
	}
}

// With a delay of one step for every message, a new leader commits its first entry in
// as many steps as without the comparison.
func TestComparisonDoesNotSlowFailover(t *testing.T) {
	steps := func(level state.Level) (n int) {
		g := newGroup(t, 3, func(_ int, c *Config) { c.Expect, c.Level = 3, level })
		g.advance(3 * time.Second)
		g.leader().up, g.holdMessages = false, true
		for g.find(func(n *node) bool { return n.isLeader() && n.raft.Committed() == n.raft.LastIndex() }) == nil {
			g.step(time.Millisecond, nil)
			n++
		}
		return n
	}
	if with, without := steps(comparisonLevel), steps(comparisonLevel-1); with != without {
		t.Errorf("the failover takes %d steps with the comparison and %d without", with, without)
	}
}

// BenchmarkReplicatedWrite measures the processor time that three cores spend on a write,
// without a network or a disk, at 50,000 writes per second of virtual time.
func BenchmarkReplicatedWrite(b *testing.B) {
	for _, c := range []struct {
		name  string
		level state.Level
	}{{"unchecked", comparisonLevel - 1}, {"checked", comparisonLevel}} {
		b.Run(c.name, func(b *testing.B) {
			g := newGroup(b, 3, func(_ int, cfg *Config) { cfg.Expect, cfg.Level = 3, c.level })
			l, value := g.leader(), make([]byte, 100)
			for i := 0; b.Loop(); i++ {
				set := kv.Command{Op: kv.OpSet, Key: fmt.Sprint("k", i%1000), Value: value}
				l.Submit(g.now, RequestID(i), state.KVCommand(set))
				if i%50 == 49 {
					g.advance(time.Millisecond)
					clear(g.responses)
					for _, n := range g.nodes {
						n.log.stored.Entries = n.log.stored.Entries[:0] // diskLog.write scans them
					}
				}
			}
		})
	}
}
