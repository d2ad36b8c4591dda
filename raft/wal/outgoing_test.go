package wal_test

import (
	"testing"

	"praetor/raft"
	"praetor/raft/wal"
)

// A follower gets one snapshot to its end, even if a newer one has replaced it
// and its file was removed. When the transfer does not move any more, the file is
// closed.
func TestTransferOutlivesReplacedSnapshot(t *testing.T) {
	r := newRig(t, 1<<20)
	r.open()
	r.must(r.append(raft.Write{Hard: &raft.HardState{Cluster: 1, Term: 1}, Entries: entries(1, 9, 1)}))
	r.must(r.sync())
	out := wal.NewOutgoing(r.wal)
	save := func(index raft.Index) {
		t.Helper()
		r.must(r.save(index))
		out.Rest()
	}
	read := func(to raft.NodeID, offset uint64) (string, bool, error) {
		b, last, err := out.Read(raft.SnapshotRead{To: to, Meta: raft.SnapshotMeta{Index: 3, Term: 1}, Offset: offset, Max: 8})
		return string(b), last, err
	}
	save(3)
	if b, last, err := read("n2", 0); b != snapshotBody(3)[:8] || last || err != nil {
		t.Fatalf("read %q, %v, %v", b, last, err)
	}
	save(5)
	if _, _, err := read("n2", 0); err != nil { // again: it was lost on its way
		t.Fatal(err)
	}
	save(6)       // and the file of 3 is removed
	for range 2 { // the part may be lost on its way
		if b, last, err := read("n2", 8); b != snapshotBody(3)[8:] || !last || err != nil {
			t.Errorf("with newer ones there: read %q, %v, %v", b, last, err)
		}
	}
	if _, _, err := read("n3", 0); err == nil {
		t.Error("another follower begins with an old one")
	}
	save(7)
	if _, _, err := read("n2", 8); err == nil {
		t.Error("the one that was sent is still open")
	}
}
