package state

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"praetor/internal/history"
	"praetor/kv"
)

// A Revert restores the values and flags that keys had at an earlier index. It is an
// ordinary write in every other respect: it is recorded, it leaves the current lock of a
// key in place, and it does not restore an earlier one.
type Revert struct {
	Key     string
	Recurse bool   // Key is a prefix
	To      uint64 // restore the state as of this index
	CAS     uint64 // if nonzero, the Result is not OK if a key has changed after this index
}

// A RevertChange is one write of a Revert.
type RevertChange struct {
	Key    string
	Delete bool
	Flags  uint64
	Value  []byte // must not be modified
}

// ErrNotCovered means that the history cannot tell what the keys were at an index.
var ErrNotCovered = errors.New("the history does not cover that index")

// PlanRevert returns the changes that r would make, in key order, and the index of the
// last change to the keys. With that index as its CAS, the command either makes exactly
// these changes or none.
func (v *View) PlanRevert(r Revert) (changes []RevertChange, index uint64, err error) {
	return v.History.orEmpty().planRevert(v.KV, v.ClientIndex(), r)
}

// planRevert implements PlanRevert for keys as of the index now.
func (h *History) planRevert(keys *kv.State, now uint64, r Revert) (changes []RevertChange, index uint64, err error) {
	if err := validateTarget(r.Key, r.Recurse); err != nil {
		return nil, 0, fmt.Errorf("revert: %w: %w", ErrNotCovered, err)
	}
	refuse := func(reason string) ([]RevertChange, uint64, error) {
		return nil, 0, fmt.Errorf("revert %q to index %d: %w: %s", r.Key, r.To, ErrNotCovered, reason)
	}
	since, tracked := h.trackedSince(r.Key)
	switch {
	case !tracked:
		return refuse("it is not under a tracked prefix")
	case r.To == 0 || r.To > now:
		return refuse(fmt.Sprintf("the index must be between 1 and %d", now))
	}
	incomplete := h.whyIncomplete(r, since)
	if incomplete != "" && (r.Recurse || h.keys.Stream(keyStreams(r.Key, false)) == nil) {
		return refuse(incomplete)
	}
	index = max(1, h.restoredAt)
	// If the history is complete, a key without a stream has not changed.
	for name, s := range h.keys.Streams(keyStreams(r.Key, r.Recurse), nil) {
		key := streamKey(name)
		version, unknown := h.versionAt(key, s, r.To, incomplete)
		if unknown != "" {
			return refuse(unknown)
		}
		index = max(index, s.Last().Index)
		switch current, _ := keys.Get(key, nil); {
		case version == nil || version.Kind == versionDeleted:
			if current != nil {
				changes = append(changes, RevertChange{Key: key, Delete: true})
			}
		case current == nil || current.Flags != version.Flags || !bytes.Equal(current.Value, version.Data):
			changes = append(changes, RevertChange{Key: key, Flags: version.Flags, Value: version.Data})
		}
	}
	return changes, index, nil
}

// whyIncomplete returns the reason that changes after r.To may be missing without a trace
// in the streams, or "" if none can be.
func (h *History) whyIncomplete(r Revert, tracked history.Stamp) string {
	if r.To < tracked.Index {
		return fmt.Sprintf("tracking started at index %d", tracked.Index)
	}
	for prefix, g := range h.keys.Gaps(keyStreams(r.Key, r.Recurse), nil) {
		if r.To < g.Index {
			return describeLoss(streamKey(prefix), g.Mark)
		}
	}
	return ""
}

func describeLoss(subject string, m history.Mark) string {
	if subject == "" {
		return fmt.Sprintf("it is truncated at index %d (%v)", m.Index, m.Reason)
	}
	return fmt.Sprintf("%q is truncated at index %d (%v)", subject, m.Index, m.Reason)
}

// versionAt returns the version of a key as of index, or nil if the key did not exist. If
// the stream cannot tell, unknown is the reason. incomplete is the result of
// whyIncomplete.
func (h *History) versionAt(
	key string, s *history.Stream, index uint64, incomplete string,
) (version *history.Record, unknown string) {
	for _, r := range slices.Backward(s.Records) {
		if r.Index > index {
			continue
		}
		// The indexes before a restore belong to the backup. Those that it lacks may have
		// been used for changes that the restore discarded.
		if r.Index < index && index < h.restoredAt {
			return nil, fmt.Sprintf("a backup was restored at index %d; use the exact index of a version", h.restoredAt)
		}
		return r, ""
	}
	switch first := s.Records[0]; {
	case s.Lost.Reason != 0 && (index < s.Lost.Index || first.Kind != versionCreated):
		return nil, describeLoss(key, s.Lost)
	case incomplete != "":
		return nil, incomplete
	case first.Kind == versionBaseline: // its index is that of a later lock operation or restore
		return first, ""
	}
	return nil, ""
}

// FirstLocked returns the first entry that is among the changes and held by a session, or
// nil.
func FirstLocked(keys *kv.State, changes []RevertChange) *kv.Entry {
	for _, c := range changes {
		if e, _ := keys.Get(c.Key, nil); e != nil && e.Session != "" {
			return e
		}
	}
	return nil
}

// revert applies a RevertCommand or a RevertUnlockedCommand. No transaction may be open.
func (s *stores) revert(r Revert, onlyUnlocked bool) (ok bool, err error) {
	changes, last, err := s.historyState.planRevert(s.kvState, s.stamp.Index-1, r)
	casFails := r.CAS != 0 && last > r.CAS
	if err != nil || casFails || onlyUnlocked && FirstLocked(s.kvState, changes) != nil {
		return false, err
	}
	for _, c := range changes {
		cmd := kv.Command{Op: kv.OpSet, Key: c.Key, Flags: c.Flags, Value: c.Value}
		if c.Delete {
			cmd.Op = kv.OpDelete
		}
		if _, err := s.applyKV(s.stamp.Index, cmd); err != nil {
			s.rollback()
			return false, fmt.Errorf("revert %q: %w", r.Key, err)
		}
	}
	return true, nil
}
