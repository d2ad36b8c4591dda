package raft

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"praetor/internal/dev/script"
	"praetor/internal/lib/wire"
)

// member is a server under test, together with its disk and state machine. The state
// machine is simply the list of applied entries.
type member struct {
	id           NodeID
	raft         *Raft // nil while the server is down
	cfg          Config
	disk         Stored
	writes       []*Write // not durable yet
	slowDisk     bool     // a write becomes durable only when the test calls persist
	skipsWrites  bool     // a write was reported as durable without being stored
	applied      []Entry
	incomingData []byte // snapshot data received so far
	snapshotData []byte // data of the latest snapshot on disk

	receivedData  map[Index][]byte // data of the completely received snapshots
	openSnapshots map[Index][]byte // if not nil, snapshots that stay readable after they are replaced

	backup             Stored // an older copy of the disk
	backupSnapshotData []byte
}

// newMember returns a stopped server with an empty disk.
func newMember(id NodeID, cfg Config) *member {
	cfg.ID = id
	return &member{id: id, cfg: cfg, receivedData: map[Index][]byte{}}
}

// start starts the server from its disk, discarding all volatile state.
func (m *member) start(now time.Duration, seed uint64) error {
	m.cfg.Rand = rand.New(rand.NewPCG(seed, 1))
	disk := m.disk
	disk.Entries = slices.Clone(m.disk.Entries)
	r, err := New(now, m.cfg, disk)
	m.raft, m.writes, m.incomingData = r, nil, nil
	m.applied = decodeState(m.snapshotData)
	return err
}

// crash stops the server. Writes that are not durable yet are lost.
func (m *member) crash() { m.raft, m.writes = nil, nil }

// drain processes one batch of effects like a driver, except that it does not send
// messages and it queues writes until persist is called.
func (m *member) drain(now time.Duration) Effects {
	e := m.raft.Effects()
	for _, p := range e.SnapshotParts {
		if p.Offset == 0 {
			m.incomingData = nil
		}
		if p.Offset != uint64(len(m.incomingData)) {
			panic(fmt.Sprintf("%s: chunk offset = %d, want %d", m.id, p.Offset, len(m.incomingData)))
		}
		m.incomingData = append(m.incomingData, p.Data...)
		if p.Last {
			m.receivedData[p.Meta.Index] = m.incomingData
		}
	}
	if e.Write != nil {
		m.writes = append(m.writes, e.Write)
	}
	if e.Restore != nil {
		m.applied = decodeState(m.receivedData[e.Restore.Index])
	}
	for _, c := range e.Committed {
		if want := m.lastApplied() + 1; c.Index != want {
			panic(fmt.Sprintf("%s: delivered index %d, want %d", m.id, c.Index, want))
		}
		m.applied = append(m.applied, c)
	}
	for _, s := range e.SnapshotReads {
		data, last, err := m.readSnapshot(s)
		m.raft.SnapshotData(now, s, data, last, err)
	}
	return e
}

func (m *member) lastApplied() Index {
	if len(m.applied) == 0 {
		return 0
	}
	return m.applied[len(m.applied)-1].Index
}

// persist makes the oldest pending write durable.
func (m *member) persist(now time.Duration) {
	w := m.writes[0]
	m.writes = m.writes[1:]
	if w.Hard != nil {
		m.disk.Hard = *w.Hard
	}
	if w.Snapshot != nil {
		m.disk.Snapshot, m.disk.Entries = *w.Snapshot, nil
		m.snapshotData = m.receivedData[w.Snapshot.Index]
	}
	if len(w.Entries) > 0 {
		first := w.Entries[0].Index
		kept := slices.DeleteFunc(slices.Clone(m.disk.Entries), func(e Entry) bool { return e.Index >= first })
		m.disk.Entries = append(kept, w.Entries...)
		for i, e := range m.disk.Entries {
			if i > 0 && e.Index != m.disk.Entries[i-1].Index+1 {
				panic(fmt.Sprintf("%s: on-disk log has a gap before index %d", m.id, e.Index))
			}
		}
	}
	m.raft.Persisted(now, w.ID)
}

// compact takes a snapshot of the state machine and drops the log that it covers.
func (m *member) compact(now time.Duration) error {
	meta, err := m.raft.SnapshotMeta(m.lastApplied())
	if err != nil {
		return err
	}
	m.saveSnapshot(now, meta, encodeState(m.applied))
	return nil
}

// saveSnapshot stores a snapshot and drops the log that it covers, unless the server has
// received a later snapshot in the meantime.
func (m *member) saveSnapshot(now time.Duration, meta SnapshotMeta, data []byte) {
	if meta.Index <= m.raft.snapshot.Index {
		m.raft.Compact(now, meta)
		return
	}
	m.disk.Snapshot, m.snapshotData = meta, data
	if m.openSnapshots != nil {
		m.openSnapshots[meta.Index] = data
	}
	m.raft.Compact(now, meta)
	first := m.raft.FirstIndex()
	m.disk.Entries = slices.DeleteFunc(slices.Clone(m.disk.Entries), func(e Entry) bool { return e.Index < first })
}

func (m *member) readSnapshot(s SnapshotRead) (data []byte, last bool, err error) {
	data, open := m.openSnapshots[s.Meta.Index]
	if s.Meta.Index == m.disk.Snapshot.Index {
		data = m.snapshotData
	} else if !open {
		return nil, false, fmt.Errorf("snapshot %d no longer exists", s.Meta.Index)
	}
	if s.Offset > uint64(len(data)) {
		return nil, false, fmt.Errorf("snapshot %d ends before %d", s.Meta.Index, s.Offset)
	}
	end := min(int(s.Offset)+s.Max, len(data))
	return data[s.Offset:end], end == len(data), nil
}

// encodeState and decodeState convert a state machine to a snapshot and back.
func encodeState(applied []Entry) []byte {
	var b []byte
	for _, e := range applied {
		b = AppendEntry(b, e)
	}
	return b
}

func decodeState(b []byte) []Entry {
	entries, err := decodeEntries(b)
	if err != nil {
		panic(err)
	}
	return entries
}

// configOf returns a configuration with the given voters.
func configOf(voters ...NodeID) Configuration {
	return Configuration{Voters: peersOf(voters...)}
}

func peersOf(ids ...NodeID) []Peer {
	var peers []Peer
	for _, id := range ids {
		peers = append(peers, Peer{ID: id, Addr: string(id) + ":8300"})
	}
	return peers
}

// check fails the test if the server violates an invariant.
func (m *member) check(t testing.TB) {
	t.Helper()
	if m.raft == nil {
		return
	}
	check := m.checkWithDisk
	if script.Lab {
		check = m.raft.Check // a reader's solution may keep its state differently
	}
	if err := check(); err != nil {
		t.Fatal(err)
	}
}

func decodeEntries(b []byte) ([]Entry, error) {
	r := wire.NewReader(b)
	var entries []Entry
	for r.Err() == nil && r.Len() > 0 {
		entries = append(entries, ReadEntry(r))
	}
	return entries, r.Close()
}
