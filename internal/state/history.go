package state

import (
	"fmt"
	"io"
	"time"

	"praetor/internal/history"
	"praetor/internal/lib/radix"
	"praetor/internal/lib/wire"
	"praetor/kv"
)

// HistoryLevel is the lowest Level that records history.
const HistoryLevel Level = 5

// HistoryLimits bounds the history. Health and keys have separate budgets.
type HistoryLimits struct{ Health, Keys history.Limits }

// DefaultHistoryLimits is in effect until a SweepCommand sets other limits. Logs depend
// on these values, so they must not change.
var DefaultHistoryLimits = HistoryLimits{
	Health: history.Limits{Records: 100, StreamBytes: 128 << 10, TotalBytes: 32 << 20, Age: 7 * 24 * time.Hour},
	Keys:   history.Limits{Records: 100, StreamBytes: 8 << 20, TotalBytes: 64 << 20, Age: 30 * 24 * time.Hour},
}

// History is the record of changes to the catalog (healthhistory.go) and to tracked keys
// (keyhistory.go). It is immutable. A nil History is empty.
//
// The stores report each change to the batch as they make it, so no command can bypass
// the history. Records are committed and rolled back together with the stores.
type History struct {
	started      history.Stamp // the first command of HistoryLevel; zero until then
	clock        history.Time  // time of the newest change
	health, keys history.Log

	tracked    radix.Tree[history.Stamp] // prefix -> the command that tracked it
	prefixes   []string                  // the keys of tracked, which every write scans
	trackedAt  uint64                    // index of the last change to tracked
	restoredAt uint64                    // index of the last restore
}

func newHistory() *History {
	return &History{
		health:  history.New(DefaultHistoryLimits.Health, history.Events),
		keys:    history.New(DefaultHistoryLimits.Keys, history.Versions),
		tracked: radix.New[history.Stamp](),
	}
}

// orEmpty returns h, or an empty History if h is nil.
func (h *History) orEmpty() *History {
	if h == nil {
		return newHistory()
	}
	return h
}

// setTracked replaces the tracked prefixes of a History that is still being built.
func (h *History) setTracked(tracked radix.Tree[history.Stamp]) {
	h.tracked, h.prefixes = tracked, nil
	for prefix := range tracked.All("", nil) {
		h.prefixes = append(h.prefixes, prefix)
	}
}

// Recording reports whether the history has started.
func (h *History) Recording() bool { return h != nil && h.started.Index > 0 }

// Limits returns the limits in effect.
func (h *History) Limits() HistoryLimits {
	if h == nil {
		return DefaultHistoryLimits
	}
	return HistoryLimits{h.health.Limits(), h.keys.Limits()}
}

// Bytes returns the sizes that count toward the limits.
func (h *History) Bytes() (health, keys int) {
	if h == nil {
		return 0, 0
	}
	return h.health.Bytes(), h.keys.Bytes()
}

// Overdue reports whether a SweepCommand is needed to drop old records.
func (h *History) Overdue(now time.Time) bool {
	return h != nil && (h.health.Overdue(history.TimeOf(now)) || h.keys.Overdue(history.TimeOf(now)))
}

// wakeAll wakes all waiters on h, after it has been replaced by an unrelated History.
func (h *History) wakeAll() {
	if h != nil {
		h.health.WakeAll()
		h.keys.WakeAll()
		h.tracked.WakeAll()
	}
}

// WithoutHistory returns v without its history, for a backup that must not contain old
// values.
func (v *View) WithoutHistory() *View {
	stripped := *v
	stripped.History = nil
	return &stripped
}

// A historyTxn builds the next History.
type historyTxn struct {
	clock        history.Time
	health, keys history.Txn
}

// Notify wakes the waiters affected by the transaction.
func (t *historyTxn) Notify() {
	t.health.Notify()
	t.keys.Notify()
}

// notifyFunc adapts a function to an element of notifiers.
type notifyFunc func()

// Notify calls f.
func (f notifyFunc) Notify() { f() }

// maxClockLead is how far the history's clock may be ahead of a leader's. Beyond that, it
// goes backward, so that one leader with a wrong date cannot stop it for years.
const maxClockLead = 24 * time.Hour

// historyTxn returns the open history transaction, starting one if necessary. It also
// fixes the time of the current command, so call it before reading s.stamp.
func (s *stores) historyTxn() *historyTxn {
	if h := s.historyState; s.history == nil {
		s.history = &historyTxn{clock: h.clock, health: h.health.Txn(), keys: h.keys.Txn()}
	}
	t := s.history
	if s.stamped && (s.stamp.Time > t.clock || s.stamp.Time.Add(maxClockLead) < t.clock) {
		t.clock = s.stamp.Time
	}
	s.stamp.Time = t.clock
	return t
}

// commitHistory commits the open history transaction.
func (s *stores) commitHistory() {
	h, t := *s.historyState, s.history
	h.clock, h.health, h.keys = t.clock, t.health.Commit(), t.keys.Commit()
	s.historyState, s.committed = &h, append(s.committed, t)
}

// beginCommand sets the stamp for the records of a valid command, and starts the history
// if this is the first command of HistoryLevel. A command without an envelope gets the
// time of the previous change.
func (s *stores) beginCommand(index uint64, cmd []byte, kind CommandKind) {
	s.stamp, s.stamped = history.Stamp{Index: index}, IsStamped(cmd)
	if s.stamped {
		_, at, accessor, _ := openEnvelope(cmd)
		s.stamp.Time, s.stamp.Accessor = at, string(accessor)
	}
	if (s.stamped || kind == kindHistory) && !s.historyState.Recording() {
		s.commit() // the open transactions are not being observed
		h := newHistory()
		h.started, h.clock = history.Stamp{Index: index, Time: s.stamp.Time}, s.stamp.Time
		s.historyState, s.committed = h, append(s.committed, notifyFunc(s.historyState.wakeAll))
	}
}

// endCommand enforces the history's limits.
func (s *stores) endCommand() {
	if t := s.history; t != nil {
		t.health.Enforce(s.stamp)
		t.keys.Enforce(s.stamp)
	}
}

// restoreHistory updates the history for a restored backup, whose own history is saved.
//
// The key history is replaced along with the keys, but prefixes that were tracked stay
// tracked. The health history describes agents that keep running, so it is replaced only
// in a cluster that is younger than the backup.
func (s *stores) restoreHistory(saved *History) {
	if !s.historyState.Recording() {
		return
	}
	s.historyTxn()
	s.endCommand()
	s.commit()
	saved, old, at := saved.orEmpty(), s.historyState, s.stamp
	h := *old
	adopt := func(l history.Log) history.Log {
		t := l.Txn()
		t.MarkGap(at, "", history.Mark{Index: at.Index, Time: at.Time, Reason: history.ByRestore})
		t.Enforce(at)
		return t.Commit()
	}
	if saved.Recording() && saved.clock < old.started.Time {
		h.started, h.health = saved.started, adopt(saved.health)
		s.committed = append(s.committed, notifyFunc(old.health.WakeAll))
	}
	tracked := radix.New[history.Stamp]().Txn()
	for prefix, since := range saved.tracked.All("", nil) {
		tracked.Insert(prefix, since)
	}
	for _, prefix := range old.prefixes {
		if _, ok := tracked.Get(prefix); !ok && tracked.Len() < MaxTrackedPrefixes {
			tracked.Insert(prefix, at)
		}
	}
	h.setTracked(tracked.Commit())
	h.keys, h.trackedAt, h.restoredAt = adopt(saved.keys), at.Index, at.Index
	s.historyState, s.committed = &h, append(s.committed, notifyFunc(old.keys.WakeAll), notifyFunc(old.tracked.WakeAll))
}

// maxHistoryHeaderSize accommodates the longest list of tracked prefixes.
const maxHistoryHeaderSize = (MaxTrackedPrefixes + 1) * (kv.MaxKey + 256)

// save writes one frame, followed by the health log and the key log:
//
//	| started stamp | clock | tracked at uv | restored at uv | n uv | n × (prefix, stamp) |
func (h *History) save(w io.Writer) error {
	b := wire.AppendVarint(history.AppendStamp(nil, h.started), int64(h.clock))
	b = wire.AppendUvarints(b, h.trackedAt, h.restoredAt, uint64(h.tracked.Len()))
	for prefix, since := range h.tracked.All("", nil) {
		b = history.AppendStamp(wire.AppendString(b, prefix), since)
	}
	if _, err := w.Write(wire.AppendFrame(nil, b)); err != nil {
		return fmt.Errorf("history: save: %w", err)
	}
	if err := h.health.Save(w); err != nil {
		return err
	}
	return h.keys.Save(w)
}

// loadHistory reads a History written by save.
func loadHistory(src io.Reader) (*History, error) {
	b, err := wire.ReadFrame(src, nil, maxHistoryHeaderSize)
	if err != nil {
		return nil, fmt.Errorf("history: load: %w", err)
	}
	r := wire.NewReader(b)
	h := &History{
		started: history.ReadStamp(r), clock: history.Time(r.Varint()), trackedAt: r.Uvarint(), restoredAt: r.Uvarint(),
	}
	tracked := radix.New[history.Stamp]().Txn()
	for range r.Count(4) { // an empty prefix and its stamp take 4 bytes
		tracked.Insert(r.String(kv.MaxKey), history.ReadStamp(r))
	}
	if h.setTracked(tracked.Commit()); !h.Recording() || h.tracked.Len() > MaxTrackedPrefixes {
		r.Fail(wire.ErrValue)
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("history: load: %w", err)
	}
	if h.health, err = history.Load(src); err == nil {
		h.keys, err = history.Load(src)
	}
	return h, err
}
