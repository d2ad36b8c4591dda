package server

import (
	"fmt"
	"io"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

// A LoadTask asks the driver to read a saved state with Load and pass the result to
// Loaded. Loading takes about a second per million keys, so the driver does it on
// another goroutine. During that time the server keeps responding to the leader, voting
// and gossiping. It buffers committed entries and serves its old View.
//
//	leader's snapshot up to 900:   chunks ... last chunk
//	LoadTask                                 |------- 1 s --------|
//	committed                                901  902  903 ... 950
//	View                           120 ........................... 900, 950
type LoadTask struct {
	// Source is the output of SaveView. If it is nil, the driver reads the snapshot
	// installed by the last of Effects.Writes, which is on disk by then.
	Source io.Reader
	Size   int64 // length of Source in bytes

	// onLoaded handles the result. It returns the View that was replaced, or nil.
	onLoaded func(now time.Duration, v *state.View, err error) (replaced *state.View)

	backup *state.Backup // the backup that Source reads; nil for a snapshot
}

// Load decodes the saved state from src.
func (t *LoadTask) Load(src io.Reader) (*state.View, error) {
	if t.backup != nil {
		return t.backup.Load(src)
	}
	return state.LoadView(src)
}

// Loaded reports the result of a LoadTask. If it returns a non-nil View, that View has
// been replaced, and the driver must call its WakeAll method on another goroutine.
func (s *Server) Loaded(now time.Duration, t *LoadTask, v *state.View, err error) (replaced *state.View) {
	return t.onLoaded(now, v, err)
}

// loadState tracks the load of a snapshot or backup that will replace the View.
type loadState struct {
	task    *LoadTask    // nil if no load is in progress
	backlog []raft.Entry // committed entries to apply after the load, or in later loop iterations
}

// maxApplyBatch is the most entries applied in one iteration of the event loop. After a
// restart there may be hundreds of thousands, and applying them in one batch would
// leave the server unresponsive for too long.
const maxApplyBatch = 2048

// hasBacklog reports whether any buffered entries are ready to be applied.
func (s *Server) hasBacklog() bool { return s.loading.task == nil && len(s.loading.backlog) > 0 }

// applyBacklog applies one batch of buffered entries.
func (s *Server) applyBacklog(now time.Duration) {
	if s.hasBacklog() {
		backlog := s.loading.backlog
		s.loading = loadState{}
		s.apply(now, backlog)
		s.releaseReads(now)
	}
}

// installSnapshot asks the driver to load the leader's snapshot, which will replace the
// state. An older snapshot that is still loading is discarded.
func (s *Server) installSnapshot(now time.Duration, meta *raft.SnapshotMeta) {
	t := new(LoadTask)
	t.onLoaded = func(now time.Duration, v *state.View, err error) (replaced *state.View) {
		if t != s.loading.task {
			return nil // superseded by a newer snapshot
		}
		if err == nil && v.Index != uint64(meta.Index) {
			err = fmt.Errorf("snapshot data is at index %d", v.Index)
		}
		if err != nil {
			s.out.Fatal = fmt.Errorf("server: load the leader's snapshot at index %d: %w", meta.Index, err)
			return nil
		}
		return s.replaceView(now, v)
	}
	s.loading = loadState{task: t}
	s.updateAbstention(now)
	s.out.Loads = append(s.out.Loads, t)
	s.failWritesThrough(meta.Index)
	s.trace(now, "snapshot: loading the leader's snapshot at index %d", meta.Index)
}

// replaceView makes v the current View. The entries buffered during the load are
// applied next.
func (s *Server) replaceView(now time.Duration, v *state.View) (replaced *state.View) {
	replaced, backlog := s.machine.View, s.loading.backlog
	s.machine.View, s.loading = v, loadState{backlog: backlog}
	s.updateAbstention(now)
	s.snapshots = snapshotSchedule{lastIndex: v.Index, writing: s.snapshots.writing}
	s.view.Store(v)
	s.divergence.state, s.divergence.unproven = difference{}, false // the state is the leader's now
	s.maybeHash(now)
	s.trace(now, "snapshot: installed the leader's snapshot at index %d; %d entries left to apply",
		v.Index, len(backlog))
	s.releaseReads(now)
	return replaced
}

// loadBackup asks the driver to load a backup whose upload has just completed. It also
// releases the chunks of a backup that is no longer pending.
func (s *Server) loadBackup(now time.Duration) {
	b := s.machine.View.Backup
	if s.backupLoad.backup != nil && s.backupLoad.backup != b {
		s.backupLoad = new(LoadTask)
	}
	if b == nil || b.Checksum == nil || s.backupLoad.backup == b {
		return
	}
	t := &LoadTask{Source: b.NewReader(), Size: int64(b.Size), backup: b}
	t.onLoaded = func(now time.Duration, v *state.View, err error) *state.View {
		if s.machine.View.Backup == b {
			s.machine.LoadedBackup = state.LoadedBackup{Backup: b, View: v, Err: err}
			s.trace(now, "restore: finished reading the backup")
		}
		if s.loading.task == t { // the restore is already waiting for this load
			s.loading.task = nil
		}
		return nil
	}
	s.backupLoad = t
	s.trace(now, "restore: reading a backup of %d bytes", b.Size)
	s.out.Loads = append(s.out.Loads, t)
}

// mustWaitForBackup reports whether a command is a restore that must wait,
// because this server is still reading the backup.
func (s *Server) mustWaitForBackup(kind state.CommandKind, payload []byte) bool {
	b := s.machine.View.Backup
	return b != nil && b.Checksum != nil && s.machine.LoadedBackup.Backup != b && b.IsRestoredBy(kind, payload)
}
