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
func (m hostEvent) String() string {
	switch m.kind {
	case scenario.Says:
		return m.text
	case scenario.Starts:
		return "starts: " + m.text
	case scenario.Crashes:
		return "crashes: power failure"
	case scenario.Stops:
		return "stops: " + m.text
	case scenario.Stands:
		return fmt.Sprintf("becomes a candidate in term %d", m.n)
	case scenario.Votes:
		return fmt.Sprintf("votes for %s in term %d", m.text, m.n)
	case scenario.Leads:
		return fmt.Sprintf("leads term %d", m.n)
	case scenario.Yields:
		return fmt.Sprintf("steps down as leader of term %d", m.n)
	case scenario.Follows:
		return fmt.Sprintf("follows %s in term %d", m.text, m.n)
	case scenario.Truncates:
		return fmt.Sprintf("truncates its log from index %d", m.n)
	case scenario.Appends:
		return fmt.Sprintf("appends %s of term %s", span(m.from, m.n), m.text)
	case scenario.Snapshots:
		return fmt.Sprintf("has a snapshot at index %d", m.n)
	}
	return fmt.Sprintf("%s up to %d", scenario.KindNames[m.kind], m.n)
}

// span returns "7" or "5 to 7".
func span(from, to uint64) string {
	if from >= to {
		return fmt.Sprint(to)
	}
	return fmt.Sprintf("%d to %d", from, to)
}

// reportChanges detects what the current event changed in a server and emits a host
// event for each change. It compares the server's status with the previous one, and the
// requested writes with the disk's contents. Most events change neither.
func (p *process) reportChanges(writes []raft.Write) {
	prev, st := p.reported, p.server.Status()
	if st == prev && len(writes) == 0 {
		return
	}
	p.reported = st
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
			p.host.emit(hostEvent{kind: scenario.Stands, n: uint64(h.Term)})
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
		p.host.emit(hostEvent{kind: scenario.Appends, from: uint64(first), n: uint64(last), text: fmt.Sprint(w.Entries[n-1].Term)})
	}
}

// reportRoleChange emits events when the server becomes leader, steps down, or follows
// a new leader.
func (p *process) reportRoleChange(prev, st *server.Status) {
	newTerm := st.Term != prev.Term
	if prev.Leading && (!st.Leading || newTerm) {
		p.host.emit(hostEvent{kind: scenario.Yields, n: uint64(prev.Term)})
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
func (h *host) emit(m hostEvent) {
	w := h.world
	if w.record != nil {
		w.record.addHostEvent(h, m)
	}
	if len(w.triggers) > 0 {
		w.fireTriggers(h, m)
	}
}

// A trigger is a "when" step that is waiting for its conditions.
type trigger struct {
	scenario.Trap
	met         int   // number of conditions met so far
	occurrences int   // number of times the next condition's event has occurred
	host        *host // the host of the last event that met a condition
	do          func(source *host)
	canceled    bool // it must no longer fire
}

// when adds a trigger.
func (p *runner) when(st scenario.Step) error {
	if len(st.Trap.Conditions) == 0 {
		return p.schedule(st)
	}
	inner := st.Trap.Step
	p.triggers = append(p.triggers, &trigger{Trap: *st.Trap, do: func(source *host) {
		prevGroup := p.group
		if p.datacenters > 0 {
			p.group = source.group
		}
		p.triggerHost = source
		if err := p.runStep(inner); err != nil {
			p.Fail(ruleStepsValid, nil, "line %d: %q: %v", st.Line, st.Text, err)
		}
		p.triggerHost, p.group = nil, prevGroup
	}})
	return nil
}

// schedule runs the step of a "when TIME" at that time, no matter which step is then in
// progress. That step may be "quiet" or "progress", which assume that all faults have
// ended, so their checks are disabled from then on. The invariants that must always
// hold still apply.
func (p *runner) schedule(st scenario.Step) error {
	if st.Trap.Delay < p.now {
		return fmt.Errorf("the run has already reached %v; move the line up", p.now)
	}
	p.at(st.Trap.Delay, func() {
		p.timedStepLine = st.Line
		p.disabledRules = append(p.disabledRules, ruleElects.Name, ruleProgress.Name, ruleQuorumAlive.Name, ruleQuorumCatalog.Name)
		if err := p.runStep(st.Trap.Step); err != nil {
			p.Fail(ruleStepsValid, nil, "line %d: %q: %v", st.Line, st.Text, err)
		}
	})
	return nil
}

// pendingTriggers returns the number of triggers that have not fired.
func (w *world) pendingTriggers() (n int) {
	for _, t := range w.triggers {
		if t.met < len(t.Conditions) {
			n++
		}
	}
	return n
}

// fireTriggers matches a host event against the next condition of each trigger. When a
// trigger's last condition is met, its step runs after the current event or after the
// trigger's delay.
func (w *world) fireTriggers(h *host, m hostEvent) {
	for _, t := range w.triggers {
		if t.met == len(t.Conditions) || !m.meets(t.Conditions[t.met], h, t.host) {
			continue
		}
		if t.occurrences++; t.occurrences < t.Conditions[t.met].Nth {
			continue
		}
		t.met, t.occurrences, t.host = t.met+1, 0, h
		if t.met == len(t.Conditions) {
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
func (m hostEvent) meets(c scenario.Condition, h, prev *host) bool {
	if c.Kind != m.kind || m.n < c.Min {
		return false
	}
	if c.Who != "any" && c.Who != h.name && (c.Who != "it" || h != prev) {
		return false
	}
	return strings.Contains(m.text, c.Text) || m.kind == scenario.Says && strings.Contains(former.Line(m.text), c.Text)
}
