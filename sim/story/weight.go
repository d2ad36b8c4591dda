package story

import (
	"slices"
	"strings"
)

// Weights of events in an explanation. Events at or below weightFiller are shown only
// if there is room, and events with weight 0 are never shown.
const (
	weightEssential = 100 // directly concerns the violation
	weightHigh      = 80  // changed the leader or the stored data
	weightFault     = 70  // a fault that the scenario injected
	weightLow       = 40
	weightFiller    = 10
)

// weight returns how relevant an event is to the violation. Events outside its causal
// past cannot have caused it and get weight 0, except for lost messages that would have
// been in the causal past had they arrived.
func (ex *explainer) weight(e *Event) int {
	switch {
	case e.ID == ex.violation.Event || slices.Contains(ex.violation.Asked, e.ID):
		return 2 * weightEssential
	case e.Kind == Drop || e.Kind == Stall:
		return ex.lossWeight(e)
	case ex.violation.concernsResponse(e):
		return weightEssential
	case !ex.past.has[e.ID]:
		return 0
	}
	switch e.Kind {
	case Request, Response:
		return ex.requestWeight(e)
	case Truncate, Append, Commit, Apply, Snapshot:
		return ex.logWeight(e)
	case Campaign, Vote, Lead, StepDown:
		return ex.electionWeight(e)
	case Crash, Stop, Start:
		return ex.lifecycleWeight(e)
	case Step:
		return ex.stepWeight(e)
	case Logged:
		return ex.traceLineWeight(e)
	case Receive:
		return ex.messageWeight(e)
	}
	return 0
}

// involved reports whether the violation concerns the host.
func (ex *explainer) involved(host int) bool { return slices.Contains(ex.violation.Hosts, host) }

// requestWeight returns the weight of a client request or response.
func (ex *explainer) requestWeight(e *Event) int {
	b := &ex.violation
	switch {
	case slices.Contains(b.Asked, e.About.Asked):
		return 2 * weightEssential
	case !slices.Contains(b.Keys, e.About.Key):
		return 0
	}
	return weightFiller
}

// concernsResponse reports whether e is a client response for a key and index involved
// in the violation. The invariant checkers see every response immediately, so a
// response can matter even if it is not in the causal past of any server involved.
func (b *Violation) concernsResponse(e *Event) bool {
	return e.Kind == Response && slices.Contains(b.Keys, e.About.Key) && slices.Contains(b.Indexes, e.About.Last)
}

// logWeight returns the weight of a log change, based on whether it affects an index
// involved in the violation.
func (ex *explainer) logWeight(e *Event) int {
	for _, i := range ex.violation.Indexes {
		switch {
		case e.Kind == Truncate && i >= e.About.First:
			return weightEssential
		case e.Kind == Snapshot && i <= e.About.Last:
			return weightLow
		case e.About.First <= i && i <= e.About.Last && ex.involved(e.Host):
			return weightEssential
		case e.About.First <= i && i <= e.About.Last:
			return weightHigh - 1
		}
	}
	return 0
}

// electionWeight returns the weight of an election event, based on whether its term is
// involved in the violation.
func (ex *explainer) electionWeight(e *Event) int {
	b := &ex.violation
	termInvolved := slices.Contains(b.Terms, e.About.Term)
	switch {
	case termInvolved && (e.Kind == Lead || ex.involved(e.Host)):
		return weightEssential
	case termInvolved:
		return weightHigh
	case len(b.Terms) > 0 && e.About.Term > slices.Max(b.Terms) || e.Kind == Campaign || e.Kind == Vote:
		return 0
	case !ex.aboutRaft(), len(b.Terms) > 0: // other terms are rarely relevant
		return weightFiller
	case e.Kind == Lead:
		return weightHigh
	}
	return weightFault
}

// aboutRaft reports whether the violated invariant concerns Raft, as opposed to gossip
// or the reconciliation of members with the catalog.
func (ex *explainer) aboutRaft() bool {
	return !strings.HasPrefix(ex.violation.Section, "swim") && !strings.Contains(ex.violation.Section, "reconciliation")
}

// lifecycleWeight returns the weight of a crash, stop, or start. A host's first start
// is unremarkable.
func (ex *explainer) lifecycleWeight(e *Event) int {
	switch {
	case e.Kind == Start && strings.HasSuffix(e.Text, "the disk is empty") && e.State.Term == 0:
		return 0
	case ex.involved(e.Host):
		return weightHigh + 1
	case len(ex.violation.Terms) > 0:
		return weightFiller
	}
	return weightFault
}

// passiveVerbs lists the steps that only set up, observe, or wait, or that already
// appear as client requests.
var passiveVerbs = []string{
	"servers", "server", "clients", "expect", "wait", "quiet", "group", "put", "get", "stop", "when", "mark",
}

// words returns the words of a step, without its "at TIME" prefix.
func (e *Event) words() []string {
	words := strings.Fields(e.Text)
	if len(words) > 2 && words[0] == "at" {
		words = words[2:]
	}
	return words
}

// actsOnServers reports whether a step affects the servers.
func (e *Event) actsOnServers() bool {
	words := e.words()
	return len(words) > 0 && !slices.Contains(passiveVerbs, words[0])
}

// environmentVerbs lists the steps that set lasting conditions, such as network speed.
var environmentVerbs = []string{"network", "link", "clock", "disk", "cpu", "topology"}

// stepWeight returns the weight of a scenario step.
func (ex *explainer) stepWeight(e *Event) int {
	switch {
	case !e.actsOnServers():
		return 0
	case slices.Contains(environmentVerbs, e.words()[0]):
		return weightFiller
	}
	for _, w := range e.words()[1:] {
		for _, name := range strings.Split(w, ",") {
			if h := slices.Index(ex.record.Hosts, name); h >= 0 && ex.involved(h) {
				return weightFault + 1
			}
		}
	}
	return weightFault - 1
}

// traceLineWeight returns the weight of a trace line. Lines about elections and logs
// are omitted, because those have their own events.
func (ex *explainer) traceLineWeight(e *Event) int {
	if strings.HasPrefix(e.Text, "raft: ") {
		switch {
		case strings.Contains(e.Text, "configuration at index 1:"): // the initial configuration
			return 0
		case strings.Contains(e.Text, "configuration"), strings.Contains(e.Text, "majority"):
			return weightLow
		}
		return 0
	}
	for _, h := range ex.violation.Hosts {
		if h != e.Host && ex.involved(e.Host) && strings.Contains(e.Text, ex.record.HostName(h)+" ") {
			if ex.aboutRaft() {
				return 0
			}
			return weightHigh
		}
	}
	return 0
}

// messageWeight returns the weight of a delivered message. Only vote responses count,
// and only if the violation involves no log index. Other messages appear on the lines
// of the events that they caused.
func (ex *explainer) messageWeight(e *Event) int {
	if e.About.Topic != "raft" || !slices.Contains(ex.violation.Terms, e.About.Term) || len(ex.violation.Indexes) > 0 {
		return 0
	}
	if strings.Contains(e.Text, " vote ") && ex.involved(e.Host) {
		return weightHigh
	}
	return 0
}

// lossWeight returns the weight of an undelivered message. Messages to a host that is
// down are omitted, because their loss is obvious.
func (ex *explainer) lossWeight(e *Event) int {
	if !ex.involved(e.Host) && !ex.involved(e.Peer) || !ex.past.has[e.Cause] || !ex.wasUp(e.Peer, e.ID) {
		return 0
	}
	b, about := &ex.violation, e.About
	carries := func(i uint64) bool { return about.First <= i && i <= about.Last }
	switch {
	case about.Topic != "raft" || !ex.aboutRaft():
		return 0
	case len(b.Terms) > 0 && !slices.Contains(b.Terms, about.Term):
		return 0
	case len(b.Indexes) > 0 && (about.First == 0 || !slices.ContainsFunc(b.Indexes, carries)):
		return 0
	}
	return weightLow
}

// wasUp reports whether a host was running when event id occurred.
func (ex *explainer) wasUp(host, id int) bool {
	for id--; id > 0; id-- {
		if e := ex.record.Event(id); e.Host == host && e.Kind != Drop && e.Kind != Stall {
			return e.State.Up
		}
	}
	return false
}
