package raft

import (
	"cmp"
	"fmt"
	"time"
)

// This file models a single server in the exhaustive search: the events it can receive
// and how it handles them.

// event is an input to one server. A non-negative value delivers the message with that
// number. A negative value is one of the local events below.
type event int32

const (
	writeDone     event = -1 - iota // the server's oldest write becomes durable
	timeout                         // its election timer fires
	heartbeat                       // its heartbeat timer fires
	proposal                        // a client submits a command
	restart                         // it crashes and restarts
	pruneMessages                   // no effect on the server; see explorer.normalize
)

// label describes a local event.
func (ev event) label() string {
	return [...]string{
		"completes a write", "times out", "sends heartbeats", "receives a command", "crashes and restarts", "prunes old messages",
	}[-1-ev]
}

// actor is a server in the search, together with the history that the invariants need.
// The history survives crashes.
type actor struct {
	*member
	bug       bug
	sent      []Message      // messages sent in response to the last event
	history   []appliedEntry // every entry it has ever applied
	ledTerms  []Term         // every term in which it was leader
	counts    eventCounts
	violation error // first single-server invariant violated, or nil
}

// eventCounts holds the number of events of each kind that a scope limits.
type eventCounts struct{ Heartbeats, Commands, Crashes int }

// appliedEntry is an entry and the term in which the server applied it. A leader
// applies an entry as soon as it commits, so on a leader this is the term in which the
// entry was committed.
type appliedEntry struct {
	entry Entry
	term  Term
}

// newActor returns a server started from disk. Because the search fires timers
// directly, the clock advances only by one tick per heartbeat. Each message carries at
// most one entry, so that entries can be lost individually.
func newActor(id NodeID, disk Stored, slowDisk bool, planted bug) *actor {
	cfg := Config{DisablePreVote: true, DisableCheckQuorum: true, MaxAppendBytes: 1}
	a := &actor{member: newMember(id, cfg), bug: planted}
	a.disk, a.slowDisk = disk, slowDisk
	a.snapshotData = encodeState([]Entry{{Index: disk.Snapshot.Index, Term: disk.Snapshot.Term}})
	a.restart()
	return a
}

func (a *actor) now() time.Duration { return time.Duration(a.counts.Heartbeats) }

func (a *actor) restart() {
	if err := a.start(a.now(), 1); err != nil {
		panic(err) // a server must be able to read what it wrote
	}
}

// handle delivers an event to the server and applies the resulting effects.
func (a *actor) handle(ev event, m Message) {
	a.sent = nil
	entries, termBefore := a.raft.log.entries, a.leaderTerm()
	a.deliver(ev, m)
	a.bug.corruptServer(a.raft)
	a.applyEffects()
	for !a.slowDisk && len(a.writes) > 0 {
		a.persist(a.now())
		a.applyEffects()
	}
	switch termAfter := a.leaderTerm(); {
	case termAfter > 0 && termAfter == termBefore:
		a.recordViolation(leaderAppendOnly(a.id, entries, a.raft.log.entries))
	case termAfter > 0:
		a.ledTerms = append(a.ledTerms, termAfter)
	}
	a.recordViolation(a.raft.Check())
}

func (a *actor) deliver(ev event, m Message) {
	switch ev {
	case writeDone:
		a.persist(a.now())
	case timeout:
		a.raft.election.deadline = a.now()
		a.raft.Tick(a.now())
	case heartbeat:
		a.counts.Heartbeats++
		a.raft.lead.nextHeartbeat = a.now()
		a.raft.Tick(a.now())
	case proposal:
		a.counts.Commands++
		if _, _, err := a.raft.Propose(a.now(), [][]byte{fmt.Appendf(nil, "%s.%d", a.id, a.counts.Commands)}); err != nil {
			panic(err)
		}
	case restart:
		a.counts.Crashes++
		a.crash()
		a.bug.corruptDisk(&a.disk)
		a.restart()
	case pruneMessages:
	default:
		a.raft.Receive(a.now(), a.bug.corruptMessage(a.raft, m))
	}
}

// enabledEvents returns the local events that can occur next. No server campaigns for a
// term after lastTerm.
func (a *actor) enabledEvents(lastTerm Term) []event {
	events := []event{restart}
	if len(a.writes) > 0 {
		events = append(events, writeDone)
	}
	switch {
	case a.waitsForDisk():
	case a.leaderTerm() > 0:
		events = append(events, heartbeat, proposal)
	case a.raft.Term() < lastTerm:
		events = append(events, timeout)
	}
	return events
}

// waitsForDisk reports whether the server is waiting for its disk. A leader never
// waits, because it writes in parallel with its followers (thesis 10.2.1).
func (a *actor) waitsForDisk() bool { return len(a.writes) > 0 && a.leaderTerm() == 0 }

// applyEffects processes effects like a driver. Writes stay queued until persist is
// called.
func (a *actor) applyEffects() {
	for a.raft.HasEffects() {
		e := a.drain(a.now())
		a.sent = append(a.sent, e.Messages...)
		for _, c := range e.Committed {
			i := int(c.Index - a.disk.Snapshot.Index - 1)
			if i < len(a.history) {
				a.recordViolation(checkSameEntry(a.id, a.history[i].entry, a.id, c))
				continue
			}
			a.history = append(a.history, appliedEntry{entry: c, term: a.raft.Term()})
		}
		if e.Write != nil && a.bug.persistsEarly {
			a.raft.Persisted(a.now(), e.Write.ID)
		}
	}
}

func (a *actor) recordViolation(err error) { a.violation = cmp.Or(a.violation, err) }

// leaderTerm returns the current term if the server is leader, or 0.
func (a *actor) leaderTerm() Term {
	if a.raft.Role() != Leader {
		return 0
	}
	return a.raft.Term()
}
