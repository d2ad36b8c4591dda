package raft

import (
	"fmt"
	"testing"
	"time"
)

// benchCluster is a three-server cluster with instantaneous disks and network, so that
// benchmarks measure only this package.
type benchCluster struct {
	members []*member
	now     time.Duration
	byID    map[NodeID]*member
	queue   []Message
}

func newBenchCluster(tb testing.TB) *benchCluster {
	c := &benchCluster{byID: map[NodeID]*member{}}
	for _, id := range []NodeID{"n1", "n2", "n3"} {
		m := newMember(id, Config{})
		if err := m.start(0, 1); err != nil {
			tb.Fatal(err)
		}
		c.members = append(c.members, m)
		c.byID[id] = m
	}
	if err := c.members[0].raft.Bootstrap(0, 1, configOf("n1", "n2", "n3")); err != nil {
		tb.Fatal(err)
	}
	c.run()
	return c
}

// run processes the effects of all servers until none remain.
func (c *benchCluster) run() {
	for busy := true; busy; {
		busy = false
		for _, m := range c.members {
			for m.raft.HasEffects() {
				e := m.raft.Effects()
				c.queue = append(c.queue, e.Messages...)
				if e.Write != nil {
					m.raft.Persisted(c.now, e.Write.ID)
				}
			}
		}
		for _, msg := range c.queue {
			busy = true
			c.byID[msg.To].raft.Receive(c.now, msg)
		}
		c.queue = c.queue[:0]
	}
}

// compact drops the applied entries, as a driver does after a snapshot.
func (c *benchCluster) compact(tb testing.TB) {
	for _, m := range c.members {
		meta, err := m.raft.SnapshotMeta(m.raft.Committed())
		if err != nil {
			tb.Fatal(err)
		}
		m.raft.Compact(c.now, meta)
	}
}

// BenchmarkPropose commits entries on three servers, in batches of several sizes.
func BenchmarkPropose(b *testing.B) {
	for _, batch := range []int{1, 16, 256} {
		b.Run(fmt.Sprintf("batch=%d", batch), func(b *testing.B) {
			c := newBenchCluster(b)
			leader := c.members[0].raft
			cmds := make([][]byte, batch)
			for i := range cmds {
				cmds[i] = make([]byte, 128)
			}
			b.ReportAllocs()
			b.ResetTimer()
			for n := 0; n < b.N; n += batch {
				if _, _, err := leader.Propose(c.now, cmds); err != nil {
					b.Fatal(err)
				}
				c.run()
				if leader.LastIndex()-leader.FirstIndex() > 20000 {
					c.compact(b)
				}
			}
			b.StopTimer()
			if leader.Committed() != leader.LastIndex() {
				b.Fatal("some entries are not committed")
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "entries/s")
		})
	}
}

// BenchmarkRead measures linearizable reads, with 16 reads per heartbeat round.
func BenchmarkRead(b *testing.B) {
	c := newBenchCluster(b)
	leader := c.members[0].raft
	b.ReportAllocs()
	for n := 0; n < b.N; n += 16 {
		for i := range 16 {
			if err := leader.Read(c.now, ReadID(n+i), ReadQuorum); err != nil {
				b.Fatal(err)
			}
		}
		c.run()
	}
}

// BenchmarkCodec encodes and decodes an AppendRequest with 64 entries of 100
// bytes.
func BenchmarkCodec(b *testing.B) {
	m := Message{From: "n1", To: "n2", Cluster: 1, Term: 3}
	var all []Entry
	for i := range 64 {
		all = append(all, Entry{Index: Index(i + 10), Term: 3, Data: make([]byte, 100)})
	}
	m.Body = AppendRequest{PrevIndex: 9, PrevTerm: 3, Commit: 9, Entries: all}
	var buf []byte
	b.ReportAllocs()
	for range b.N {
		buf = AppendMessage(buf[:0], m)
		if _, err := DecodeMessage(buf); err != nil {
			b.Fatal(err)
		}
	}
	b.SetBytes(int64(len(buf)))
}

// A batched entry costs at most two allocations in total across all three servers.
func TestProposeAllocations(t *testing.T) {
	cluster := newBenchCluster(t)
	leader := cluster.members[0].raft
	cmds := [][]byte{[]byte("a"), []byte("b"), []byte("c"), []byte("d"), []byte("e"), []byte("f"), []byte("g"), []byte("h")}
	perBatch := testing.AllocsPerRun(500, func() {
		if _, _, err := leader.Propose(cluster.now, cmds); err != nil {
			t.Fatal(err)
		}
		cluster.run()
	})
	if perEntry := perBatch / float64(len(cmds)); perEntry > 2 {
		t.Errorf("got %.1f allocations per entry, want at most 2", perEntry)
	}
}
