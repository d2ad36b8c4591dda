package world

import (
	"fmt"
	"strings"

	"praetor/internal/server"
	"praetor/raft"
	"praetor/sim/internal/former"
	"praetor/sim/scenario"
)

// A hostEvent is an event on a server that a step can wait for.
type hostEvent struct {
	kind scenario.Kind
	n    uint64 // the index or the term, if the kind has one
	from uint64 // the first index, if the event covers several entries
	text string // the trace line, the server voted for or followed, or the entries' term
}

// String describes the event in the terms of the Raft paper.
func (ev hostEvent) String() string {
	switch ev.kind {
	case scenario.Says:
		return ev.text
	case scenario.Starts:
		return "starts: " + ev.text
	case scenario.Crashes:
		return "crashes: power failure"
	case scenario.Stops:
		return "stops: " + ev.text
	case scenario.Campaigns:
		return fmt.Sprintf("becomes a candidate in term %d", ev.n)
	case scenario.Votes:
		return fmt.Sprintf("votes for %s in term %d", ev.text, ev.n)
	case scenario.Leads:
		return fmt.Sprintf("leads term %d", ev.n)
	case scenario.StepsDown:
		return fmt.Sprintf("steps down as leader of term %d", ev.n)
	case scenario.Follows:
		return fmt.Sprintf("follows %s in term %d", ev.text, ev.n)
	case scenario.Truncates:
		return fmt.Sprintf("truncates its log from index %d", ev.n)
	case scenario.Appends:
		return fmt.Sprintf("appends %s of term %s", formatRange(ev.from, ev.n), ev.text)
	case scenario.Snapshots:
		return fmt.Sprintf("has a snapshot at index %d", ev.n)
	}
	return fmt.Sprintf("%s up to %d", scenario.KindNames[ev.kind], ev.n)
}

// formatRange formats a range of indexes as "7" or "5 to 7".
func formatRange(from, to uint64) string {
	if from >= to {
		return fmt.Sprint(to)
	}
	return fmt.Sprintf("%d to %d", from, to)
}

// reportChanges detects what the current event changed in a server and emits a host
// event for each change. It compares the server's status with the previous one, and the
// requested writes with the disk's contents. Most events change neither.
func (p *process) reportChanges(writes []raft.Write) {
	prev, st := p.lastReported, p.server.Status()
	if st == prev && len(writes) == 0 {
		return
	}
	p.lastReported = st
	if !p.host.world.hasListeners() {
		return
	}
	if prev == nil {
		prev = &server.Status{}
	}
	p.reportVotes(writes)
	p.reportRoleChange(prev, st)
	p.reportLogChanges(writes)
	p.reportIndexes(prev, st)
	if r := p.host.world.record; r != nil {
		r.fillState(p.host)
	}
}

// reportVotes emits events for new votes.
func (p *process) reportVotes(writes []raft.Write) {
	old := p.host.world.check.Disk(p).Hard
	for _, w := range writes {
		h := w.Hard
		if h == nil {
			continue
		}
		switch changed := h.Vote != old.Vote || h.Term != old.Term; {
		case changed && h.Vote == p.host.id:
			p.host.emit(hostEvent{kind: scenario.Campaigns, n: uint64(h.Term)})
		case changed && h.Vote != "" && !h.Newcomer():
			p.host.emit(hostEvent{kind: scenario.Votes, n: uint64(h.Term), text: string(h.Vote)})
		}
		old = *h
	}
}

// reportLogChanges emits events for changes to the log.
func (p *process) reportLogChanges(writes []raft.Write) {
	last := p.host.world.check.Disk(p).Last()
	for _, w := range writes {
		if s := w.Snapshot; s != nil {
			last = s.Index
			p.host.emit(hostEvent{kind: scenario.Snapshots, n: uint64(last)})
		}
		n := len(w.Entries)
		if n == 0 {
			continue
		}
		first := w.Entries[0].Index
		if first <= last {
			p.host.emit(hostEvent{kind: scenario.Truncates, from: uint64(first), n: uint64(first)})
		}
		last = w.Entries[n-1].Index
		p.host.emit(hostEvent{
			kind: scenario.Appends, from: uint64(first), n: uint64(last), text: fmt.Sprint(w.Entries[n-1].Term),
		})
	}
}

// reportRoleChange emits events when the server becomes leader, steps down, or follows
// a new leader.
func (p *process) reportRoleChange(prev, st *server.Status) {
	newTerm := st.Term != prev.Term
	if prev.Leading && (!st.Leading || newTerm) {
		p.host.emit(hostEvent{kind: scenario.StepsDown, n: uint64(prev.Term)})
	}
	switch {
	case st.Leading && (!prev.Leading || newTerm):
		p.host.emit(hostEvent{kind: scenario.Leads, n: uint64(st.Term)})
	case !st.Leading && st.Leader != "" && (st.Leader != prev.Leader || newTerm):
		p.host.emit(hostEvent{kind: scenario.Follows, n: uint64(st.Term), text: string(st.Leader)})
	}
}

// reportIndexes emits events when the commit or applied index advances.
func (p *process) reportIndexes(prev, st *server.Status) {
	if st.Commit > prev.Commit {
		p.host.emit(hostEvent{kind: scenario.Commits, from: uint64(prev.Commit) + 1, n: uint64(st.Commit)})
	}
	if st.Applied > prev.Applied {
		p.host.emit(hostEvent{kind: scenario.Applies, from: prev.Applied + 1, n: st.Applied})
	}
}

// hasListeners reports whether a trigger or the recorder needs host events.
func (w *world) hasListeners() bool { return len(w.triggers) > 0 || w.record != nil }

// emit passes a host event to the recorder and the triggers.
func (h *host) emit(ev hostEvent) {
	w := h.world
	if w.record != nil {
		w.record.addHostEvent(h, ev)
	}
	if len(w.triggers) > 0 {
		w.fireTriggers(h, ev)
	}
}

// A trigger is a "when" step that is waiting for its conditions.
type trigger struct {
	scenario.Trigger
	conditionsMet int   // number of conditions met so far
	occurrences   int   // number of times the next condition's event has occurred
	host          *host // the host of the last event that met a condition
	do            func(source *host)
	canceled      bool // it must no longer fire
}

// when runs the "when" step, which adds a trigger.
func (r *runner) when(st scenario.Step) error {
	if len(st.Trap.Conditions) == 0 {
		return r.scheduleStep(st)
	}
	inner := st.Trap.Step
	r.triggers = append(r.triggers, &trigger{Trigger: *st.Trap, do: func(source *host) {
		prevGroup := r.group
		if r.datacenters > 0 {
			r.group = source.group
		}
		r.triggerHost = source
		if err := r.runStep(inner); err != nil {
			r.Fail(ruleStepsValid, nil, "line %d: %q: %v", st.Line, st.Text, err)
		}
		r.triggerHost, r.group = nil, prevGroup
	}})
	return nil
}

// scheduleStep runs the step of a "when TIME" trigger at that time, no matter which
// other step is then in progress. The other step may be "quiet" or "progress", which
// assume that all faults have ended, so their checks are disabled from then on. The
// invariants that must always hold still apply.
func (r *runner) scheduleStep(st scenario.Step) error {
	if st.Trap.Delay < r.now {
		return fmt.Errorf("the run has already reached %v; move the line up", r.now)
	}
	r.at(st.Trap.Delay, func() {
		r.timedStepLine = st.Line
		r.disabledRules = append(r.disabledRules, ruleElects.Name, ruleProgress.Name,
			ruleQuorumAlive.Name, ruleQuorumCatalog.Name)
		if err := r.runStep(st.Trap.Step); err != nil {
			r.Fail(ruleStepsValid, nil, "line %d: %q: %v", st.Line, st.Text, err)
		}
	})
	return nil
}

// pendingTriggers returns the number of triggers that have not fired.
func (w *world) pendingTriggers() (n int) {
	for _, t := range w.triggers {
		if t.conditionsMet < len(t.Conditions) {
			n++
		}
	}
	return n
}

// fireTriggers matches a host event against the next condition of each trigger. When a
// trigger's last condition is met, its step runs after the current event or after the
// trigger's delay.
func (w *world) fireTriggers(h *host, ev hostEvent) {
	for _, t := range w.triggers {
		if t.conditionsMet == len(t.Conditions) || !ev.meets(t.Conditions[t.conditionsMet], h, t.host) {
			continue
		}
		if t.occurrences++; t.occurrences < t.Conditions[t.conditionsMet].Nth {
			continue
		}
		t.conditionsMet, t.occurrences, t.host = t.conditionsMet+1, 0, h
		if t.conditionsMet == len(t.Conditions) {
			w.after(t.Delay, func() {
				if !t.canceled {
					t.do(t.host)
				}
			})
		}
	}
}

// meets reports whether an event on host h meets a condition. prev is the host that met
// the previous condition.
func (ev hostEvent) meets(c scenario.Condition, h, prev *host) bool {
	if c.Kind != ev.kind || ev.n < c.Min {
		return false
	}
	if c.Who != "any" && c.Who != h.name && (c.Who != "it" || h != prev) {
		return false
	}
	return strings.Contains(ev.text, c.Text) ||
		ev.kind == scenario.Says && strings.Contains(former.Line(ev.text), c.Text)
}
