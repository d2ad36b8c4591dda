package server

import (
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// A SnapshotTask asks the driver to write a snapshot: the View, encoded by SaveView and
// labeled with Meta. The View is immutable, so another goroutine can write it while the
// server keeps running. The driver calls SnapshotSaved once the snapshot is durable.
type SnapshotTask struct {
	Meta raft.SnapshotMeta
	View *state.View
}

// snapshotSchedule decides when to take a snapshot. An entry threshold limits restart
// time, and a byte threshold limits memory and disk use. All servers apply the same
// entries, so each adds random jitter to avoid writing its snapshot at the same time as
// the others.
type snapshotSchedule struct {
	lastIndex uint64        // the index of the newest snapshot
	bytes     int           // size of the commands applied since then
	writing   bool          // a SnapshotTask is in progress
	retryAt   time.Duration // earliest retry after a failure

	nextAt        time.Duration // randomized time of the next snapshot; 0 until there are enough entries
	byteThreshold int           // randomized; 0 until bytes approaches SnapshotBytes
}

// snapshotRetryInterval is the delay before retrying a failed snapshot.
const snapshotRetryInterval = 10 * time.Second

// snapshotDue reports whether enough has been applied since the last snapshot.
func (s *Server) snapshotDue(now time.Duration) bool {
	sn, c := &s.snapshots, &s.cfg
	if sn.nextAt == 0 && s.machine.View.Index >= sn.lastIndex+c.SnapshotEntries {
		// max avoids 0, which means that no snapshot is scheduled.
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

// maybeSnapshot requests a snapshot if one is due and can be taken.
func (s *Server) maybeSnapshot(now time.Duration) {
	sn := &s.snapshots
	index := s.machine.View.Index
	if sn.writing || !s.snapshotDue(now) || now < sn.retryAt || s.loading.task != nil || s.machine.View.Backup != nil {
		return
	}
	meta, err := s.raft.SnapshotMeta(raft.Index(index))
	if err != nil {
		return // the entry is not durable here yet; retry after the next fsync
	}
	sn.writing, sn.bytes, sn.nextAt, sn.byteThreshold = true, 0, 0, 0
	s.out.Snapshot = &SnapshotTask{Meta: meta, View: s.machine.View}
}

// SnapshotSaved reports the result of a SnapshotTask. On success, the log is compacted
// up to the snapshot. SnapshotSaved returns the first log index that this server still
// needs.
func (s *Server) SnapshotSaved(now time.Duration, meta raft.SnapshotMeta, err error) (first raft.Index) {
	sn := &s.snapshots
	sn.writing = false
	if err != nil {
		s.trace(now, "snapshot: saving at index %d failed, retrying in %v: %v", meta.Index, snapshotRetryInterval, err)
		sn.retryAt = now + snapshotRetryInterval
		return s.raft.FirstIndex()
	}
	sn.lastIndex = uint64(meta.Index)
	s.raft.Compact(now, meta)
	return s.raft.FirstIndex()
}

// SnapshotData delivers the result of one of Effects.SnapshotReads.
func (s *Server) SnapshotData(now time.Duration, read raft.SnapshotRead, data []byte, last bool, err error) {
	s.raft.SnapshotData(now, read, data, last, err)
}
