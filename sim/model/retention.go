package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"praetor/internal/history"
	"praetor/internal/state"
)

// A record is a health event or a version of a key.
type record struct {
	Index    uint64
	Time     time.Time // zero for the version that a key had when its history began
	Accessor string

	Event state.HealthEvent // without the fields above

	Key, Value string
	Flags      uint64
	Deleted    bool
}

func (r record) String() string {
	if e := r.Event; r.Key == "" {
		return fmt.Sprintf("{%d: %s, %s, %q to %q, output %q, by %q}",
			r.Index, e.Type, r.subject(), e.From, e.To, e.Output, r.Accessor)
	}
	return fmt.Sprintf("{%d: %s=%.20q, flags %d, deleted %v, by %q}",
		r.Index, r.Key, r.Value, r.Flags, r.Deleted, r.Accessor)
}

// subject returns the name that a truncation uses for the record's stream.
func (r record) subject() string {
	switch e := r.Event; {
	case r.Key != "":
		return r.Key
	case e.CheckID != "":
		return "check " + e.CheckID + " on " + e.Node
	case e.ServiceID != "":
		return "instance " + e.ServiceID + " on " + e.Node
	}
	return "node " + r.Event.Node
}

// group returns the name that a truncation uses for the group of a health event.
func (r record) group() string {
	if r.Event.ServiceID == "" {
		return "nodes"
	}
	return "service " + foldCase(r.Event.ServiceName)
}

// streams holds the records of each key, node, instance or check, oldest first.
type streams map[string][]record

func (s streams) add(r record) {
	name := r.Key
	if e := r.Event; name == "" {
		name = foldCase(e.ServiceName+"/"+e.Node) + "/" + e.ServiceID + "/" + e.CheckID
	}
	s[name] = append(s[name], r)
}

// minSize returns a lower bound on the bytes that a stream counts toward the limits.
func minSize(records []record) int {
	data := 0
	for _, r := range records {
		e := r.Event
		data += len(r.Accessor) + len(r.Value) + len(e.Node) + len(e.ServiceID) + len(e.ServiceName) + len(e.CheckID) +
			len(e.CheckName) + len(e.From) + len(e.To) + len(e.Output)
	}
	return history.Size("", len(records), data)
}

// maxSize returns an upper bound, which allows for the stream's name and the encoding.
func maxSize(records []record) int {
	r := records[0]
	return minSize(records) + len(r.subject()) + len(r.group()) + len(r.Event.ServiceID) + 12*len(records)
}

// A realLog is the health history or the key history of a real state.
type realLog struct {
	records   []record // oldest first
	truncated []state.Truncation
	limits    history.Limits
	bytes     int
}

func readHealth(v *state.View) realLog {
	h, _ := v.HealthHistory(state.HistoryQuery{}, nil)
	l := realLog{make([]record, 0, len(h.Events)), h.Truncated, v.History.Limits().Health, first(v.History.Bytes())}
	for _, e := range slices.Backward(h.Events) {
		r := record{Index: e.Index, Time: e.Time, Accessor: e.AccessorID, Event: e}
		r.Event.Index, r.Event.Time, r.Event.AccessorID = 0, time.Time{}, ""
		l.records = append(l.records, r)
	}
	return l
}

func readKeys(v *state.View) realLog {
	h, _ := v.KeyHistory("", true, state.HistoryQuery{}, nil)
	_, size := v.History.Bytes()
	l := realLog{make([]record, 0, len(h.Versions)), h.Truncated, v.History.Limits().Keys, size}
	for _, k := range slices.Backward(h.Versions) {
		l.records = append(l.records, record{
			Index: k.Index, Time: k.Time, Accessor: k.AccessorID, Key: k.Key,
			Value: string(k.Value), Flags: k.Flags, Deleted: k.Deleted,
		})
	}
	return l
}

func (l realLog) byStream() streams {
	s := streams{}
	for _, r := range l.records {
		s.add(r)
	}
	return s
}

// reportsLoss reports whether a truncation covers r.
func (l realLog) reportsLoss(r record) bool {
	return slices.ContainsFunc(l.truncated, func(t state.Truncation) bool {
		if t.Index < r.Index {
			return false
		}
		coversHealth := r.Key == "" && (strings.EqualFold(t.Subject, r.subject()) || t.Subject == r.group())
		return strings.HasPrefix(r.Key, t.Subject) || coversHealth
	})
}

// compare checks the history of v against the model, and then drops from the model what
// v has evicted. Unless strict is set, it accepts any loss of health events that is
// reported.
func (h *historyModel) compare(v *state.View, strict bool) *Problem {
	if got := trackedPrefixes(v); v.History.Recording() != h.recording || !maps.Equal(got, h.tracked) {
		return newProblem(WrongHistory, "recording = %v with the prefixes %v, want %v with %v",
			v.History.Recording(), got, h.recording, h.tracked)
	}
	health, keys := readHealth(v), readKeys(v)
	p := cmp.Or(h.compareLog(&h.health, health, strict), h.compareLog(&h.keys, keys, true))
	for _, r := range slices.Concat(health.records[max(len(health.records)-1, 0):],
		keys.records[max(len(keys.records)-1, 0):]) {
		if r.Index > h.compared && r.Time.After(h.clock) {
			h.clock = r.Time
		}
	}
	h.compared, h.unchanged = v.ClientIndex(), true
	return p
}

func (h *historyModel) compareLog(model *streams, l realLog, strict bool) *Problem {
	want, got := *model, l.byStream()
	*model = got
	total := 0
	for _, name := range sortedKeys(got) {
		g, w := got[name], want[name]
		if len(g) > len(w) || !slices.EqualFunc(g, w[len(w)-len(g):], h.matches) {
			return newProblem(WrongHistory, "the history of %s ends with %v, want %v",
				g[0].subject(), g[max(len(g)-3, 0):], w[max(len(w)-3, 0):])
		}
		if total += minSize(g); len(g) > l.limits.Records || len(g) > 1 && minSize(g) > l.limits.StreamBytes {
			return newProblem(WrongHistory, "%s has %d records of at least %d bytes, but the limits are %+v",
				g[0].subject(), len(g), minSize(g), l.limits)
		}
	}
	if total > l.bytes || l.bytes > l.limits.TotalBytes {
		return newProblem(WrongHistory, "the history counts %d bytes and holds at least %d, but the limit is %d",
			l.bytes, total, l.limits.TotalBytes)
	}
	e := eviction{before: want, after: got, limits: l.limits, now: h.latest}
	for _, name := range sortedKeys(want) {
		lost := len(want[name]) - len(got[name])
		if lost == 0 {
			continue
		}
		rest := want[name][lost-1:] // the newest lost record and those that remain
		if !l.reportsLoss(rest[0]) {
			return newProblem(WrongHistory, "the record %v is missing, and no truncation covers it", rest[0])
		}
		if reason := e.whyUnjustified(rest); strict && reason != "" {
			return newProblem(WrongHistory, "the record %v was evicted, although %s", rest[0], reason)
		}
	}
	return h.checkTimes(l)
}

// matches compares a real record with the model's. A new record has the time of its
// command, or that of an earlier command whose leader's clock was ahead.
func (h *historyModel) matches(got, want record) bool {
	timeOK := got.Time.Equal(want.Time)
	if want.Index > h.compared && !want.Time.IsZero() {
		timeOK = timeOK || h.steppedBack || got.Time.After(want.Time) && !got.Time.After(h.latest)
	}
	got.Time, want.Time = time.Time{}, time.Time{}
	return timeOK && got == want
}

// checkTimes checks that no new record is older than the one before it.
func (h *historyModel) checkTimes(l realLog) *Problem {
	previous := h.clock
	for _, r := range l.records {
		if r.Index <= h.compared || r.Time.IsZero() || h.steppedBack {
			continue
		}
		if r.Time.Before(previous) {
			return newProblem(WrongHistory, "the record %v is %v older than an earlier one", r, previous.Sub(r.Time))
		}
		previous = r.Time
	}
	return nil
}

// An eviction describes a log before and after it enforced its limits.
type eviction struct {
	before, after streams
	limits        history.Limits
	now           time.Time
	groupsBefore  map[string]int // upper bounds, computed on demand
}

// whyUnjustified returns the reason that a stream should have kept records[0], or "" if
// a limit explains the loss.
func (e *eviction) whyUnjustified(records []record) string {
	r, agesFrom := records[0], records[0].Time
	if r.Key != "" && len(records) > 1 {
		agesFrom = records[1].Time // a version ages once it is replaced
	}
	if len(records) > e.limits.Records || len(records) > 1 && maxSize(records) > e.limits.StreamBytes ||
		e.now.Sub(agesFrom) > e.limits.Age {
		return ""
	}
	if e.groupsBefore == nil {
		e.groupsBefore = groupSizes(e.before, maxSize)
	}
	switch {
	case e.groupsBefore[""] <= e.limits.LowWater():
		return "no limit was exceeded"
	case r.Key != "":
		return "" // keys share the eviction code with health, where the groups are simpler
	}
	// The largest group loses records first, and within it the largest stream. The last
	// two records of every stream go last.
	groupsAfter := groupSizes(e.after, minSize)
	for _, other := range selectRows(e.after, nil) {
		switch g := other[0].group(); {
		case groupsAfter[g] > e.groupsBefore[r.group()]:
			return fmt.Sprintf("the history of %s is larger than that of %s", g, r.group())
		case g == r.group() && len(other) > 2 && (len(records) <= 2 || minSize(other) > maxSize(records)):
			return fmt.Sprintf("%s still has %d records", other[0].subject(), len(other))
		}
	}
	return ""
}

// groupSizes returns the size of each group, and under "" the total.
func groupSizes(s streams, size func([]record) int) map[string]int {
	sizes := map[string]int{}
	for _, records := range selectRows(s, nil) {
		n := size(records)
		sizes[records[0].group()] += n
		sizes[""] += n
	}
	return sizes
}

// compareHistories returns a Problem if two real states have different histories.
func compareHistories(got, want *state.View) *Problem {
	for _, read := range []func(*state.View) realLog{readHealth, readKeys} {
		g, w := read(got), read(want)
		if !slices.Equal(g.records, w.records) || !slices.Equal(g.truncated, w.truncated) ||
			g.limits != w.limits || g.bytes != w.bytes {
			return newProblem(WrongHistory,
				"the history has %d records in %d bytes and the truncations %s, but a replay of the log gives %d in %d and %s",
				len(g.records), g.bytes, summarize(g.truncated), len(w.records), w.bytes, summarize(w.truncated))
		}
	}
	if g, w := trackedPrefixes(got), trackedPrefixes(want); !maps.Equal(g, w) {
		return newProblem(WrongHistory, "the tracked prefixes are %v, but a replay of the log gives %v", g, w)
	}
	return nil
}
