package raft

import (
	"errors"
	"testing"
)

func chunk(offset uint64, data string, last bool) SnapshotPart {
	meta := SnapshotMeta{Index: 7, Term: 2, Config: configOf("n1", "n2", "n3")}
	return SnapshotPart{Meta: meta, Offset: offset, Data: []byte(data), Last: last}
}

// Two leaders, or one leader in two terms, may encode the same snapshot differently. A
// follower must not mix their chunks.
func TestChunksFromDifferentSendersAreNotMixed(t *testing.T) {
	c := newTestServer(t, nil, 1)
	expectMessages(t, c.deliver("n2", 2, chunk(0, "abcd", false)), SnapshotAck{Index: 7, Received: 4})
	expectMessages(t, c.deliver("n2", 3, chunk(4, "efgh", true)), SnapshotAck{Index: 7, Received: 0})
	expectMessages(t, c.deliver("n2", 3, chunk(0, "abcd", false)), SnapshotAck{Index: 7, Received: 4})
	expectMessages(t, c.deliver("n3", 4, chunk(4, "efgh", true)), SnapshotAck{Index: 7, Received: 0})
	if c.LastIndex() != 1 {
		t.Errorf("LastIndex() = %d, want 1", c.LastIndex())
	}
}

// Each chunk is stored once and in order, even if chunks are duplicated or reordered.
func TestChunksAreStoredInOrder(t *testing.T) {
	c := newTestServer(t, nil, 1)
	var stored string
	for _, p := range []SnapshotPart{
		chunk(0, "ab", false), chunk(4, "ef", true), chunk(0, "ab", false), chunk(2, "cd", false),
		chunk(2, "cd", false), chunk(4, "ef", true),
	} {
		c.Receive(c.now, Message{From: "n2", To: "n1", Cluster: 1, Term: 2, Body: p})
		e := c.Effects()
		for _, s := range e.SnapshotParts {
			stored += string(s.Data)
		}
		if (e.Restore != nil) != (len(stored) == 6) {
			t.Fatalf("with %q stored: want Restore set only after the final chunk", stored)
		}
	}
	if stored != "abcdef" {
		t.Errorf("stored %q, want abcdef", stored)
	}
}

// A leader with a stalled disk still commits entries, because a majority has them. It
// must not snapshot entries that are not on its own disk, because that would leave a
// gap in the on-disk log.
func TestSnapshotRequiresLocallyDurableEntries(t *testing.T) {
	c := newTestServer(t, nil, 1).makeLeader()
	if _, _, err := c.Propose(c.now, [][]byte{[]byte("a")}); err != nil {
		t.Fatal(err)
	}
	write := c.Effects().Write
	for _, id := range []NodeID{"n2", "n3"} {
		c.Receive(c.now, Message{From: id, To: "n1", Cluster: 1, Term: 2, Body: AppendAccept{Match: 3}})
	}
	if n := len(c.Effects().Committed); n != 1 {
		t.Fatalf("Effects() returned %d committed entries, want 1", n)
	}
	if _, err := c.SnapshotMeta(3); !errors.Is(err, ErrSnapshotIndex) {
		t.Errorf("SnapshotMeta(3) before the write is durable: error = %v, want ErrSnapshotIndex", err)
	}
	c.Persisted(c.now, write.ID)
	meta, err := c.SnapshotMeta(3)
	if err != nil || meta.Index != 3 || meta.Term != 2 || !meta.Config.Equal(configOf("n1", "n2", "n3")) {
		t.Errorf("SnapshotMeta(3) = %v, %v; want 3/2 with three voters", meta, err)
	}
	c.Compact(c.now, meta)
	for _, index := range []Index{2, 3, 4} {
		if _, err := c.SnapshotMeta(index); !errors.Is(err, ErrSnapshotIndex) {
			t.Errorf("SnapshotMeta(%d) after a snapshot at 3: error = %v, want ErrSnapshotIndex", index, err)
		}
	}
}

// If the driver cannot read a snapshot, the leader requests it again later and resumes
// at the follower's offset.
func TestLeaderRetriesFailedSnapshotRead(t *testing.T) {
	c := newTestServer(t, func(cfg *Config, _ *Stored) { cfg.KeepEntries = -1 }, 1, 1, 1).makeLeader()
	meta, err := c.SnapshotMeta(4)
	if err != nil {
		t.Fatal(err)
	}
	c.Compact(c.now, meta)
	p := c.lead.peer("n3")
	// Pretend that n3 has only entry 1, so that it needs the snapshot.
	p.match = 1
	p.startProbing(2)
	c.lead.dirty = true

	reads := c.Effects().SnapshotReads
	if len(reads) != 1 || reads[0].To != "n3" || reads[0].Offset != 0 || reads[0].Meta.Index != 4 {
		t.Fatalf("SnapshotReads = %+v, want one for n3 at offset 0 of snapshot 4", reads)
	}
	c.SnapshotData(c.now, reads[0], nil, false, errors.New("try later"))
	if e := c.Effects(); len(e.SnapshotReads) != 0 {
		t.Fatal("leader retried the snapshot read immediately")
	}
	c.now = c.Deadline()
	c.Tick(c.now)
	c.Receive(c.now, Message{From: "n3", To: "n1", Cluster: 1, Term: 2, Body: HeartbeatAck{Round: 1, SentAt: c.now}})
	reads = c.Effects().SnapshotReads
	if len(reads) != 1 {
		t.Fatal("leader did not retry the snapshot read after a heartbeat")
	}
	c.SnapshotData(c.now, reads[0], []byte("abc"), false, nil)
	expectMessages(t, c.Effects().Messages, SnapshotPart{Meta: meta, Data: []byte("abc")})
	c.Receive(c.now, Message{From: "n3", To: "n1", Cluster: 1, Term: 2, Body: SnapshotAck{Index: 4, Received: 9}})
	if reads = c.Effects().SnapshotReads; len(reads) != 1 || reads[0].Offset != 9 {
		t.Errorf("SnapshotReads = %+v, want one at the follower's offset 9", reads)
	}
}

// The entries retained after a snapshot are limited by both count and size.
func TestKeptEntriesAreLimited(t *testing.T) {
	var l log
	for i := range 100 {
		l.append(Entry{Index: Index(i + 1), Term: 1, Data: make([]byte, 1000)})
	}
	size := l.slice(1, 1)[0].size()
	for _, tc := range []struct {
		entries, bytes int
		want           Index // the new base of the log
	}{
		{10, 1 << 20, 80}, {10, 3 * size, 87}, {10, 3*size - 1, 88}, {0, 1 << 20, 90}, {10, 0, 90}, {1000, 1 << 20, 0},
	} {
		if got := l.compactionBase(90, tc.entries, tc.bytes); got != tc.want {
			t.Errorf("compactionBase(90, %d, %d) = %d, want %d", tc.entries, tc.bytes, got, tc.want)
		}
	}
}
