package server

import (
	"fmt"
	"io"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// LoadTask asks the driver to read a saved state with Load and to return it
// with Loaded. Reading takes about a second per million keys, so the driver
// does it on another goroutine. Meanwhile the server answers the leader, votes
// and gossips. It keeps the entries that are committed, and shows the View that
// it had.
//
//	leader's snapshot up to 900:   parts ... last part
//	LoadTask                                 |------- 1 s --------|
//	committed                                901  902  903 ... 950
//	View                           120 ........................... 900, 950
type LoadTask struct {
	// Source is what SaveView wrote. If it is nil, read the snapshot that the last
	// of Effects.Writes installs: it is on disk by then.
	Source io.Reader
	Size   int64 // of Source, in bytes

	// onLoaded takes in the outcome, and returns the View that it replaced, or nil.
	onLoaded func(now time.Duration, v *state.View, err error) (replaced *state.View)

	backup *state.Backup // the backup that Source reads; nil: it is a snapshot
}

// Load reads the state.
func (t *LoadTask) Load(src io.Reader) (*state.View, error) {
	if t.backup != nil {
		return t.backup.Load(src)
	}
	return state.LoadView(src)
}

// Loaded reports the outcome of a LoadTask. If it returns a View, that was
// replaced: the driver calls Abandon on it, on another goroutine.
func (s *Server) Loaded(now time.Duration, t *LoadTask, v *state.View, err error) (replaced *state.View) {
	return t.onLoaded(now, v, err)
}

// loading is a state that will replace the View.
type loading struct {
	task    *LoadTask    // nil: no state is being loaded
	waiting []raft.Entry // committed entries to apply once it is loaded or, without a task, in the next turns
}

// maxApplyBatch is how many entries are applied in one turn of the loop. After a
// restart there may be hundreds of thousands, and the server must not be silent
// for that long.
const maxApplyBatch = 2048

// hasBacklog reports whether entries wait that can be applied now.
func (s *Server) hasBacklog() bool { return s.loading.task == nil && len(s.loading.waiting) > 0 }

// applyBacklog applies some of the waiting entries.
func (s *Server) applyBacklog(now time.Duration) {
	if s.hasBacklog() {
		waiting := s.loading.waiting
		s.loading = loading{}
		s.apply(now, waiting)
		s.releaseReads(now)
	}
}

// installSnapshot asks the driver to load the leader's snapshot, which will replace the
// state. An older snapshot that is still being loaded is forgotten.
func (s *Server) installSnapshot(now time.Duration, meta *raft.SnapshotMeta) {
	t := new(LoadTask)
	t.onLoaded = func(now time.Duration, v *state.View, err error) (replaced *state.View) {
		if t != s.loading.task {
			return nil // a newer snapshot has replaced it
		}
		if err == nil && v.Index != uint64(meta.Index) {
			err = fmt.Errorf("it is of index %d", v.Index)
		}
		if err != nil {
			s.out.Fatal = fmt.Errorf("server: load the leader's snapshot at %d: %w", meta.Index, err)
			return nil
		}
		return s.replaceView(now, v)
	}
	s.loading = loading{task: t}
	s.updateAbstention(now)
	s.out.Loads = append(s.out.Loads, t)
	s.failWritesThrough(meta.Index)
	s.trace(now, "snapshot: loads the leader's at %d", meta.Index)
}

// replaceView makes v the View. The entries that have waited for it are applied
// next.
func (s *Server) replaceView(now time.Duration, v *state.View) (replaced *state.View) {
	replaced, waiting := s.machine.View, s.loading.waiting
	s.machine.View, s.loading = v, loading{waiting: waiting}
	s.updateAbstention(now)
	s.snapshots = snapshots{last: v.Index, writing: s.snapshots.writing}
	s.published.Store(v)
	s.trace(now, "snapshot: state replaced by the leader's at %d, with %d entries to follow", v.Index, len(waiting))
	s.releaseReads(now)
	return replaced
}

// loadBackup asks the driver to read a backup that has just become complete.
func (s *Server) loadBackup(now time.Duration) {
	b := s.machine.View.Backup
	if b == nil || b.Checksum == nil || s.backupLoad.backup == b {
		return
	}
	t := &LoadTask{Source: b.NewReader(), Size: int64(b.Size), backup: b}
	t.onLoaded = func(now time.Duration, v *state.View, err error) *state.View {
		if s.machine.View.Backup == b {
			s.machine.Loaded = state.LoadedBackup{Backup: b, View: v, Err: err}
			s.trace(now, "restore: has read the backup")
		}
		if s.loading.task == t { // the restore waits for it already
			s.loading.task = nil
		}
		return nil
	}
	s.backupLoad = t
	s.trace(now, "restore: reads a backup of %d bytes", b.Size)
	s.out.Loads = append(s.out.Loads, t)
}

// mustWaitForBackup reports whether a command is a restore that must wait,
// because this server is still reading the backup.
func (s *Server) mustWaitForBackup(kind state.CommandKind, payload []byte) bool {
	b := s.machine.View.Backup
	return b != nil && b.Checksum != nil && s.machine.Loaded.Backup != b && b.IsRestoredBy(kind, payload)
}
