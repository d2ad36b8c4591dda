package server

import (
	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
	"time"
)

// A large deletion leaves deferred work: waking the watchers of the deleted keys and
// releasing the keys' memory. Correctness does not depend on when that happens, so the
// event loop does it in steps of one to three milliseconds, interleaved with other
// work.
const cleanupInterval = 5 * time.Millisecond

// needsCleanup reports whether a deletion has left deferred work. Deleted keys are not
// compacted during a restore, which is about to discard them all.
func (s *Server) needsCleanup() bool {
	return len(s.machine.PendingWakeups) > 0 || s.machine.View.KV.NeedsCompaction() && s.machine.View.Backup == nil
}

// cleanUp performs one step of the deferred work, if a step is due.
func (s *Server) cleanUp(now time.Duration) {
	if now < s.nextCleanup || !s.needsCleanup() {
		return
	}
	s.nextCleanup = now + cleanupInterval
	if len(s.machine.PendingWakeups) > 0 {
		s.machine.WakeSome()
		return
	}
	s.machine.FreeDeleted()
	s.view.Store(s.machine.View)
}

// uploadTimeout is how long the leader waits for the next chunk of a restore before
// aborting the restore.
const uploadTimeout = time.Minute

// restoreProgress records how far a restore had advanced at the leader's last check.
type restoreProgress struct {
	upload *state.Upload
	backup *state.Backup
	// since is when upload or backup last changed.
	since time.Duration
}

// abortIdleRestore aborts a restore whose client has stopped sending. The abort goes
// through the log, so that all replicas discard the restore at the same index.
func (s *Server) abortIdleRestore(now time.Duration) {
	progress, u, b := &s.tasks.restore, s.machine.View.Upload, s.machine.View.Backup
	// A complete backup (one with a checksum) is not idle while this server is still
	// loading it.
	isLoading := b != nil && b.Checksum != nil && s.machine.LoadedBackup.Backup != b
	advanced := u != progress.upload || b != progress.backup
	if u == nil && b == nil || advanced || isLoading {
		*progress = restoreProgress{upload: u, backup: b, since: now}
		return
	}
	if now-progress.since < uploadTimeout {
		return
	}
	progress.since = now
	s.trace(now, "restore: aborted because no data has arrived for %v", uploadTimeout)
	if u != nil {
		s.proposeCommands(now, state.AbortRestoreCommand(u.ID))
	}
	if b != nil {
		s.proposeCommands(now, state.AbortBackupCommand(b.ID))
	}
}

// An indexSample records the index that the log had reached at a given time.
type indexSample struct {
	at    time.Duration
	index uint64
}

// indexSampleInterval is the time between two index samples.
const indexSampleInterval = time.Minute

// sampleIndex records the current index once a minute. Followers do this too, so that a
// new leader knows the age of each deletion. Of the samples older than TombstoneTTL,
// only the newest is retained.
func (s *Server) sampleIndex(now time.Duration) {
	d := &s.tasks
	if d.nextSample > now {
		return
	}
	d.nextSample = now + indexSampleInterval
	d.indexSamples = append(d.indexSamples, indexSample{now, s.machine.View.ClientIndex()})
	for len(d.indexSamples) > 1 && d.indexSamples[1].at+s.cfg.TombstoneTTL <= now {
		d.indexSamples = d.indexSamples[1:]
	}
}

// reapTombstones removes tombstones older than TombstoneTTL. The removal goes through
// the log, so that all replicas remove the same tombstones.
func (s *Server) reapTombstones(now time.Duration) {
	d := &s.tasks
	if len(d.indexSamples) == 0 || d.indexSamples[0].at+s.cfg.TombstoneTTL > now {
		return
	}
	upTo, v := d.indexSamples[0].index, s.machine.View
	d.indexSamples = d.indexSamples[1:]
	if upTo > 0 && v.KV.Tombstones()+v.Catalog.Tombstones() > 0 { // an idle cluster writes nothing
		s.proposeCommands(now,
			state.KVCommand(kv.Command{Op: kv.OpReap, CAS: upTo}),
			state.CatalogCommand(catalog.Command{Op: catalog.OpReap, UpTo: upTo}))
	}
}
