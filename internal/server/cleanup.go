package server

import (
	"praetor/catalog"
	"praetor/internal/state"
	"praetor/kv"
	"time"
)

// A large deletion leaves work behind: to wake everybody who waited for one of
// the keys, and to release their memory. Nothing depends on when that is done.
// So the loop does it in slices of one to three milliseconds, with other work
// in between.
const (
	cleanupInterval = 5 * time.Millisecond
)

// needsCleanup reports whether such work is left.
func (s *Server) needsCleanup() bool {
	return len(s.machine.PendingWakeups) > 0 || s.machine.View.KV.Untidy()
}

// cleanUp does one slice of it, if a slice is due.
func (s *Server) cleanUp(now time.Duration) {
	if now < s.nextCleanup || !s.needsCleanup() {
		return
	}
	s.nextCleanup = now + cleanupInterval
	if len(s.machine.PendingWakeups) > 0 {
		s.machine.WakeSome()
		return
	}
	s.machine.Tidy()
	s.published.Store(s.machine.View)
}

// uploadTimeout is how long the leader waits for the next part of a restore
// before it gives the restore up.
const uploadTimeout = time.Minute

// idleUpload is the restore that was under way when the leader last looked.
type idleUpload struct {
	upload *state.Upload
	backup *state.Backup
	since  time.Duration
}

// abortIdleRestore gives up a restore whose sender has stopped. The order to do so
// goes through the log, so that all replicas forget it alike.
func (s *Server) abortIdleRestore(now time.Duration) {
	idle, u, b := &s.duties.idle, s.machine.View.Upload, s.machine.View.Backup
	isLoading := b != nil && b.Checksum != nil && s.machine.Loaded.Backup != b
	if u == nil && b == nil || u != idle.upload || b != idle.backup || isLoading {
		*idle = idleUpload{upload: u, backup: b, since: now}
		return
	}
	if now-idle.since < uploadTimeout {
		return
	}
	idle.since = now
	s.trace(now, "restore: given up, because nothing of it has arrived for %v", uploadTimeout)
	if u != nil {
		s.proposeCommands(now, state.AbortRestoreCommand(u.ID))
	}
	if b != nil {
		s.proposeCommands(now, state.AbortBackupCommand(b.ID))
	}
}

// indexSample says that the log was at index at that time.
type indexSample struct {
	at    time.Duration
	index uint64
}

// indexSampleInterval is the time between two ages.
const indexSampleInterval = time.Minute

// sampleIndex records each minute how far the log is. Followers do so too, so that
// a new leader knows how old a deletion is. Of the ages beyond TombstoneTTL
// only the newest is kept.
func (s *Server) sampleIndex(now time.Duration) {
	d := &s.duties
	if d.nextSample > now {
		return
	}
	d.nextSample = now + indexSampleInterval
	d.indexSamples = append(d.indexSamples, indexSample{now, s.machine.View.ClientIndex()})
	for len(d.indexSamples) > 1 && d.indexSamples[1].at+s.cfg.TombstoneTTL <= now {
		d.indexSamples = d.indexSamples[1:]
	}
}

// reapTombstones removes the tombstones of deletions that are older than
// TombstoneTTL. The order to do so goes through the log, so that all replicas
// forget alike.
func (s *Server) reapTombstones(now time.Duration) {
	d := &s.duties
	if len(d.indexSamples) == 0 || d.indexSamples[0].at+s.cfg.TombstoneTTL > now {
		return
	}
	upTo, v := d.indexSamples[0].index, s.machine.View
	d.indexSamples = d.indexSamples[1:]
	if upTo > 0 && v.KV.Tombstones()+v.Catalog.Tombstones() > 0 { // a quiet cluster writes nothing
		s.proposeCommands(now,
			state.KVCommand(kv.Command{Op: kv.OpReap, CAS: upTo}),
			state.CatalogCommand(catalog.Command{Op: catalog.OpReap, UpTo: upTo}))
	}
}
