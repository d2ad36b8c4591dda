package raft

import (
	"cmp"
	"fmt"
	"time"
)

// This file is about a single server in the exhaustive search: the events that
// it can get, and how it handles them.

// event is an event of one server. From 0 on it is the delivery of the message
// with that number. Below 0 it is one of these:
type event int32

const (
	writeDone     event = -1 - iota // the server's oldest write becomes durable
	timeout                         // its election timer fires
	heartbeat                       // its heartbeat timer fires
	proposal                        // a client gives it a command
	restart                         // it crashes and starts again
	pruneMessages                   // nothing happens; see explorer.settle
)

// label describes an event below 0.
func (ev event) label() string {
	return [...]string{"its write is durable", "times out", "beats", "is given a command", "crashes and restarts", "settles"}[-1-ev]
}

// actor is a server in the search, with the part of its history that the rules
// need. A crash does not change that part.
type actor struct {
	*member
	bug       bug
	sent      []Message      // after the last event
	history   []appliedEntry // every entry that it ever applied
	ledTerms  []Term         // every term that it ever led
	counts    counts
	violation error // the first rule that this server alone broke, or nil
}

// counts are the numbers of events that a scope limits.
type counts struct{ Heartbeats, Commands, Crashes int }

// appliedEntry is an entry and the server's term when it applied the entry. A leader
// applies an entry as soon as it is committed, so its term is that of the
// commitment.
type appliedEntry struct {
	entry Entry
	term  Term
}

// newActor returns a server that has started with the disk. Its clock moves
// only by one tick for each heartbeat, because the search itself fires the
// timers. Each message has at most one entry, so that a single entry can be
// lost.
func newActor(id NodeID, disk Stored, slow bool, p bug) *actor {
	cfg := Config{DisablePreVote: true, DisableCheckQuorum: true, MaxAppendBytes: 1}
	a := &actor{member: newMember(id, cfg), bug: p}
	a.disk, a.slowDisk = disk, slow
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

// handle gives the server an event and carries out the effects.
func (a *actor) handle(ev event, m Message) {
	a.sent = nil
	entries, termBefore := a.raft.log.entries, a.leaderTerm()
	a.deliver(ev, m)
	a.bug.changeServer(a.raft)
	a.applyEffects()
	for !a.slowDisk && len(a.writes) > 0 {
		a.persist(a.now())
		a.applyEffects()
	}
	switch termAfter := a.leaderTerm(); {
	case termAfter > 0 && termAfter == termBefore:
		a.recordViolation(appendOnly(a.id, entries, a.raft.log.entries))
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
		a.bug.changeDisk(&a.disk)
		a.restart()
	case pruneMessages:
	default:
		a.raft.Receive(a.now(), a.bug.changeMessage(a.raft, m))
	}
}

// enabledEvents returns the events below 0 that can come next. No server campaigns
// for a term after last.
func (a *actor) enabledEvents(lastTerm Term) []event {
	events := []event{restart}
	if len(a.writes) > 0 {
		events = append(events, writeDone)
	}
	switch {
	case a.busy():
	case a.leaderTerm() > 0:
		events = append(events, heartbeat, proposal)
	case a.raft.Term() < lastTerm:
		events = append(events, timeout)
	}
	return events
}

// busy reports whether the server waits for its disk. A leader never does,
// because it writes at the same time as its followers (thesis 10.2.1).
func (a *actor) busy() bool { return len(a.writes) > 0 && a.leaderTerm() == 0 }

// applyEffects carries out the effects as a driver does. The writes wait for persist.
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

// leaderTerm returns the term that the server leads, or 0.
func (a *actor) leaderTerm() Term {
	if a.raft.Role() != Leader {
		return 0
	}
	return a.raft.Term()
}
