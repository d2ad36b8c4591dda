package agent

import (
	"errors"
	"log/slog"
	"path/filepath"
	"testing"

	"praetor/catalog"
	"praetor/internal/agent/telemetry"
	"praetor/internal/iopolicy/diskqueue"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
	"praetor/raft/wal"
)

// testDisk is a disk whose jobs the test runs one step at a time.
type testDisk struct {
	*disk
	t    *testing.T
	free *uint64 // bytes
	dir  string
}

func newTestDisk(t *testing.T) testDisk {
	d := testDisk{t: t, free: new(uint64), dir: t.TempDir()}
	*d.free = 1 << 40
	dir, err := wal.OSDisk(d.dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dir.Close() })
	log, _, err := wal.Open(dir, wal.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	space := diskSpace{slog.New(slog.DiscardHandler), func() (uint64, bool) { return *d.free, true }}
	d.disk = newDisk(log, space, new(telemetry.ServerMetrics), fakeCallbacks{}, nil)
	return d
}

// fakeCallbacks stands in for a server that needs its log from index first onward.
type fakeCallbacks struct {
	diskCallbacks
	first raft.Index
}

func (fakeCallbacks) persisted(raft.WriteID)                              {}
func (f fakeCallbacks) snapshotSaved(raft.SnapshotMeta, error) raft.Index { return f.first }

// step waits for jobs and runs them.
func (d testDisk) step() {
	d.t.Helper()
	<-d.wake
	if err := d.runBatch(d.takeJobs()); err != nil {
		d.t.Fatal(err)
	}
}

// append adds an entry to the log.
func (d testDisk) append(i raft.Index) {
	d.t.Helper()
	d.Enqueue(diskqueue.Job{Write: &raft.Write{ID: raft.WriteID(i), Entries: []raft.Entry{{Index: i, Term: 1, Kind: raft.EntryNoop}}}})
	d.step()
}

// saveSnapshot takes a snapshot at the given index, while the server still needs the
// entries from first onward.
func (d testDisk) saveSnapshot(index, first raft.Index) raft.SnapshotMeta {
	d.t.Helper()
	meta := raft.SnapshotMeta{Index: index, Term: 1, Config: raft.Configuration{Voters: []raft.Peer{{ID: "n1"}}}}
	d.diskCallbacks = fakeCallbacks{first: first}
	d.queue.Submit(&server.Effects{Snapshot: &server.SnapshotTask{
		Meta: meta, View: &state.View{Index: uint64(index), Term: 1, KV: kv.New(), Catalog: catalog.New()},
	}})
	d.step() // check for space
	d.step() // commit the snapshot to the log
	d.step() // compact the log
	return meta
}

// While the server is writing its own snapshot, the core may install a newer one from
// the leader. The core then no longer needs the entries up to the newer snapshot, but
// that snapshot is not on disk yet. The log must be compacted only up to the saved
// snapshot; compacting further would fail.
func TestLogIsCompactedOnlyUpToSavedSnapshot(t *testing.T) {
	d := newTestDisk(t)
	d.append(1)
	// The snapshot ends at index 1, while the core needs entries only from index 201.
	// saveSnapshot fails the test if compaction fails.
	d.saveSnapshot(1, 201)
}

// When space is low, the older snapshot must be removed before the next one is written,
// not after. A snapshot that cannot fit must not be started.
func TestSnapshotIsWrittenOnlyIfItFits(t *testing.T) {
	d := newTestDisk(t)
	snapshots := func() int {
		files, _ := filepath.Glob(filepath.Join(d.dir, "*.snap"))
		return len(files)
	}
	for i := range raft.Index(2) {
		d.append(i + 1)
		d.saveSnapshot(i+1, 1)
	}
	if snapshots() != 2 {
		t.Fatalf("got %d snapshots, want 2", snapshots())
	}
	*d.free = logReserveBytes
	if err := d.space.makeRoom(d.log); err != nil || snapshots() != 1 {
		t.Errorf("makeRoom left %d snapshots and returned %v, want 1 and nil", snapshots(), err)
	}
	*d.free = 10
	if err := d.space.makeRoom(d.log); !errors.Is(err, diskqueue.ErrNoRoom) {
		t.Errorf("makeRoom with 10 bytes free = %v, want ErrNoRoom", err)
	}
}
