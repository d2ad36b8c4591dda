package story

import (
	"slices"
	"strings"
)

// The weights of events in an explanation. What is below faint is told only if
// there is room; what is 0 never.
const (
	weightEssential = 100 // what the rule is about
	weightStrong    = 80  // what changed who leads, or what is there
	weightFault     = 70  // what the scenario did to it
	weightWeak      = 40
	weightFaint     = 10
)

// weight says how much an event matters to the breach. Events that are not in
// its past, which cannot have brought it about, do not matter, but for messages
// that would have been in it, had they arrived.
func (s *explainer) weight(e *Event) int {
	switch {
	case e.ID == s.breach.Event || slices.Contains(s.breach.Asked, e.ID):
		return 2 * weightEssential
	case e.Kind == Drop || e.Kind == Stall:
		return s.lossWeight(e)
	case s.breach.concernsResponse(e):
		return weightEssential
	case !s.past.has[e.ID]:
		return 0
	}
	switch e.Kind {
	case Ask, Answer:
		return s.requestWeight(e)
	case Truncate, Append, Commit, Apply, Snapshot:
		return s.logWeight(e)
	case Stand, Vote, Lead, Yield:
		return s.electionWeight(e)
	case Crash, Stop, Start:
		return s.lifecycleWeight(e)
	case Step:
		return s.stepWeight(e)
	case Say:
		return s.traceLineWeight(e)
	case Receive:
		return s.messageWeight(e)
	}
	return 0
}

// involved reports whether the breach is about the host.
func (s *explainer) involved(host int) bool { return slices.Contains(s.breach.Hosts, host) }

// requestWeight weighs what clients asked and were told.
func (s *explainer) requestWeight(e *Event) int {
	b := &s.breach
	switch {
	case slices.Contains(b.Asked, e.About.Asked):
		return 2 * weightEssential
	case !slices.Contains(b.Keys, e.About.Key):
		return 0
	}
	return weightFaint
}

// concernsResponse reports whether an answer told a client of an index in question. The
// checkers know of it at once, whoever of the servers does.
func (b *Breach) concernsResponse(e *Event) bool {
	return e.Kind == Answer && slices.Contains(b.Keys, e.About.Key) && slices.Contains(b.Indexes, e.About.Last)
}

// logWeight weighs changes of the log by whether they are about an index in question.
func (s *explainer) logWeight(e *Event) int {
	for _, i := range s.breach.Indexes {
		switch {
		case e.Kind == Truncate && i >= e.About.First:
			return weightEssential
		case e.Kind == Snapshot && i <= e.About.Last:
			return weightWeak
		case e.About.First <= i && i <= e.About.Last && s.involved(e.Host):
			return weightEssential
		case e.About.First <= i && i <= e.About.Last:
			return weightStrong - 1
		}
	}
	return 0
}

// electionWeight weighs who stood, voted and led by whether the term is in question.
func (s *explainer) electionWeight(e *Event) int {
	b := &s.breach
	termInvolved := slices.Contains(b.Terms, e.About.Term)
	switch {
	case termInvolved && (e.Kind == Lead || s.involved(e.Host)):
		return weightEssential
	case termInvolved:
		return weightStrong
	case len(b.Terms) > 0 && e.About.Term > slices.Max(b.Terms) || e.Kind == Stand || e.Kind == Vote:
		return 0
	case !s.aboutRaft(), len(b.Terms) > 0: // how it was in other terms is of little use
		return weightFaint
	case e.Kind == Lead:
		return weightStrong
	}
	return weightFault
}

func (s *explainer) aboutRaft() bool {
	return !strings.HasPrefix(s.breach.Section, "swim") && !strings.Contains(s.breach.Section, "reconciliation")
}

// lifecycleWeight weighs crashes and starts. The first start is what one would expect.
func (s *explainer) lifecycleWeight(e *Event) int {
	switch {
	case e.Kind == Start && strings.HasSuffix(e.Text, "the disk is empty") && e.State.Term == 0:
		return 0
	case s.involved(e.Host):
		return weightStrong + 1
	case len(s.breach.Terms) > 0:
		return weightFaint
	}
	return weightFault
}

// passiveVerbs are the steps that prepare, watch or wait, or that show as a client's
// request.
var passiveVerbs = []string{"servers", "server", "clients", "expect", "wait", "quiet", "group", "put", "get", "stop", "when", "mark"}

// words returns those of a step, without its time.
func (e *Event) words() []string {
	words := strings.Fields(e.Text)
	if len(words) > 2 && words[0] == "at" {
		words = words[2:]
	}
	return words
}

// actsOnServers reports whether a step does something to the servers.
func (e *Event) actsOnServers() bool {
	words := e.words()
	return len(words) > 0 && !slices.Contains(passiveVerbs, words[0])
}

// environmentVerbs are the steps that set what lasts, such as the speed of a network.
var environmentVerbs = []string{"network", "link", "clock", "disk", "cpu", "topology"}

// stepWeight weighs what the scenario did.
func (s *explainer) stepWeight(e *Event) int {
	switch {
	case !e.actsOnServers():
		return 0
	case slices.Contains(environmentVerbs, e.words()[0]):
		return weightFaint
	}
	for _, w := range e.words()[1:] {
		for _, name := range strings.Split(w, ",") {
			if h := slices.Index(s.record.Hosts, name); h >= 0 && s.involved(h) {
				return weightFault + 1
			}
		}
	}
	return weightFault - 1
}

// traceLineWeight weighs lines of the trace. What is said of elections and logs is told by
// events of its own.
func (s *explainer) traceLineWeight(e *Event) int {
	if strings.HasPrefix(e.Text, "raft: ") {
		switch {
		case strings.Contains(e.Text, "configuration of 1:"): // the first one
			return 0
		case strings.Contains(e.Text, "configuration"), strings.Contains(e.Text, "majority"):
			return weightWeak
		}
		return 0
	}
	for _, h := range s.breach.Hosts {
		if h != e.Host && s.involved(e.Host) && strings.Contains(e.Text, s.record.HostName(h)+" ") {
			if s.aboutRaft() {
				return 0
			}
			return weightStrong
		}
	}
	return 0
}

// messageWeight weighs a message that arrived by what it brought about: those that
// only carry on from one thing that is told to the next are shown there.
func (s *explainer) messageWeight(e *Event) int {
	if e.About.Topic != "raft" || !slices.Contains(s.breach.Terms, e.About.Term) || len(s.breach.Indexes) > 0 {
		return 0
	}
	if strings.Contains(e.Text, " vote ") && s.involved(e.Host) {
		return weightStrong
	}
	return 0
}

// lossWeight weighs a message that did not arrive. That one who is down hears nothing
// goes without saying.
func (s *explainer) lossWeight(e *Event) int {
	if !s.involved(e.Host) && !s.involved(e.Peer) || !s.past.has[e.Cause] || !s.wasUp(e.Peer, e.ID) {
		return 0
	}
	b, about := &s.breach, e.About
	carries := func(i uint64) bool { return about.First <= i && i <= about.Last }
	switch {
	case about.Topic != "raft" || !s.aboutRaft():
		return 0
	case len(b.Terms) > 0 && !slices.Contains(b.Terms, about.Term):
		return 0
	case len(b.Indexes) > 0 && (about.First == 0 || !slices.ContainsFunc(b.Indexes, carries)):
		return 0
	}
	return weightWeak
}

// wasUp reports whether a host ran when an event happened.
func (s *explainer) wasUp(host, id int) bool {
	for id--; id > 0; id-- {
		if e := s.record.Event(id); e.Host == host && e.Kind != Drop && e.Kind != Stall {
			return e.State.Up
		}
	}
	return false
}
