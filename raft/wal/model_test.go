package wal_test

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"praetor/raft"
	"praetor/raft/wal"
	"praetor/sim/disk"
)

// entries returns n entries in the given term, starting at index from.
func entries(from raft.Index, n int, term raft.Term) []raft.Entry {
	es := make([]raft.Entry, n)
	for i := range es {
		index := from + raft.Index(i)
		es[i] = raft.Entry{Index: index, Term: term, Data: fmt.Appendf(nil, "%d of term %d", index, term)}
	}
	return es
}

// snapshotBody returns the body of a test snapshot at index. Late in a long history, some
// end within a byte of the end of their first or second block.
func snapshotBody(index raft.Index) string {
	body := fmt.Sprintf("state as of %d", index)
	if n := int(index); n > 50 && n%7 == 0 {
		return strings.Repeat(body, wal.BlockSize/4)[:(1+n%2)*wal.BlockSize+n%3-1]
	}
	return body
}

// model is a simple in-memory log that a WAL must match.
type model struct {
	current raft.Stored // includes all entries since the last received snapshot
	// recoverable lists the states that Open may return: the last durable state and the
	// state after each later write.
	recoverable []raft.Stored
}

// write applies a raft.Write without making it durable.
func (m *model) write(w raft.Write) {
	s := m.current
	if w.Hard != nil {
		s.Hard = *w.Hard
	}
	if w.Snapshot != nil {
		s.Snapshot, s.Entries = *w.Snapshot, nil
	}
	if len(w.Entries) > 0 {
		first := w.Entries[0].Index
		kept := slices.IndexFunc(s.Entries, func(e raft.Entry) bool { return e.Index >= first })
		if kept < 0 {
			kept = len(s.Entries)
		}
		s.Entries = slices.Concat(s.Entries[:kept], w.Entries)
	}
	m.set(s)
}

// snapshot adds a snapshot of the log's own entries.
func (m *model) snapshot(meta raft.SnapshotMeta) {
	s := m.current
	s.Snapshot = meta
	m.set(s)
}

func (m *model) set(s raft.Stored) {
	m.current = s
	m.recoverable = append(m.recoverable, s)
}

// markDurable marks all writes so far as durable.
func (m *model) markDurable() { m.recoverable = []raft.Stored{m.current} }

// lastIndex returns the index of the last entry in s.
func lastIndex(s raft.Stored) raft.Index {
	if n := len(s.Entries); n > 0 {
		return s.Entries[n-1].Index
	}
	return s.Snapshot.Index
}

// sameState reports whether got equals want, allowing got to omit entries that the
// snapshot covers.
func sameState(got, want raft.Stored) bool {
	if got.Hard != want.Hard || !sameMeta(got.Snapshot, want.Snapshot) || lastIndex(got) != lastIndex(want) {
		return false
	}
	missing := len(want.Entries) - len(got.Entries)
	if missing < 0 || missing > 0 && want.Entries[missing-1].Index > want.Snapshot.Index {
		return false
	}
	return slices.EqualFunc(got.Entries, want.Entries[missing:], func(a, b raft.Entry) bool {
		return a.Index == b.Index && a.Term == b.Term && a.Kind == b.Kind && bytes.Equal(a.Data, b.Data)
	})
}

func sameMeta(a, b raft.SnapshotMeta) bool {
	return a.Index == b.Index && a.Term == b.Term &&
		slices.Equal(a.Config.Voters, b.Config.Voters) &&
		slices.Equal(a.Config.Learners, b.Config.Learners) &&
		slices.Equal(a.Config.Outgoing, b.Config.Outgoing)
}

// mustMatch returns the recoverable state that matches got, and fails the test if there
// is none.
func (m *model) mustMatch(t testing.TB, got raft.Stored) raft.Stored {
	t.Helper()
	for _, s := range m.recoverable {
		if sameState(got, s) {
			return s
		}
	}
	t.Fatalf("recovered\n%s\nwant one of\n%s", describe(got), describeAll(m.recoverable))
	panic("not reached")
}

// describe formats a state on one line.
func describe(s raft.Stored) string {
	line := fmt.Sprintf("term %d vote %q cluster %d", s.Hard.Term, s.Hard.Vote, s.Hard.Cluster)
	if s.Snapshot.Index > 0 {
		line += fmt.Sprintf(", snapshot up to %d of term %d", s.Snapshot.Index, s.Snapshot.Term)
	}
	if len(s.Entries) == 0 {
		return line + ", no entries"
	}
	line += ", entries"
	for _, e := range s.Entries {
		line += fmt.Sprintf(" %d/%d", e.Index, e.Term)
	}
	return line
}

func describeAll(states []raft.Stored) string {
	var lines []string
	for _, s := range states {
		lines = append(lines, describe(s))
	}
	return strings.Join(lines, "\n")
}

// rig pairs a WAL on a simulated disk with its model.
type rig struct {
	t           testing.TB
	disk        *disk.Disk
	wal         *wal.WAL
	model       model
	segmentSize int64

	largestSnapshot int // that checkSnapshot has read, in bytes
}

func newRig(t testing.TB, segmentSize int64) *rig {
	r := &rig{t: t, disk: disk.New(), segmentSize: segmentSize}
	r.model.markDurable()
	return r
}

// must fails the test if err is not nil.
func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func openWAL(d wal.Disk, segmentSize int64) (*wal.WAL, raft.Stored, error) {
	return wal.Open(d, wal.Options{SegmentSize: segmentSize})
}

// open opens the log and checks the result against the model, which then treats that
// state as durable.
func (r *rig) open() {
	r.t.Helper()
	w, stored, err := openWAL(r.disk, r.segmentSize)
	r.must(err)
	r.wal = w
	r.model.current = r.model.mustMatch(r.t, stored)
	r.model.markDurable()
	r.checkSnapshot()
}

// checkSnapshot checks the log's snapshot against the model.
func (r *rig) checkSnapshot() {
	r.t.Helper()
	want := r.model.current.Snapshot
	if want.Index == 0 {
		if _, _, err := r.wal.OpenSnapshot(); err != wal.ErrNoSnapshot {
			r.t.Fatalf("got %v, want ErrNoSnapshot", err)
		}
		return
	}
	meta, f, err := r.wal.OpenSnapshot()
	r.must(err)
	defer f.Close()
	b, err := io.ReadAll(f)
	r.must(err)
	if !sameMeta(meta, want) || string(b) != snapshotBody(want.Index) {
		r.t.Fatalf("snapshot %+v holds %d bytes, %.40q, want %+v", meta, len(b), b, want)
	}
	r.largestSnapshot = max(r.largestSnapshot, len(b))
}

// The following methods update both the log and its model. They update the model first,
// because a crash may occur before the call to the log returns.

func (r *rig) append(w raft.Write) error {
	r.model.write(w)
	return r.wal.Append(w)
}

func (r *rig) sync() error {
	err := r.wal.Sync()
	if err == nil {
		r.model.markDurable()
	}
	return err
}

// saveSnapshot saves a snapshot of the log's own entries.
func (r *rig) saveSnapshot(index raft.Index) error {
	meta := r.meta(index)
	r.model.snapshot(meta)
	err := r.wal.SaveSnapshot(meta, strings.NewReader(snapshotBody(index)))
	if err == nil {
		r.model.markDurable()
	}
	return err
}

// meta returns the metadata for a snapshot of the log at index.
func (r *rig) meta(index raft.Index) raft.SnapshotMeta {
	meta := raft.SnapshotMeta{Index: index, Config: raft.Configuration{Voters: []raft.Peer{{ID: "n1", Addr: "10.0.0.1:8300"}}}}
	for _, e := range r.model.current.Entries {
		if e.Index == index {
			meta.Term = e.Term
		}
	}
	return meta
}

// receiveSnapshot writes and commits a snapshot from a leader without making it the
// log's current snapshot.
func (r *rig) receiveSnapshot(meta raft.SnapshotMeta) error {
	s, err := r.wal.NewSnapshot(meta)
	if err != nil {
		return err
	}
	io.WriteString(s, snapshotBody(meta.Index)) // Commit reports any write error
	return s.Commit()
}

// files returns the content of all files.
func (r *rig) files() map[string][]byte {
	names, err := r.disk.List()
	r.must(err)
	out := make(map[string][]byte)
	for _, name := range names {
		f, err := r.disk.Open(name)
		r.must(err)
		size, err := f.Size()
		r.must(err)
		b := make([]byte, size)
		f.ReadAt(b, 0)
		f.Close()
		out[name] = b
	}
	return out
}

// diskOf returns a disk that durably contains files.
func diskOf(t testing.TB, files map[string][]byte) *disk.Disk {
	t.Helper()
	d := disk.New()
	for name, b := range files {
		f, err := d.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt(b, 0); err != nil {
			t.Fatal(err)
		}
		if err := f.Sync(); err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
	if err := d.SyncDir(); err != nil {
		t.Fatal(err)
	}
	return d
}

// loseUnsynced simulates a power failure that loses all unsynced data.
func (r *rig) loseUnsynced() {
	// The first crash state is the one in which no unsynced change survives.
	for d := range r.disk.CrashStates() {
		r.disk = d
		return
	}
}
