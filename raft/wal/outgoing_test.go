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

// Each follower has its own transfer, which holds one file until it is complete or has stalled.
func TestTransfersReleaseTheirFiles(t *testing.T) {
	r, d := newFlakyRig(t)
	r.must(r.append(raft.Write{Entries: entries(1, 9, 1)}))
	r.must(r.saveSnapshot(3))
	out, size := wal.NewOutgoing(r.wal), len(snapshotBody(3))
	read := func(to raft.NodeID, index raft.Index, offset, n int, wantErr bool) {
		t.Helper()
		b, last, err := out.Read(raft.SnapshotRead{To: to, Meta: r.meta(index), Offset: uint64(offset), Max: n})
		want := snapshotBody(index)[min(size, offset):min(size, offset+n)]
		if (err != nil) != wantErr || err == nil && (string(b) != want || last != (offset+n >= size)) {
			t.Fatalf("%s, snapshot %d, %d bytes at %d: Read() = %q, %t, %v", to, index, n, offset, b, last, err)
		}
	}
	expectOpen := func(want int) {
		t.Helper()
		if got := d.open - 1; got != want { // one is the segment
			t.Fatalf("%d snapshots are open, want %d", got, want)
		}
	}
	read("stalled", 3, 0, size-1, false)
	read("slow", 3, 0, 1, false)
	read("complete", 3, 0, size, false)
	read("complete", 3, size, 1, true)
	read("complete", 3, size+1, 1, true)
	expectOpen(3)
	r.must(r.saveSnapshot(4))
	for i, open := range []int{2, 1, 1} {
		out.CloseIdle()
		expectOpen(open)
		read("slow", 3, i, 1, false)
	}
	read("slow", 4, 0, 1, false)
	read("late", 3, 0, 1, true)
	expectOpen(1)
	read("slow", 3, 0, 1, true) // its transfer of that snapshot has ended
	expectOpen(0)

	read("slow", 4, 0, 0, false)
	d.failIn = 1
	read("slow", 4, 0, 1, true)
	read("slow", 4, size-1, 5, false)
	out.CloseIdle()
	expectOpen(0)
	d.failIn = 1
	read("slow", 4, 0, 1, true)
	read("slow", 4, 0, 1, false)
}
