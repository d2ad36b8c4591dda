package raft

import (
	"fmt"
	"slices"
)

// stateTable assigns a number to every state that a single server has reached and to
// every message that has been sent.
type stateTable struct {
	scope         scope
	bug           bug
	states        []serverState
	byFingerprint map[string]int32
	messages      []Message
	byEncoding    map[string]event
}

// serverState is a state of one server.
type serverState struct {
	parent int32           // predecessor through which it was first reached, or -1
	via    event           // event that led to it; the server's number in an initial state
	next   map[event]int32 // the next state after each event that was tried

	enabled      []event // local events that can occur next
	waitsForDisk bool    // if set, it receives no messages
	sent         []event // every message it has ever sent, sorted
	term         Term    // durable term
	counts       eventCounts
	view         view
	violation    error // single-server invariant violated, or nil
}

func newStateTable(s scope, planted bug) *stateTable {
	return &stateTable{scope: s, bug: planted, byFingerprint: map[string]int32{}, byEncoding: map[string]event{}}
}

func (t *stateTable) at(n int32) *serverState { return &t.states[n] }

// initialState returns the state in which the search starts.
func (t *stateTable) initialState() clusterState {
	var s clusterState
	for i := range serverIDs {
		s[i] = t.internState(t.startActor(i), serverState{parent: -1, via: event(i)})
	}
	return s
}

func (t *stateTable) startActor(i int) *actor {
	return newActor(serverIDs[i], t.scope.disks[i], t.scope.slowDisks, t.bug)
}

// successor returns the state that results from event ev in state n.
func (t *stateTable) successor(n int32, ev event) int32 {
	next, ok := t.states[n].next[ev]
	if ok {
		return next
	}
	a := t.replay(n)
	t.handle(a, ev)
	sent := t.states[n].sent
	if ev == pruneMessages {
		sent = t.relevantMessages(sent)
	}
	for _, m := range a.sent {
		sent = insertSorted(sent, t.internMessage(m))
	}
	next = t.internState(a, serverState{parent: n, via: ev, sent: sent})
	t.states[n].next[ev] = next
	return next
}

// replay returns a server in state n by replaying the events that first led to that
// state.
func (t *stateTable) replay(n int32) *actor {
	s := t.states[n]
	if s.parent < 0 {
		return t.startActor(int(s.via))
	}
	a := t.replay(s.parent)
	t.handle(a, s.via)
	return a
}

func (t *stateTable) handle(a *actor, ev event) {
	var m Message
	if ev >= 0 {
		m = t.messages[ev]
	}
	a.handle(ev, m)
}

// internState returns the number of the server's state, assigning a new number if the
// state has not been seen before.
func (t *stateTable) internState(a *actor, s serverState) int32 {
	key := fmt.Sprint(a.id, a.fingerprint(), s.sent)
	if n, ok := t.byFingerprint[key]; ok {
		return n
	}
	n := int32(len(t.states))
	t.byFingerprint[key] = n
	s.next = map[event]int32{}
	s.enabled, s.waitsForDisk = a.enabledEvents(t.scope.lastTerm), a.waitsForDisk()
	s.term, s.counts, s.view, s.violation = a.disk.Hard.Term, a.counts, a.view(), a.violation
	t.states = append(t.states, s)
	return n
}

// internMessage returns the number of m, assigning a new number if necessary.
func (t *stateTable) internMessage(m Message) event {
	key := string(AppendMessage(nil, m))
	ev, ok := t.byEncoding[key]
	if !ok {
		ev = event(len(t.messages))
		t.byEncoding[key] = ev
		t.messages = append(t.messages, m)
	}
	return ev
}

// relevantMessages returns the messages in sent that can still affect a server in the
// scope's last term.
func (t *stateTable) relevantMessages(sent []event) []event {
	return slices.DeleteFunc(slices.Clone(sent), func(ev event) bool {
		m := t.messages[ev]
		_, stale := m.Body.(StaleTerm)
		return stale || m.Term < t.scope.lastTerm
	})
}

// insertSorted returns the sorted set with ev added. It does not modify set.
func insertSorted(set []event, ev event) []event {
	i, found := slices.BinarySearch(set, ev)
	if found {
		return set
	}
	return slices.Insert(slices.Clone(set), i, ev)
}
