package world

import (
	"errors"
	"io"
	"time"

	"praetor/internal/server"
	"praetor/raft"
	"praetor/sim/disk"
	"praetor/sim/scenario"
)

// snapshotLatencyFactor is the time to persist a snapshot, as a multiple of the log's
// sync time. It is long enough that a crash can occur, or a snapshot from the leader
// can arrive, before the snapshot is committed.
const snapshotLatencyFactor = 10

// MakeRoom does nothing, because the simulated disk has unlimited space.
func (s *storage) MakeRoom() error { return nil }

// Save writes a snapshot now, and commits it after a delay.
func (s *storage) Save(write func() (commit func())) {
	commit := write()
	s.proc.after(snapshotLatencyFactor*s.proc.host.storage.latency(), func() {
		leave := s.proc.host.faults.enterStage(stageSave)
		commit()
		leave()
		s.runJobs()
	})
}

// SnapshotSaved reports the result of saving a snapshot to the server.
func (s *storage) SnapshotSaved(meta raft.SnapshotMeta, err error, then func(raft.Index)) {
	p := s.proc
	if p.host.powerLost() {
		s.fail(err)
		return
	}
	p.after(0, func() {
		if err == nil {
			p.host.world.logf(p.host.name, "snapshot: saved at index %d", meta.Index)
			p.host.emit(hostEvent{kind: scenario.Snapshots, n: uint64(meta.Index)})
		}
		then(p.server.SnapshotSaved(p.now(), meta, err))
		p.afterEvent()
	})
}

// loadTimePerByte is how long a server takes to load one byte of a snapshot. A real
// server loads about 100 MB per second. Simulated states are much smaller, so loading
// is slowed down in proportion to let as many events occur during a load.
const loadTimePerByte = 10 * time.Microsecond

// Load passes a snapshot's state to the server after the time it takes to read it.
func (s *storage) Load(t *server.LoadTask, src io.ReadCloser, size int64) {
	p := s.proc
	p.after(time.Duration(size)*loadTimePerByte, func() {
		v, err := t.Load(src)
		src.Close()
		if errors.Is(err, disk.ErrIO) {
			s.fail(err)
			return
		}
		if old := p.server.Loaded(p.now(), t, v, err); old != nil {
			old.WakeAll()
		}
		p.applyEffects() // Loaded has replaced the View, and the checkers must see it before any reader does
	})
}

// Read passes a snapshot chunk to the server after the disk's latency.
func (s *storage) Read(r raft.SnapshotRead, b []byte, last bool, err error) {
	p := s.proc
	p.after(p.host.storage.latency(), func() {
		p.server.SnapshotData(p.now(), r, b, last, err)
		p.afterEvent()
	})
}
