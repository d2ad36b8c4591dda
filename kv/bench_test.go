package kv

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"
	"time"
)

// BenchmarkSet writes one key in its own transaction, among 1,000 others.
func BenchmarkSet(b *testing.B) {
	s := New()
	index := uint64(0)
	set := func(key string) {
		index++
		txn := s.Txn()
		if _, err := txn.Apply(index, Command{Op: OpSet, Key: key, Value: []byte(key)}); err != nil {
			b.Fatal(err)
		}
		s = txn.Commit()
		txn.Notify()
	}
	keys := make([]string, 1000)
	for i := range keys {
		keys[i] = fmt.Sprintf("bench/%d", i)
		set(keys[i])
	}
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		set(keys[i%len(keys)] + string('a'+rune(i%26)))
	}
}

// BenchmarkChanges measures finding ten changes among a million keys, compared with
// reading all keys.
func BenchmarkChanges(b *testing.B) {
	s, index := New(), uint64(0)
	write := func(keys int, key func(i int) string) {
		for i := 0; i < keys; {
			txn := s.Txn()
			for range min(64, keys-i) {
				index++
				if _, err := txn.Apply(index, Command{Op: OpSet, Key: key(i), Value: fmt.Append(nil, index)}); err != nil {
					b.Fatal(err)
				}
				i++
			}
			s = txn.Commit()
		}
	}
	key := func(i int) string {
		// Multiplying by a large odd constant scatters consecutive keys across the
		// tree.
		return fmt.Sprintf("app/%03d/instance/%016x", i%1000, uint64(i)*0x9e3779b97f4a7c15)
	}
	write(1_000_000, key)
	since := index
	write(10, func(i int) string { return key(i * 99_991) })
	for name, query := range map[string]func() (Changes, uint64){
		"incremental": func() (Changes, uint64) { return s.Changes("app/", since, nil) },
		"full scan":   func() (Changes, uint64) { return changesByFullScan(s, "app/", since) },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if c, _ := query(); len(c.Updated) != 10 {
					b.Fatalf("got %d updated keys, want 10", len(c.Updated))
				}
			}
		})
	}
}

// newQueueStore returns a store that models a job queue with three pending jobs and the
// given number of finished jobs, each deleted individually. The oldest third of the
// finished jobs were in a different queue.
func newQueueStore(b *testing.B, finished int) *State {
	s, index := New(), uint64(0)
	apply := func(op Op, key string) {
		index++
		txn := s.Txn()
		if _, err := txn.Apply(index, Command{Op: op, Key: key}); err != nil {
			b.Fatal(err)
		}
		s = txn.Commit()
	}
	for _, key := range []string{"old/waits", "queue/1", "queue/2", "queue/3"} {
		apply(OpSet, key)
	}
	for i := range finished {
		key := fmt.Sprintf("queue/%016x", uint64(i)*0x9e3779b97f4a7c15)
		if i < finished/3 {
			key = "old/" + key
		}
		apply(OpSet, key)
		apply(OpDelete, key)
	}
	return s
}

// BenchmarkListAmongTombstones measures listing a few keys among many tombstones,
// compared with visiting every tombstone.
func BenchmarkListAmongTombstones(b *testing.B) {
	s := newQueueStore(b, 200_000)
	pruned := func(prefix string) uint64 {
		_, index := s.List(prefix, nil)
		return index
	}
	scan := func(prefix string) (index uint64) {
		for _, r := range s.entries.All(prefix, nil) {
			index = max(index, r.modifyIndex())
		}
		for _, tomb := range s.deleted.tombs.All(prefix, nil) {
			index = max(index, tomb)
		}
		return index
	}
	for _, prefix := range []string{"queue/", "old/", "old/queue/0"} {
		want := scan(prefix)
		for _, method := range []struct {
			name  string
			index func(string) uint64
		}{{"pruned", pruned}, {"scan", scan}} {
			b.Run(prefix+"="+method.name, func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if got := method.index(prefix); got != want {
						b.Fatal(got)
					}
				}
			})
		}
	}
}

// BenchmarkReap reaps the oldest fifteenth of a large set of tombstones, as every
// server does once a minute.
func BenchmarkReap(b *testing.B) {
	s := newQueueStore(b, 200_000)
	b.ReportAllocs()
	for b.Loop() {
		txn := s.Txn()
		// Each of the 200,000 jobs took two log entries, so the tombstones span 400,000
		// indexes.
		if _, err := txn.Apply(500_000, Command{Op: OpReap, CAS: 400_000 / 15}); err != nil {
			b.Fatal(err)
		}
		if txn.Commit().Tombstones() == s.Tombstones() {
			b.Fatal("no tombstone was reaped")
		}
	}
}

// BenchmarkDestroy destroys a session that holds many locks.
func BenchmarkDestroy(b *testing.B) {
	const locks = 100_000
	txn := New().Txn()
	apply := func(t *Txn, index uint64, c Command) {
		if ok, err := t.Apply(index, c); !ok || err != nil {
			b.Fatal(ok, err)
		}
	}
	apply(txn, 1, Command{Op: OpSessionCreate, Create: &Session{ID: "s", Node: "n", Behavior: BehaviorRelease, LockDelay: MaxLockDelay}})
	for i := range locks {
		apply(txn, uint64(i+2), Command{Op: OpAcquire, Key: fmt.Sprintf("lock/%d", i), Session: "s"})
	}
	s := txn.Commit()
	b.ReportAllocs()
	for b.Loop() {
		txn := s.Txn()
		apply(txn, locks+2, Command{Op: OpSessionDestroy, Session: "s"})
		txn.Commit()
	}
}

// BenchmarkLargeState loads 200,000 keys with 100-byte values, and reports the heap
// that each key takes and the time of one garbage collection.
func BenchmarkLargeState(b *testing.B) {
	const keys = 200_000
	txn := New().Txn()
	for i := range uint64(keys) {
		if _, err := txn.Apply(i+1, Command{Op: OpSet, Key: fmt.Sprintf("bench/large/%09d", i), Value: make([]byte, 100)}); err != nil {
			b.Fatal(err)
		}
	}
	var saved bytes.Buffer
	if err := txn.Commit().Save(&saved); err != nil {
		b.Fatal(err)
	}
	heapBytes := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	before := heapBytes()
	var s *State
	b.ReportAllocs()
	for b.Loop() {
		var err error
		if s, err = LoadKeys(bytes.NewReader(saved.Bytes()), 10_000_000); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric((heapBytes()-before)/keys, "B/key")
	start := time.Now()
	runtime.GC()
	b.ReportMetric(float64(time.Since(start).Microseconds()), "µs/GC")
	runtime.KeepAlive(s)
	runtime.KeepAlive(saved)
}

// BenchmarkSessions creates a session, acquires a lock with it and destroys it, in a
// store with 10,000 other sessions.
func BenchmarkSessions(b *testing.B) {
	index := uint64(0)
	apply := func(txn *Txn, c Command) {
		index++
		if ok, err := txn.Apply(index, c); !ok || err != nil {
			b.Fatal(ok, err)
		}
	}
	create := func(id string) Command {
		return Command{Op: OpSessionCreate, Create: &Session{
			ID: id, Node: "n1", Behavior: BehaviorDelete, TTL: time.Minute, NodeChecks: []string{"serfHealth"},
		}}
	}
	txn := New().Txn()
	for i := range 10_000 {
		apply(txn, create(fmt.Sprint("s", i)))
	}
	s := txn.Commit()
	for b.Loop() {
		txn := s.Txn()
		apply(txn, create("new"))
		apply(txn, Command{Op: OpAcquire, Key: "lock", Session: "new"})
		apply(txn, Command{Op: OpSessionDestroy, Session: "new"})
		apply(txn, Command{Op: OpReap, CAS: index})
		s = txn.Commit()
	}
}
