package agent

import (
	"errors"
	"log/slog"
	"path/filepath"
	"testing"

	"praetor/catalog"
	"praetor/internal/agent/telemetry"
	"praetor/internal/driver/diskqueue"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
	"praetor/raft/wal"
)

// ownDisk is a disk whose log has one entry. The test carries out its jobs one
// by one.
type ownDisk struct {
	*disk
	t    *testing.T
	free *uint64 // bytes
	dir  string
}

func newOwnDisk(t *testing.T) ownDisk {
	own := ownDisk{t: t, free: new(uint64), dir: t.TempDir()}
	*own.free = 1 << 40
	dir, err := wal.OSDisk(own.dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dir.Close() })
	log, _, err := wal.Open(dir, wal.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { log.Close() })
	r := diskSpace{slog.New(slog.DiscardHandler), func() (uint64, bool) { return *own.free, true }}
	own.disk = newDisk(log, r, new(telemetry.ServerMetrics), keepsFrom{}, nil)
	return own
}

// keepsFrom is a server that needs its log from an index on.
type keepsFrom struct {
	diskServer
	first raft.Index
}

func (keepsFrom) persisted(raft.WriteID)                              {}
func (k keepsFrom) snapshotSaved(raft.SnapshotMeta, error) raft.Index { return k.first }

// next waits for jobs and carries them out.
func (d ownDisk) next() {
	d.t.Helper()
	<-d.wake
	if err := d.work(d.take()); err != nil {
		d.t.Fatal(err)
	}
}

// append adds an entry to the log.
func (d ownDisk) append(i raft.Index) {
	d.t.Helper()
	d.Enqueue(diskqueue.Job{Write: &raft.Write{ID: raft.WriteID(i), Entries: []raft.Entry{{Index: i, Term: 1, Kind: raft.EntryNoop}}}})
	d.next()
}

// save takes a snapshot at an index. The log must then keep the entries from
// first on.
func (d ownDisk) save(at, first raft.Index) raft.SnapshotMeta {
	d.t.Helper()
	meta := raft.SnapshotMeta{Index: at, Term: 1, Config: raft.Configuration{Voters: []raft.Peer{{ID: "n1"}}}}
	d.diskServer = keepsFrom{first: first}
	d.queue.Submit(&server.Effects{Snapshot: &server.SnapshotTask{
		Meta: meta, View: &state.View{Index: uint64(at), Term: 1, KV: kv.New(), Catalog: catalog.New()},
	}})
	d.next() // there is room for it
	d.next() // it is the log's
	d.next() // and the log is compacted
	return meta
}

// While the server writes its own snapshot, the core may take over a newer one
// from the leader. The core then forgets its log up to there, before that
// snapshot is on disk.
func TestTheLogIsCompactedOnlyUpToItsSnapshot(t *testing.T) {
	d := newOwnDisk(t)
	d.append(1)
	d.save(1, 201)
}

// When there is little room, the older snapshot must be removed before the next
// is written, not after it. A snapshot that cannot fit must not be begun.
func TestASnapshotIsWrittenOnlyIfItFits(t *testing.T) {
	d := newOwnDisk(t)
	snapshots := func() int {
		files, _ := filepath.Glob(filepath.Join(d.dir, "*.snap"))
		return len(files)
	}
	for i := range raft.Index(2) {
		d.append(i + 1)
		d.save(i+1, 1)
	}
	if snapshots() != 2 {
		t.Fatalf("%d snapshots, want the newest and the one before", snapshots())
	}
	*d.free = logReserve
	if err := d.space.makeRoom(d.log); err != nil || snapshots() != 1 {
		t.Errorf("%d snapshots are left, and %v", snapshots(), err)
	}
	*d.free = 10
	if err := d.space.makeRoom(d.log); !errors.Is(err, diskqueue.ErrNoRoom) {
		t.Errorf("with 10 bytes free: %v", err)
	}
}
