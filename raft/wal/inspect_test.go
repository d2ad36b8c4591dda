package wal_test

import (
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/raft"
	"praetor/raft/wal"
	"praetor/sim/disk"
)

func TestInspectDoesNotWrite(t *testing.T) {
	d := disk.New()
	w, _, err := wal.Open(d, wal.Options{SegmentSize: 4096})
	if err != nil {
		t.Fatal(err)
	}
	want := raft.Stored{Hard: raft.HardState{Cluster: 7, Term: 2}, Entries: []raft.Entry{{Index: 1, Term: 2, Data: []byte("a")}}}
	if err := errors.Join(w.Append(raft.Write{Hard: &want.Hard, Entries: want.Entries}), w.Sync(), w.Close()); err != nil {
		t.Fatal(err)
	}
	got, snapshot, err := wal.Inspect(readOnly{Disk: d})
	if diff := cmp.Diff(want, got); diff != "" || snapshot != nil || err != nil {
		t.Errorf("snapshot %v, error %v (-want +got):\n%s", snapshot, err, diff)
	}
}

// readOnly is a disk that panics on every change.
type readOnly struct{ Disk wal.Disk }

func (d readOnly) List() ([]string, error)       { return d.Disk.List() }
func (readOnly) Create(string) (wal.File, error) { panic("create") }
func (readOnly) Rename(_, _ string) error        { panic("rename") }
func (readOnly) Remove(string) error             { panic("remove") }
func (readOnly) SyncDir() error                  { panic("sync") }

func (d readOnly) Open(name string) (wal.File, error) {
	f, err := d.Disk.Open(name)
	return readOnlyFile{f}, err
}

type readOnlyFile struct{ wal.File }

func (readOnlyFile) WriteAt([]byte, int64) (int, error) { panic("write") }
func (readOnlyFile) Sync() error                        { panic("sync") }
