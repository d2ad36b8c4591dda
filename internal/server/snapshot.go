package server

import (
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// SnapshotTask asks the driver to write a snapshot: the View as SaveView
// encodes it, labelled with Meta. The View never changes, so another goroutine
// can write it while the server goes on. The driver calls SnapshotSaved when
// the snapshot is durable.
type SnapshotTask struct {
	Meta raft.SnapshotMeta
	View *state.View
}

// snapshots decides when to take a snapshot: after a number of entries, which
// bounds the time of a restart, or after a number of bytes, which bounds memory
// and disk. All servers apply the same entries, so each waits a random time
// longer: they do not all write at once.
type snapshots struct {
	last    uint64        // the index of the newest snapshot
	bytes   int           // of commands that were applied since
	writing bool          // a SnapshotTask is under way
	retryAt time.Duration // after one has failed

	nextAt        time.Duration // when to take the next, drawn once there are enough entries; 0: not yet
	byteThreshold int           // bytes to wait for, drawn once there are nearly enough; 0: not yet
}

// snapshotRetryInterval is the time until the next attempt after a snapshot could
// not be written.
const snapshotRetryInterval = 10 * time.Second

// snapshotDue reports whether enough has been applied since the last snapshot.
func (s *Server) snapshotDue(now time.Duration) bool {
	sn, c := &s.snapshots, &s.cfg
	if sn.nextAt == 0 && s.machine.View.Index >= sn.last+c.SnapshotEntries {
		sn.nextAt = max(now, 1)
		if c.SnapshotInterval > 0 {
			sn.nextAt += c.SnapshotInterval/2 + time.Duration(c.Rand.Int64N(int64(c.SnapshotInterval)))
		}
	}
	if minBytes := c.SnapshotBytes / 4 * 3; sn.byteThreshold == 0 && sn.bytes >= minBytes {
		sn.byteThreshold = minBytes + c.Rand.IntN(c.SnapshotBytes-minBytes+1)
	}
	return sn.nextAt > 0 && now >= sn.nextAt || sn.byteThreshold > 0 && sn.bytes >= sn.byteThreshold
}

// maybeSnapshot asks for a snapshot if one is due and can be taken.
func (s *Server) maybeSnapshot(now time.Duration) {
	sn := &s.snapshots
	index := s.machine.View.Index
	if sn.writing || !s.snapshotDue(now) || now < sn.retryAt || s.loading.task != nil || s.machine.View.Backup != nil {
		return
	}
	meta, err := s.raft.SnapshotMeta(raft.Index(index))
	if err != nil {
		return // the entry is not durable here yet: try again after the next fsync
	}
	sn.writing, sn.bytes, sn.nextAt, sn.byteThreshold = true, 0, 0, 0
	s.out.Snapshot = &SnapshotTask{Meta: meta, View: s.machine.View}
}

// SnapshotSaved reports the end of a SnapshotTask. If it succeeded, the log
// before the snapshot is dropped. It returns the first index that this server
// still needs.
func (s *Server) SnapshotSaved(now time.Duration, meta raft.SnapshotMeta, err error) (first raft.Index) {
	sn := &s.snapshots
	sn.writing = false
	if err != nil {
		s.trace(now, "snapshot: at %d failed, another attempt in %v: %v", meta.Index, snapshotRetryInterval, err)
		sn.retryAt = now + snapshotRetryInterval
		return s.raft.FirstIndex()
	}
	sn.last = uint64(meta.Index)
	s.raft.Compact(now, meta)
	return s.raft.FirstIndex()
}

// SnapshotData answers one of Effects.SnapshotReads.
func (s *Server) SnapshotData(now time.Duration, read raft.SnapshotRead, data []byte, last bool, err error) {
	s.raft.SnapshotData(now, read, data, last, err)
}
