package state

import (
	"fmt"
	"strings"

	"praetor/internal/history"
	"praetor/internal/lib/radix"
	"praetor/internal/lib/wire"
	"praetor/kv"
)

type historyOp byte

const (
	historyTrack historyOp = iota + 1
	historyUntrack
	historyPurge
	historyRevert
	historySweep
	historyRevertUnlocked
)

// A historyCommand is a command of kindHistory. Its payload is one of:
//
//	| op | key | recurse bool | to uv | cas uv |
//	| historySweep | health limits | key limits |
type historyCommand struct {
	op historyOp
	Revert
	limits HistoryLimits
}

// MaxTrackedPrefixes limits the number of tracked prefixes.
const MaxTrackedPrefixes = 256

// TrackCommand encodes a command that starts recording changes to the keys under prefix.
// It has no effect if that prefix is already tracked. Prefixes may overlap.
func TrackCommand(prefix string) []byte { return encodeHistory(historyTrack, Revert{Key: prefix}) }

// UntrackCommand encodes the inverse of TrackCommand. The command discards the history of
// the keys that are no longer tracked.
func UntrackCommand(prefix string) []byte { return encodeHistory(historyUntrack, Revert{Key: prefix}) }

// PurgeCommand encodes a command that discards all recorded versions of a key, or of all
// keys under a prefix. The keys themselves do not change.
func PurgeCommand(key string, recurse bool) []byte {
	return encodeHistory(historyPurge, Revert{Key: key, Recurse: recurse})
}

// RevertCommand encodes a command that atomically makes the changes that
// [View.PlanRevert] returns when the command is applied.
func RevertCommand(r Revert) []byte { return encodeHistory(historyRevert, r) }

// RevertUnlockedCommand is like RevertCommand, but changes nothing, and its Result is not
// OK, if a session holds a key that it would change. Revert.CAS cannot ensure that,
// because acquiring a lock is not recorded unless it changes the value or flags.
func RevertUnlockedCommand(r Revert) []byte { return encodeHistory(historyRevertUnlocked, r) }

// SweepCommand encodes a command that sets the limits and drops the records that exceed
// them, including those that are too old as of the command's stamp.
func SweepCommand(l HistoryLimits) []byte {
	b := append(NewCommandHeader(kindHistory, 48), byte(historySweep))
	return history.AppendLimits(history.AppendLimits(b, l.Health), l.Keys)
}

func encodeHistory(op historyOp, r Revert) []byte {
	b := wire.AppendString(append(NewCommandHeader(kindHistory, len(r.Key)+24), byte(op)), r.Key)
	return wire.AppendUvarint(wire.AppendUvarint(wire.AppendBool(b, r.Recurse), r.To), r.CAS)
}

func decodeHistory(b []byte) (historyCommand, error) {
	r := wire.NewReader(b)
	c := historyCommand{op: historyOp(r.Byte())}
	switch c.op {
	case historyTrack, historyUntrack, historyPurge, historyRevert, historyRevertUnlocked:
		c.Revert = Revert{Key: r.String(kv.MaxKey), Recurse: r.Bool(), To: r.Uvarint(), CAS: r.Uvarint()}
	case historySweep:
		c.limits = HistoryLimits{Health: history.ReadLimits(r), Keys: history.ReadLimits(r)}
	default:
		r.Fail(fmt.Errorf("%w: unknown operation %d", wire.ErrNewer, c.op))
	}
	if err := r.Close(); err != nil {
		return c, fmt.Errorf("history: decode command: %w", err)
	}
	return c, nil
}

// applyHistory applies a command of kindHistory.
func (s *stores) applyHistory(payload []byte) (ok bool, err error) {
	c, err := decodeHistory(payload)
	if err != nil {
		return false, err
	}
	s.commit() // these commands read the committed state
	switch c.op {
	case historyTrack:
		return true, s.track(c.Key)
	case historyUntrack:
		return true, s.untrack(c.Key)
	case historyPurge:
		return true, s.purge(c.Key, c.Recurse)
	case historyRevert, historyRevertUnlocked:
		return s.revert(c.Revert, c.op == historyRevertUnlocked)
	}
	t := s.historyTxn()
	t.health.Sweep(s.stamp, c.limits.Health)
	t.keys.Sweep(s.stamp, c.limits.Keys)
	return true, nil
}

// validateTarget returns an error unless key is a valid key or, if isPrefix is true, the
// beginning of one.
func validateTarget(key string, isPrefix bool) error {
	if isPrefix && (key == "" || strings.HasSuffix(key, ".")) && len(key) < kv.MaxKey {
		key += "x"
	}
	return kv.ValidateKey(key)
}

func (s *stores) track(prefix string) error {
	if err := validateTarget(prefix, true); err != nil {
		return fmt.Errorf("track prefix: %w", err)
	}
	tracked := s.historyState.tracked.Txn()
	if _, ok := tracked.Get(prefix); ok {
		return nil
	}
	if tracked.Len() >= MaxTrackedPrefixes {
		return fmt.Errorf("track prefix %q: %d prefixes are already tracked, which is the limit; track a common prefix instead",
			prefix, MaxTrackedPrefixes)
	}
	s.historyTxn()
	tracked.Insert(prefix, s.stamp)
	s.commitTracked(&tracked)
	return nil
}

func (s *stores) untrack(prefix string) error {
	tracked := s.historyState.tracked.Txn()
	if _, ok := tracked.Delete(prefix); !ok {
		return fmt.Errorf("stop tracking prefix %q: it is not in the list of tracked prefixes", prefix)
	}
	s.commitTracked(&tracked)
	s.historyTxn().keys.Delete(prefix, func(name string) bool {
		_, _, stillTracked := s.historyState.tracked.LongestPrefix(name)
		return stillTracked
	})
	return nil
}

// commitTracked commits a change to the tracked prefixes.
func (s *stores) commitTracked(tracked *radix.Txn[history.Stamp]) {
	h := *s.historyState
	h.setTracked(tracked.Commit())
	h.trackedAt = s.stamp.Index
	s.historyState, s.committed = &h, append(s.committed, tracked)
}

func (s *stores) purge(key string, recurse bool) error {
	if err := validateTarget(key, recurse); err != nil {
		return fmt.Errorf("purge history: %w", err)
	}
	if prefix := keyStreams(key, recurse); s.historyTxn().keys.Delete(prefix, nil) > 0 {
		s.markKeyGap(prefix, history.ByPurge)
	}
	return nil
}

// markKeyGap records that the key streams under prefix are incomplete up to the current
// command.
func (s *stores) markKeyGap(prefix string, why history.Reason) {
	t := s.historyTxn()
	t.keys.MarkGap(s.stamp, prefix, history.Mark{Index: s.stamp.Index, Time: s.stamp.Time, Reason: why})
}
