package wal_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"praetor/raft"
	"praetor/raft/wal"
)

// payload is the data of each entry in the benchmarks: a small key and value.
var payload = bytes.Repeat([]byte("k"), 128)

func benchEntries(from raft.Index, n int) []raft.Entry {
	es := make([]raft.Entry, n)
	for i := range es {
		es[i] = raft.Entry{Index: from + raft.Index(i), Term: 1, Data: payload}
	}
	return es
}

// BenchmarkAppendSync writes batches of entries to the real disk, with a sync
// after each batch.
func BenchmarkAppendSync(b *testing.B) {
	for _, n := range []int{1, 16, 64} {
		b.Run(fmt.Sprintf("%d entries", n), func(b *testing.B) {
			w, _, err := wal.Open(osDisk(b), wal.Options{})
			if err != nil {
				b.Fatal(err)
			}
			b.ReportAllocs()
			es, next := benchEntries(1, n), raft.Index(1)
			for b.Loop() {
				for i := range es {
					es[i].Index = next
					next++
				}
				if err := w.Append(raft.Write{Entries: es}); err != nil {
					b.Fatal(err)
				}
				if err := w.Sync(); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(n)*float64(b.N)/b.Elapsed().Seconds(), "entries/s")
			if err := w.Close(); err != nil {
				b.Fatal(err)
			}
		})
	}
}

// BenchmarkRestart opens a log of a million entries and starts a server on it.
func BenchmarkRestart(b *testing.B) {
	const million = 1_000_000
	d := osDisk(b)
	w, _, err := wal.Open(d, wal.Options{})
	if err != nil {
		b.Fatal(err)
	}
	if err := w.Append(raft.Write{Hard: &raft.HardState{Cluster: 1, Term: 1}}); err != nil {
		b.Fatal(err)
	}
	for i := 0; i < million; i += 50 {
		if err := w.Append(raft.Write{Entries: benchEntries(raft.Index(i+1), 50)}); err != nil {
			b.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	for b.Loop() {
		w, stored, err := wal.Open(d, wal.Options{})
		if err != nil || len(stored.Entries) != million {
			b.Fatal(len(stored.Entries), err)
		}
		if _, err := raft.New(0, raft.Config{ID: "n1", Rand: rand.New(rand.NewPCG(1, 1))}, stored); err != nil {
			b.Fatal(err)
		}
		w.Close()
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
