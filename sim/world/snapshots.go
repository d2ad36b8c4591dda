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

// snapshotSyncs is how many times longer a snapshot takes to be durable than
// a sync of the log: enough for a crash, or a snapshot of the leader, to come
// in between.
const snapshotSyncs = 10

// MakeRoom does nothing: the simulated disk has no size.
func (s *storage) MakeRoom() error { return nil }

// Save writes a snapshot now, and commits it after a delay.
func (s *storage) Save(write func() (commit func())) {
	commit := write()
	s.proc.after(snapshotSyncs*s.proc.host.storage.latency(), func() {
		leave := s.proc.host.faults.enter(stageSave)
		commit()
		leave()
		s.runJobs()
	})
}

// Saved tells the server how its snapshot ended.
func (s *storage) Saved(meta raft.SnapshotMeta, err error, then func(raft.Index)) {
	p := s.proc
	if p.host.powerLost() {
		s.fail(err)
		return
	}
	p.after(0, func() {
		if err == nil {
			p.host.world.logf(p.host.name, "snapshot: saved at %d", meta.Index)
			p.host.emit(hostEvent{kind: scenario.Snapshots, n: uint64(meta.Index)})
		}
		then(p.server.SnapshotSaved(p.now(), meta, err))
		p.afterEvent()
	})
}

// loadTimePerByte is how long a server takes to make a View of a byte of a saved state.
// The real one loads some 100 MB a second; states are smaller here by as much as
// this is slower, so that as many things can happen meanwhile.
const loadTimePerByte = 10 * time.Microsecond

// Load gives the server a saved state, after the time that it takes to read.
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
		p.applyEffects() // Loaded has published a View, which the checkers must see before any reader does
	})
}

// Read gives the server a part of its snapshot, after the latency of the disk.
func (s *storage) Read(r raft.SnapshotRead, b []byte, last bool, err error) {
	p := s.proc
	p.after(p.host.storage.latency(), func() {
		p.server.SnapshotData(p.now(), r, b, last, err)
		p.afterEvent()
	})
}
