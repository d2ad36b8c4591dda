package raft

import (
	"fmt"
	"slices"
	"strings"
)

// This file searches every state that three servers can reach, whatever the
// network, the disks, the timers and crashes do. Only the number of some events
// is limited. It is model checking, but it checks the code itself and not a
// model of it.
//
// Two facts make that cheap. First, the network is the set of all messages that
// were ever sent. A lost message is one that is never delivered, a repeated one
// is delivered again, and no message has to be removed. Second, what a server
// does depends only on its own state and the event. So each pair of state and
// event is computed once, and a state of the cluster is just three numbers:
//
//	states of one server                     states of the cluster
//
//	#0 n1 follower in term 1                 (0, 1, 2)
//	#3 n1 times out in #0: campaigns         (3, 1, 2)
//	#4 n2 is asked in #1: votes for n1       (3, 4, 2)
//	#5 n1 gets the vote in #3: leads         (5, 4, 2)
//	#6 n3 is asked in #2: votes for n1       (3, 1, 6) (3, 4, 6) (5, 4, 6)
//
// The search does not keep the servers themselves. It keeps only the event that
// first led to each state. To try another event in a state, it replays the
// events up to there.

// serverIDs are the servers of a search, in the order of their numbers in a state.
var serverIDs = [3]NodeID{"n1", "n2", "n3"}

// scope says where a search begins, and its limits.
type scope struct {
	name      string
	disks     [3]Stored
	lastTerm  Term   // no server campaigns for a later term
	slowDisks bool   // writes take time: a crash may come before they are durable
	limit     counts // of all three servers together
}

// state is a state of the cluster: the numbers of its servers' states.
type state [3]int32

// visit is a state of the cluster and the event that first led to it.
type visit struct {
	state  state
	parent int32 // the visit before
	server int8
	via    event
}

// explorer searches breadth first, so it finds a shortest path to a failure.
type explorer struct {
	scope   scope
	servers *stateTable
	visits  []visit
	seen    map[state]struct{}
	depth   int   // the number of events up to the furthest state
	failure error // the rule that the last visit broke, or nil
}

// explore searches until a state breaks a rule, there are no more states, or it
// has found as many as limit.
func explore(s scope, p bug, limit int) *explorer {
	x := &explorer{scope: s, servers: newStateTable(s, p), seen: map[state]struct{}{}}
	x.visit(x.servers.initialState(), -1, 0, 0)
	for done, levelEnd := 0, 1; done < len(x.visits) && len(x.visits) < limit && x.failure == nil; done++ {
		if done == levelEnd {
			x.depth, levelEnd = x.depth+1, len(x.visits)
		}
		x.expand(int32(done))
	}
	return x
}

// expand visits every state that is one event away from a visited one.
func (x *explorer) expand(from int32) {
	s := x.visits[from].state
	for i, n := range s {
		for _, ev := range x.servers.at(n).enabled {
			if x.withinLimits(s, ev) {
				x.step(from, i, ev)
			}
		}
		if x.servers.at(n).busy {
			continue
		}
		for j := range s {
			for _, ev := range x.servers.at(s[j]).sent {
				if x.servers.messages[ev].To == serverIDs[i] {
					x.step(from, i, ev)
				}
			}
		}
	}
}

// withinLimits reports whether the limits of the search allow the event.
func (x *explorer) withinLimits(s state, ev event) bool {
	var n counts
	for _, i := range s {
		c := x.servers.at(i).counts
		n.Heartbeats, n.Commands, n.Crashes = n.Heartbeats+c.Heartbeats, n.Commands+c.Commands, n.Crashes+c.Crashes
	}
	switch l := x.scope.limit; ev {
	case heartbeat:
		return n.Heartbeats < l.Heartbeats
	case proposal:
		return n.Commands < l.Commands
	case restart:
		return n.Crashes < l.Crashes
	}
	return true
}

// step gives server i an event in a visited state.
func (x *explorer) step(from int32, i int, ev event) {
	s := x.visits[from].state
	next := x.servers.successor(s[i], ev)
	if next == s[i] || x.failure != nil {
		return
	}
	s[i] = next
	x.visit(x.normalize(s), from, i, ev)
}

// normalize removes the messages that can no longer have an effect. Once the last
// term is durable on all servers, they ignore messages of earlier terms.
func (x *explorer) normalize(s state) state {
	for _, n := range s {
		if x.servers.at(n).term < x.scope.lastTerm {
			return s
		}
	}
	for i, n := range s {
		s[i] = x.servers.successor(n, pruneMessages)
	}
	return s
}

// visit records a state, unless it was visited before, and checks the rules.
func (x *explorer) visit(s state, from int32, server int, via event) {
	if _, ok := x.seen[s]; ok {
		return
	}
	x.seen[s] = struct{}{}
	x.visits = append(x.visits, visit{s, from, int8(server), via})
	changed := x.servers.at(s[server])
	x.failure = changed.violation
	for i, n := range s {
		if i != server && x.failure == nil {
			x.failure = checkInvariants(&changed.view, &x.servers.at(n).view)
		}
	}
}

// path lists the events that led to the last visited state.
func (x *explorer) path() string {
	var lines []string
	for v := x.visits[len(x.visits)-1]; v.parent >= 0; v = x.visits[v.parent] {
		if v.via >= 0 {
			lines = append(lines, x.servers.messages[v.via].String())
		} else {
			lines = append(lines, fmt.Sprintf("%s %s", serverIDs[v.server], v.via.label()))
		}
	}
	slices.Reverse(lines)
	return strings.Join(lines, "\n")
}
