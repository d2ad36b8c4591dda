package wal_test

import (
	"testing"

	"praetor/raft"
	"praetor/raft/wal"
)

// A follower can finish receiving a snapshot even after a newer one replaces it and its
// file is removed. The file is closed once the transfer goes idle.
func TestTransferOutlivesReplacedSnapshot(t *testing.T) {
	r := newRig(t, 1<<20)
	r.open()
	r.must(r.append(raft.Write{Hard: &raft.HardState{Cluster: 1, Term: 1}, Entries: entries(1, 9, 1)}))
	r.must(r.sync())
	out := wal.NewOutgoing(r.wal)
	save := func(index raft.Index) {
		t.Helper()
		r.must(r.saveSnapshot(index))
		out.CloseIdle()
	}
	read := func(to raft.NodeID, offset uint64) (string, bool, error) {
		b, last, err := out.Read(raft.SnapshotRead{To: to, Meta: raft.SnapshotMeta{Index: 3, Term: 1}, Offset: offset, Max: 8})
		return string(b), last, err
	}
	save(3)
	if b, last, err := read("n2", 0); b != snapshotBody(3)[:8] || last || err != nil {
		t.Fatalf("Read() = %q, %v, %v; want the first chunk", b, last, err)
	}
	save(5)
	if _, _, err := read("n2", 0); err != nil { // reread, as if the chunk had been lost
		t.Fatal(err)
	}
	save(6)       // removes the file of snapshot 3
	for range 2 { // the final chunk may also be lost
		if b, last, err := read("n2", 8); b != snapshotBody(3)[8:] || !last || err != nil {
			t.Errorf("Read() after newer snapshots = %q, %v, %v; want the final chunk", b, last, err)
		}
	}
	if _, _, err := read("n3", 0); err == nil {
		t.Error("new transfer of a replaced snapshot succeeded, want error")
	}
	save(7)
	if _, _, err := read("n2", 8); err == nil {
		t.Error("completed transfer is still open")
	}
}
