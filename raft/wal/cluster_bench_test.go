package wal_test

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"praetor/raft"
	"praetor/raft/wal"
)

// node drives one server of an in-process cluster. One goroutine owns the Raft state
// machine (the core) and another owns the log. Each sync covers all writes that arrived
// during the previous sync.
type node struct {
	core     *raft.Raft
	start    time.Time
	peers    map[raft.NodeID]*node
	events   chan func(now time.Duration) // inputs to the core
	writes   chan raft.Write
	stop     chan struct{}
	done     *sync.WaitGroup
	onCommit func(entries []raft.Entry) // called on the core's goroutine
}

// run is the core's event loop. It handles all queued events in one step, so that their
// entries share one write and one message per peer.
func (n *node) run() {
	defer n.done.Done()
	for {
		select {
		case f := <-n.events:
			f(time.Since(n.start))
		case <-time.After(n.core.Deadline() - time.Since(n.start)):
		case <-n.stop:
			return
		}
		for range len(n.events) {
			(<-n.events)(time.Since(n.start))
		}
		n.core.Tick(time.Since(n.start))
		n.applyEffects()
	}
}

func (n *node) applyEffects() {
	for n.core.HasEffects() {
		e := n.core.Effects()
		for _, m := range e.Messages {
			to := n.peers[m.To]
			to.enqueue(func(now time.Duration) { to.core.Receive(now, m) })
		}
		if e.Write != nil {
			n.writes <- *e.Write
		}
		if len(e.Committed) > 0 {
			n.onCommit(e.Committed)
		}
	}
}

// enqueue queues an event, or drops it if the queue is full.
func (n *node) enqueue(f func(now time.Duration)) {
	select {
	case n.events <- f:
	default:
	}
}

// writeLoop appends queued writes to w and syncs them.
func (n *node) writeLoop(b *testing.B, w *wal.WAL) {
	defer n.done.Done()
	for {
		var id raft.WriteID
		appendTo := func(rw raft.Write) {
			if err := w.Append(rw); err != nil {
				b.Error(err)
			}
			id = rw.ID
		}
		select {
		case rw := <-n.writes:
			appendTo(rw)
		case <-n.stop:
			return
		}
		for range len(n.writes) {
			appendTo(<-n.writes)
		}
		if err := w.Sync(); err != nil {
			b.Error(err)
		}
		select {
		case n.events <- func(now time.Duration) { n.core.Persisted(now, id) }:
		case <-n.stop:
			return
		}
	}
}

// startCluster starts three members, each with a log on the real disk, and returns the
// leader. It calls onCommit for the entries that the leader commits.
func startCluster(b *testing.B, onCommit func([]raft.Entry)) *node {
	ids := []raft.NodeID{"n1", "n2", "n3"}
	nodes, stop, done := map[raft.NodeID]*node{}, make(chan struct{}), &sync.WaitGroup{}
	var c raft.Configuration
	for i, id := range ids {
		w, stored, err := wal.Open(osDisk(b), wal.Options{})
		if err != nil {
			b.Fatal(err)
		}
		core, err := raft.New(0, raft.Config{ID: id, Rand: rand.New(rand.NewPCG(1, uint64(i)))}, stored)
		if err != nil {
			b.Fatal(err)
		}
		n := &node{core: core, start: time.Now(), peers: nodes, stop: stop, done: done,
			events: make(chan func(time.Duration), 4096), writes: make(chan raft.Write, 4096), onCommit: func([]raft.Entry) {}}
		nodes[id] = n
		c.Voters = append(c.Voters, raft.Peer{ID: id})
		done.Add(1)
		go n.writeLoop(b, w)
	}
	leader := nodes["n1"]
	leader.onCommit = onCommit
	if err := leader.core.Bootstrap(0, 1, c); err != nil {
		b.Fatal(err)
	}
	for _, n := range nodes {
		done.Add(1)
		go n.run()
	}
	// Wake the leader's event loop so that it processes the effects of Bootstrap.
	leader.enqueue(func(time.Duration) {})
	b.Cleanup(func() { close(stop); done.Wait() })
	return leader
}

// BenchmarkCluster commits entries of 128 bytes on three members with synced
// logs, for different numbers of concurrent clients.
func BenchmarkCluster(b *testing.B) {
	for _, clients := range []int{1, 64, 1024} {
		b.Run(fmt.Sprintf("%d clients", clients), func(b *testing.B) {
			commits := make(chan struct{}, 2*clients)
			leader := startCluster(b, func(entries []raft.Entry) {
				for _, e := range entries {
					if e.Kind == raft.EntryCommand || e.Kind == raft.EntryConfig {
						commits <- struct{}{}
					}
				}
			})
			<-commits // the configuration has committed, so there is a leader
			command := [][]byte{payload}
			propose := func() {
				leader.events <- func(now time.Duration) {
					if _, _, err := leader.core.Propose(now, command); err != nil {
						b.Error(err)
						commits <- struct{}{}
					}
				}
			}
			b.ReportAllocs()
			b.ResetTimer()
			for range min(clients, b.N) {
				propose()
			}
			for n := range b.N {
				<-commits
				if n+clients < b.N {
					propose()
				}
			}
			b.StopTimer()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "entries/s")
		})
	}
}

// BenchmarkConcurrentWriters runs writers that each append an entry and wait for it to
// become durable. Each sync covers all waiting writers.
func BenchmarkConcurrentWriters(b *testing.B) {
	for _, writers := range []int{1, 16, 64} {
		b.Run(fmt.Sprintf("%d writers", writers), func(b *testing.B) {
			w, _, err := wal.Open(osDisk(b), wal.Options{})
			if err != nil {
				b.Fatal(err)
			}
			requests := make(chan chan struct{}, writers)
			syncs := make(chan int, 1)
			go func() { syncs <- groupCommit(b, w, requests) }()
			b.ReportAllocs()
			b.ResetTimer()
			var wg sync.WaitGroup
			for i := range writers {
				wg.Go(func() {
					durable := make(chan struct{}, 1)
					for n := i; n < b.N; n += writers {
						requests <- durable
						<-durable
					}
				})
			}
			wg.Wait()
			b.StopTimer()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "entries/s")
			close(requests)
			b.ReportMetric(float64(b.N)/float64(<-syncs), "entries/sync")
			if err := w.Close(); err != nil {
				b.Fatal(err)
			}
		})
	}
}

// groupCommit repeatedly appends an entry for each waiting request, syncs once, and
// notifies all the requesters. It returns the number of syncs.
func groupCommit(b *testing.B, w *wal.WAL, requests <-chan chan struct{}) (syncs int) {
	var waiting []chan struct{}
	entry := benchEntries(0, 1)
	add := func(r chan struct{}) {
		entry[0].Index++
		if err := w.Append(raft.Write{Entries: entry}); err != nil {
			b.Error(err)
		}
		waiting = append(waiting, r)
	}
	for r := range requests {
		add(r)
		for range len(requests) {
			add(<-requests)
		}
		if err := w.Sync(); err != nil {
			b.Error(err)
		}
		for _, r := range waiting {
			r <- struct{}{}
		}
		waiting = waiting[:0]
		syncs++
	}
	return syncs
}
