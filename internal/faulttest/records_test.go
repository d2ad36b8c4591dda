package faulttest

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"
)

// This file judges the observers' records. Its functions are pure, and all times count from
// the start of the run.

// forever is the time of something that has not happened.
const forever time.Duration = math.MaxInt64

// A span is a period of time.
type span struct{ from, to time.Duration }

func (s span) String() string { return fmt.Sprintf("%.3fs to %.3fs", s.from.Seconds(), s.to.Seconds()) }

// spans is a list of periods, ordered by their start.
type spans []span

// with appends s, or merges it into the last period if they overlap.
func (list spans) with(s span) spans {
	if last := len(list) - 1; last >= 0 && s.from <= list[last].to {
		list[last].to = max(list[last].to, s.to)
		return list
	}
	return append(list, s)
}

func mergeSpans(lists ...spans) spans {
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	return all
}

func (list spans) overlap(s span) bool {
	return slices.ContainsFunc(list, func(other span) bool { return other.from <= s.to && s.from <= other.to })
}

// longestGap returns the length of the longest part of s that no period covers.
func (list spans) longestGap(s span) (longest time.Duration) {
	for _, other := range list {
		longest = max(longest, min(other.from, s.to)-s.from)
		s.from = max(s.from, other.to)
	}
	return max(longest, s.to-s.from)
}

// absent is the version of a subject that does not exist.
const absent = 0

// A write is an attempt to give a subject a version. It ends when it is acknowledged. A write
// that fails lasts forever, because it may still take effect at any time.
type write struct {
	version int
	span
}

// A ledger holds the writes to a subject, which were sent one after another. The first is the
// initial state.
type ledger struct {
	writes  []write
	rewinds spans // when the datacenter may have returned to any earlier state
}

// replacedAt returns the time after which the version was certainly no longer current,
// considering only its writes up to asOf. It returns false if there was no such write.
func (l ledger) replacedAt(version int, asOf time.Duration) (at time.Duration, written bool) {
	for i, w := range l.writes {
		if w.version != version || w.from > asOf {
			continue
		}
		for _, rewind := range l.rewinds {
			if rewind.from <= asOf && w.from <= rewind.to {
				w.to = max(w.to, rewind.to)
			}
		}
		replaced := forever
		for _, next := range l.writes[i+1:] {
			if next.from >= w.to && next.version != version {
				replaced = min(replaced, next.to)
			}
		}
		at, written = max(at, replaced), true
	}
	return at, written
}

// A sighting is the outcome of one read of a subject. Its span is that of the request.
type sighting struct {
	span
	text    string // the request and the response
	failed  bool   // there was no result, so version and index are unset
	version int
	index   uint64 // 0 for DNS

	linearizable bool
	age          time.Duration // the highest age that the response admits; forever for DNS

	previous *sighting     // for a blocking query, the result whose index it sent
	wait     time.Duration // for a blocking query
	cached   bool
}

// A reader holds the conditions under which a read was made.
type reader struct {
	troubled spans // the agent may have been unable to see changes
	delayed  spans // messages from the leader may have been delayed by seconds
	resets   spans // indexes may have started over
}

// Time limits for the observers. They are far above the network's latency, and below the usual
// time between two writes to a subject.
const (
	lagLimit = 2 * time.Second // for a change to reach an agent that is not troubled
	ageError = time.Second     // a server measures age from the arrival of the leader's messages
)

// judgeSighting returns the invariant that a read violates, or nil.
func judgeSighting(s *sighting, l ledger, r reader) *violation {
	if r.resets.overlap(s.span) {
		return nil
	}
	if v := judgeResult(s, l, r); v != nil {
		return v
	}
	if s.previous == nil || r.resets.overlap(span{s.previous.from, s.to}) {
		return nil
	}
	return judgeWait(s, l, r)
}

func violated(i invariant, s *sighting, format string, args ...any) *violation {
	return &violation{i, fmt.Sprintf("%s (%v; version %d, index %d): ", s.text, s.span, s.version, s.index) +
		fmt.Sprintf(format, args...)}
}

// judgeResult checks that the result was written, and is as recent as it must be.
func judgeResult(s *sighting, l ledger, r reader) *violation {
	if s.failed {
		return nil
	}
	replaced, written := l.replacedAt(s.version, s.to)
	lag := s.from - replaced
	switch {
	case !written:
		return violated(linearizable, s, "nobody had written this version")
	case lag <= 0:
		return nil
	case s.linearizable:
		return violated(linearizable, s, "this version was replaced %v before the request", lag)
	case lag > lagLimit && !r.troubled.overlap(span{s.from - lagLimit, s.to}):
		return violated(boundedLag, s, "this version was replaced %v before the request", lag)
	case lag-ageError > s.age && !r.delayed.overlap(span{replaced, s.to}):
		return violated(boundedStale, s, "this version was replaced %v before the request, "+
			"but the response admits an age of at most %v", lag, s.age)
	}
	return nil
}

// judgeWait checks that a blocking query returned when it should have.
func judgeWait(s *sighting, l ledger, r reader) *violation {
	held := s.previous
	replaced, _ := l.replacedAt(held.version, s.to)
	if replaced < s.to {
		if late := r.troubled.longestGap(span{max(replaced, s.from), s.to}); late > lagLimit {
			return violated(wakesPromptly, s, "it waited for %v, although version %d at index %d was replaced at %v",
				late, held.version, held.index, replaced)
		}
	}
	timedOut := s.to-s.from >= s.wait
	switch {
	case s.failed:
	case s.index < held.index && (s.linearizable || !timedOut): // a lagging server must respond in the end
		return violated(monotonic, s, "the client had already seen index %d", held.index)
	case s.index == held.index && !timedOut && !s.cached && !r.troubled.overlap(s.span):
		return violated(documented, s, "it returned before its wait had expired, without a change")
	}
	return nil
}

// judgeIndexes checks the results of one view, from all agents, against each other: an index
// identifies a version, and a later version has a higher index.
func judgeIndexes(sightings []*sighting, l ledger) *violation {
	era := func(s *sighting) int {
		return len(slices.DeleteFunc(slices.Clone(l.rewinds), func(rewind span) bool { return rewind.to > s.from }))
	}
	sightings = slices.DeleteFunc(slices.Clone(sightings), func(s *sighting) bool {
		return s.index == 0 || l.rewinds.overlap(s.span)
	})
	slices.SortStableFunc(sightings, func(a, b *sighting) int {
		return cmp.Or(cmp.Compare(era(a), era(b)), cmp.Compare(a.index, b.index))
	})
	for i, s := range sightings {
		if i == 0 || era(sightings[i-1]) != era(s) || sightings[i-1].version == s.version {
			continue
		}
		before := sightings[i-1]
		replaced, _ := l.replacedAt(s.version, s.to)
		outOfOrder := s.version != absent && s.version < before.version && replaced < forever
		if before.index == s.index || outOfOrder {
			return violated(monotonic, s, "%s (%v) had version %d at index %d",
				before.text, before.span, before.version, before.index)
		}
	}
	return nil
}

// A phase is a period during which a check's target is always up, or always down. It lasts
// longer than statusLimit.
type phase struct {
	span
	up bool
}

// A statusSighting is a check's status in the catalog at some moment of a linearizable read, or
// "" if the check was missing.
type statusSighting struct {
	span
	status string
}

// A checkOwner holds the conditions of the agent that runs a check.
type checkOwner struct {
	troubled   spans // it may have been unable to update the catalog
	unreliable spans // one of its earlier statuses may have reappeared
	rewinds    spans // the catalog may have returned to an earlier state
}

// statusLimit is the longest that a target's change takes to reach the catalog. It also limits
// how long a write to the catalog is in flight.
const statusLimit = 10 * time.Second

// judgeStatuses describes the first status that contradicts a phase, or returns "".
func judgeStatuses(sightings []statusSighting, p phase, owner checkOwner) string {
	want, opposite := "critical", "passing"
	if p.up {
		want, opposite = opposite, want
	}
	// Once the catalog has noticed this phase, it must not contradict it. However, the right
	// status may also be left over from an earlier phase, if the agent was troubled.
	noticed := false
	for _, s := range sightings {
		past := span{p.from - statusLimit, s.to}
		if s.from < p.from || s.to >= p.to || owner.rewinds.overlap(past) {
			continue
		}
		overdue := s.from-p.from > statusLimit && !owner.troubled.overlap(span{s.from - statusLimit, s.to})
		// A restart makes a check critical, so only passing is a relapse in the midst of trouble.
		excused := owner.unreliable.overlap(past) || p.up && owner.troubled.overlap(past)
		switch {
		case s.status == want:
			noticed = noticed || !owner.troubled.overlap(past) || s.from-p.from > 2*statusLimit
		case overdue:
			return fmt.Sprintf("was %q from %v; want %s from %v", s.status, s.span, want, p.span)
		case s.status == opposite && noticed && !excused:
			return fmt.Sprintf("returned to %s from %v; want it to stay %s from %v", s.status, s.span, want, p.span)
		}
	}
	return ""
}
