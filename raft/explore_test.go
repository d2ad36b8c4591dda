package raft

import (
	"fmt"
	"slices"
	"strings"
)

// This file searches every state that three servers can reach under any behavior of the
// network, disks, timers and crashes, limiting only the number of certain events. It is
// model checking applied to the real code instead of a model.
//
// Two observations make the search cheap. First, the network is modeled as the set of
// all messages ever sent: a lost message is never delivered, a duplicate is delivered
// again, and no message has to be removed. Second, a server's behavior depends only on
// its own state and the event. Each (state, event) pair is therefore computed once, and
// a cluster state is just three numbers:
//
//	states of one server                     states of the cluster
//
//	#0 n1 follower in term 1                 (0, 1, 2)
//	#3 n1 times out in #0: campaigns         (3, 1, 2)
//	#4 n2 gets the request in #1: votes      (3, 4, 2)
//	#5 n1 gets the vote in #3: leads         (5, 4, 2)
//	#6 n3 gets the request in #2: votes      (3, 1, 6) (3, 4, 6) (5, 4, 6)
//
// The search does not store the servers themselves, only the event that first led to
// each state. To try another event in a state, it replays the events leading to that
// state.

// serverIDs lists the servers in the order in which they appear in a clusterState.
var serverIDs = [3]NodeID{"n1", "n2", "n3"}

// scope defines the initial state and the limits of a search.
type scope struct {
	name      string
	disks     [3]Stored
	lastTerm  Term        // no server campaigns for a later term
	slowDisks bool        // writes take time, so a crash can lose them
	limit     eventCounts // totals across all three servers
}

// clusterState holds the state number of each server.
type clusterState [3]int32

// visit is a cluster state and the event that first led to it.
type visit struct {
	state  clusterState
	parent int32 // index of the previous visit
	server int8
	via    event
}

// explorer performs a breadth-first search, so it finds a shortest path to any failure.
type explorer struct {
	scope   scope
	servers *stateTable
	visits  []visit
	seen    map[clusterState]struct{}
	depth   int   // number of events leading to the deepest state
	failure error // invariant violated by the last visit, or nil
}

// explore searches until a state violates an invariant, no states remain, or limit
// states have been found.
func explore(s scope, planted bug, limit int) *explorer {
	x := &explorer{scope: s, servers: newStateTable(s, planted), seen: map[clusterState]struct{}{}}
	x.visit(x.servers.initialState(), -1, 0, 0)
	for done, levelEnd := 0, 1; done < len(x.visits) && len(x.visits) < limit && x.failure == nil; done++ {
		if done == levelEnd {
			x.depth, levelEnd = x.depth+1, len(x.visits)
		}
		x.expand(int32(done))
	}
	return x
}

// expand visits every state that is one event away from the given visit.
func (x *explorer) expand(from int32) {
	s := x.visits[from].state
	for i, n := range s {
		for _, ev := range x.servers.at(n).enabled {
			if x.withinLimits(s, ev) {
				x.step(from, i, ev)
			}
		}
		if x.servers.at(n).waitsForDisk {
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

// withinLimits reports whether the scope's limits allow the event.
func (x *explorer) withinLimits(s clusterState, ev event) bool {
	var n eventCounts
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

// step delivers an event to server i in a visited state.
func (x *explorer) step(from int32, i int, ev event) {
	s := x.visits[from].state
	next := x.servers.successor(s[i], ev)
	if next == s[i] || x.failure != nil {
		return
	}
	s[i] = next
	x.visit(x.normalize(s), from, i, ev)
}

// normalize removes messages that can no longer have an effect. Once the last term is
// durable on all servers, they ignore messages from earlier terms.
func (x *explorer) normalize(s clusterState) clusterState {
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

// visit records a state and checks the invariants, unless the state was already
// visited.
func (x *explorer) visit(s clusterState, from int32, server int, via event) {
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
