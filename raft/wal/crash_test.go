package wal_test

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
	"praetor/raft"
	"praetor/raft/wal"
	"praetor/sim/disk"
)

// shortHistory returns a sequence of operations that exercises every feature: synced
// and unsynced appends, a conflict, a multi-sector record, a full segment, local
// snapshots, a snapshot from a leader, compaction and a restart.
func shortHistory(r *rig) []func() error {
	hard := func(term raft.Term, vote raft.NodeID) *raft.HardState {
		return &raft.HardState{Cluster: 9, Term: term, Vote: vote}
	}
	large := raft.Entry{Index: 5, Term: 2, Data: bytes.Repeat([]byte("x"), 700)}
	received := raft.SnapshotMeta{Index: 20, Term: 3}
	return []func() error{
		func() error { r.open(); return nil },
		func() error { return r.append(raft.Write{Hard: hard(1, "n1"), Entries: entries(1, 2, 1)}) },
		r.syncStep,
		func() error { return r.append(raft.Write{Entries: entries(3, 1, 1)}) },
		func() error { return r.append(raft.Write{Entries: entries(4, 2, 1)}) },
		r.syncStep,
		func() error { return r.append(raft.Write{Hard: hard(2, ""), Entries: entries(4, 1, 2)}) }, // a conflict
		func() error { return r.saveSnapshot(3) },
		func() error { return r.append(raft.Write{Entries: []raft.Entry{large}}) },
		func() error { return r.append(raft.Write{Hard: hard(3, "n2")}) },
		r.syncStep,
		func() error { return r.append(raft.Write{Entries: entries(6, 2, 2)}) },
		func() error { return r.saveSnapshot(5) },
		func() error { return r.wal.Compact(6) },
		func() error { return r.receiveSnapshot(received) },
		func() error { return r.append(raft.Write{Snapshot: &received, Entries: entries(21, 1, 3)}) },
		func() error { return r.append(raft.Write{Entries: entries(22, 3, 3)}) },
		r.syncStep,
		func() error { return r.wal.Compact(21) },
		func() error { return r.append(raft.Write{Entries: entries(25, 1, 3)}) },
		func() error { err := r.wal.Close(); r.model.markDurable(); return err },
		func() error { r.open(); return nil },
	}
}

func (r *rig) syncStep() error { return r.sync() }

// Open must accept every state that a crash can leave before any disk operation. It
// must return everything that was synced and nothing that was never written.
func TestShortHistoryRecoversFromEveryCrash(t *testing.T) {
	testdepth.SkipIfShort(t, "it recovers from every crash state")
	seen := recoverEveryCrashState(t, 1024, shortHistory)
	for _, repair := range []string{
		"discarded a torn write",
		"removed an unfinished file",
		"removed an unreferenced snapshot",
	} {
		if !seen[repair] {
			t.Errorf("no crash state needed the repair: %s", repair)
		}
	}
}

// growthHistory returns a sequence of operations in which a segment grows twice.
func growthHistory(r *rig) []func() error {
	sized := func(i raft.Index, n int) []raft.Entry {
		return []raft.Entry{{Index: i, Term: 1, Data: bytes.Repeat([]byte("x"), n)}}
	}
	return []func() error{
		func() error { r.open(); return nil },
		func() error { return r.append(raft.Write{Entries: sized(1, 750)}) },
		r.syncStep,
		func() error { return r.append(raft.Write{Entries: sized(2, 300)}) },
		func() error { return r.append(raft.Write{Entries: sized(3, 30)}) },
		r.syncStep,
		func() error { return r.append(raft.Write{Entries: sized(4, 1400)}) },
		r.syncStep,
	}
}

// A crash between growing a segment and the next sync may preserve the new size, the
// records, or both.
func TestGrowingSegmentRecoversFromEveryCrash(t *testing.T) {
	testdepth.SkipIfShort(t, "it recovers from every crash state")
	seen := recoverEveryCrashState(t, 1<<20, growthHistory)
	for _, repair := range []string{
		"discarded a torn write",
		"file ends before the 2048 bytes that were preallocated; the log ends at offset 1248",
	} {
		if !seen[repair] {
			t.Errorf("no crash state needed the repair %q; got %v", repair, slices.Sorted(maps.Keys(seen)))
		}
	}
}

// recoverEveryCrashState runs history with segments of the given size, recovers from
// every possible crash state along the way, and returns the kinds of repairs that were
// made.
func recoverEveryCrashState(t *testing.T, size int64, history func(*rig) []func() error) map[string]bool {
	r := newRig(t, size)
	seen := make(map[string]bool)
	rng := rand.New(rand.NewPCG(1, 1))
	states := 0
	r.disk.Fault = func(disk.Op) disk.Fault {
		for d := range r.disk.CrashStates() {
			states++
			recovered := &rig{t: t, disk: d, segmentSize: r.segmentSize, model: r.model}
			// Some restarts are interrupted by a second crash.
			if states%7 == 0 {
				recovered.crashWhileOpening(rng)
			}
			recovered.open()
			for _, repair := range recovered.wal.Repairs() {
				description, _, _ := strings.Cut(repair.What, " (")
				seen[description] = true
			}
			recovered.checkAppendable()
		}
		return disk.Fault{}
	}
	for i, step := range history(r) {
		if err := step(); err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
	}
	t.Logf("%d states", states)
	return seen
}

// checkAppendable checks that the recovered log accepts and persists another entry.
func (r *rig) checkAppendable() {
	r.t.Helper()
	r.must(r.append(raft.Write{Entries: entries(lastIndex(r.model.current)+1, 1, 9)}))
	r.must(r.sync())
	r.loseUnsynced()
	r.open()
}

// crashWhileOpening opens the log and simulates a power failure at a random disk
// operation.
func (r *rig) crashWhileOpening(rng *rand.Rand) {
	r.t.Helper()
	n := rng.IntN(8)
	failAfterNOps := func(op disk.Op) disk.Fault {
		if n--; n < 0 {
			return disk.Fault{Kind: faultFor(op.Kind)}
		}
		return disk.Fault{}
	}
	r.disk.Fault = failAfterNOps
	if w, _, err := wal.Open(r.disk, wal.Options{SegmentSize: r.segmentSize}); err == nil {
		w.Close()
	}
	r.disk.Fault = nil
	r.disk.Crash(rng)
}

// faultFor returns the fault that makes an operation fail.
func faultFor(k disk.OpKind) disk.FaultKind {
	if k == disk.OpSync || k == disk.OpSyncDir {
		return disk.FailedSync
	}
	return disk.EIO
}

// After a process crash, Open may read writes from the page cache that are not on disk.
// The state it returns must still be durable.
func TestOpenReturnsDurableState(t *testing.T) {
	r := newRig(t, 4096)
	r.open()
	r.must(r.append(raft.Write{Entries: entries(1, 3, 1)}))
	r.open() // no power failure, so all writes are visible
	if lastIndex(r.model.current) != 3 {
		t.Fatalf("recovered %s, want last index 3", describe(r.model.current))
	}
	r.loseUnsynced()
	r.open()
}

// The state that Open returns must also be durable after a failed fsync, when a second
// fsync alone does not help. Reference: Rebello et al., ATC 2020.
func TestOpenReturnsDurableStateAfterFailedSync(t *testing.T) {
	r := newRig(t, 4096)
	r.open()
	r.must(r.append(raft.Write{Entries: entries(1, 3, 1)}))
	r.disk.Fault = func(op disk.Op) disk.Fault { return disk.Fault{Kind: disk.FailedSync} }
	if r.sync() == nil {
		t.Fatal("sync did not fail")
	}
	r.disk.Fault = nil
	r.open()
	if lastIndex(r.model.current) != 3 {
		t.Fatalf("recovered %s, want last index 3", describe(r.model.current))
	}
	r.loseUnsynced()
	r.open()
}

// If the process stops after creating a segment but before syncing the directory, the
// next Open continues in that segment and must make its name durable.
func TestOpenMakesLastSegmentNameDurable(t *testing.T) {
	r := newRig(t, 512)
	r.open()
	r.must(r.append(raft.Write{Entries: benchEntries(1, 2)}))
	r.disk.Fault = func(op disk.Op) disk.Fault { return disk.Fault{Kind: syncDirFault(op.Kind)} }
	if r.append(raft.Write{Entries: benchEntries(3, 2)}) == nil {
		t.Fatal("Append succeeded, want it to fail syncing the directory for a new segment")
	}
	r.disk.Fault = nil
	r.open()
	r.must(r.append(raft.Write{Entries: benchEntries(3, 1)}))
	r.must(r.sync())
	r.loseUnsynced()
	r.open()
}

// syncDirFault returns a fault that fails only directory syncs.
func syncDirFault(k disk.OpKind) disk.FaultKind {
	if k == disk.OpSyncDir {
		return disk.FailedSync
	}
	return disk.NoFault
}

// The log must match the model under random appends, conflicts, snapshots and
// compactions, combined with process crashes, power failures and disk faults.
func TestRandomHistoriesMatchModel(t *testing.T) {
	total, largestSnapshot, compacted := disk.Stats{}, 0, false
	for seed := range testdepth.Pick[uint64](12, 36, 150) {
		r := newRig(t, 512<<(seed%6)) // segments larger than 1024 bytes grow
		rng := rand.New(rand.NewPCG(seed, 0))
		faults := disk.Random(rand.New(rand.NewPCG(seed, 1)), disk.Rates{EIO: .01, Full: .01, FailedSync: .02})
		for range 30 {
			r.open()
			r.disk.Fault = faults
			for r.randomStep(rng) == nil && rng.IntN(20) > 0 {
			}
			r.disk.Fault = nil
			if rng.IntN(3) > 0 {
				r.disk.Crash(rng)
			}
		}
		names, err := r.disk.List()
		r.must(err)
		isFirstSegment := func(name string) bool { return strings.HasPrefix(name, "log-0000000001-") }
		compacted = compacted || !slices.ContainsFunc(names, isFirstSegment)
		largestSnapshot = max(largestSnapshot, r.largestSnapshot)
		s := r.disk.Stats()
		for i := range s.Faults {
			total.Faults[i] += s.Faults[i]
		}
		total.Lost, total.Torn, total.Kept = total.Lost+s.Lost, total.Torn+s.Torn, total.Kept+s.Kept
	}
	t.Logf("%+v", total)
	if total.Lost*total.Torn*total.Kept*total.Faults[disk.EIO]*total.Faults[disk.Full]*total.Faults[disk.FailedSync] == 0 {
		t.Error("at least one kind of fault was never injected")
	}
	if !compacted || largestSnapshot <= wal.BlockSize {
		t.Errorf("compacted: %v, largest snapshot: %d bytes; want true, several blocks", compacted, largestSnapshot)
	}
}

// randomStep performs one random operation on the log.
func (r *rig) randomStep(rng *rand.Rand) error {
	current := r.model.current
	end, snap := lastIndex(current), current.Snapshot.Index
	switch n := rng.IntN(20); {
	case n < 8: // append, possibly overwriting the last few entries
		from := max(end+1-raft.Index(rng.IntN(3)), snap+1)
		es := entries(from, 1+rng.IntN(4), current.Hard.Term)
		for i := range es {
			if rng.IntN(4) == 0 {
				es[i].Data = bytes.Repeat([]byte{byte(rng.IntN(2))}, rng.IntN(1500))
			}
			if len(es[i].Data) == 0 {
				es[i].Data = nil
			}
		}
		return r.append(raft.Write{Entries: es})
	case n < 11:
		return r.append(raft.Write{Hard: &raft.HardState{Cluster: 9, Term: current.Hard.Term + 1, Vote: "n1"}})
	case n < 16:
		return r.sync()
	case n < 17 && end > snap:
		return r.saveSnapshot(snap + 1 + raft.Index(rng.IntN(int(end-snap))))
	case n < 18:
		return r.wal.Compact(snap + 1)
	case n < 19:
		meta := raft.SnapshotMeta{Index: snap + 1 + raft.Index(rng.IntN(10)), Term: current.Hard.Term}
		if err := r.receiveSnapshot(meta); err != nil {
			return err
		}
		return r.append(raft.Write{Snapshot: &meta, Entries: entries(meta.Index+1, rng.IntN(3), current.Hard.Term)})
	}
	return nil
}
