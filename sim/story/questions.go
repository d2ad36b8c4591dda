package story

import (
	"fmt"
	"slices"
	"strings"
)

// This file poses questions about a run. Each answer follows from the logs, links, and
// running hosts that the player shows at that moment, never from what happens later.
// A question is skipped if its answer depends on anything else.

// A Question asks the reader what is possible at one moment of a run.
type Question struct {
	After    int      `json:"after"` // the number of the View's events that have happened
	Text     string   `json:"text"`
	Choices  []string `json:"choices"`
	Multiple bool     `json:"multiple"` // any number of choices may be right, including none
	Answer   []string `json:"answer"`   // the right choices, in the order of Choices
	Reasons  []string `json:"reasons"`
}

// A quiz finds the questions in a run.
type quiz struct {
	*cluster
	pauses      []intervals
	asked       map[string]bool // the reasons given so far; a question with the same ones teaches nothing new
	suspicions  map[string]int  // by host name: the ID of the first event that suspects it
	hiddenFault bool            // a step has blocked gossip in a way that the player does not show
}

// hiddenFaultVerbs lists the steps that can block gossip without cutting a link.
var hiddenFaultVerbs = []string{"group", "firewall", "binary", "rekey", "move", "replace"}

// observe must be called for every event, whether or not it is shown.
func (q *quiz) observe(e *Event) {
	if e.Kind == Step && len(e.words()) > 0 && slices.Contains(hiddenFaultVerbs, e.words()[0]) {
		q.hiddenFault = true
	}
	if name, ok := strings.CutPrefix(e.About.Label, "suspects "); ok && e.Kind == Logged && q.suspicions[name] == 0 {
		q.suspicions[name] = e.ID
	}
}

// questionsAt returns the questions to ask after an event.
func (q *quiz) questionsAt(e *Event) []Question {
	var list []Question
	switch suspect := strings.TrimPrefix(e.About.Label, "suspects "); {
	case q.suspicions[suspect] == e.ID:
		list = append(list, q.canRefute(e, slices.Index(q.record.Hosts, suspect)))
	case !q.followsBasicRaft(e):
	case e.Kind == Request && strings.HasPrefix(e.Text, "put "):
		list = append(list, q.canCommit(e))
	case e.Kind == Send && e.State.Role == Candidate && len(q.leadersWithMajority()) == 0:
		list = append(list, q.isEntrySafe(), q.whoCanWin())
	}
	return slices.DeleteFunc(list, func(question Question) bool {
		key := strings.Join(question.Reasons, " ")
		skip := key == "" || q.asked[key]
		q.asked[key] = true
		return skip
	})
}

// followsBasicRaft reports whether the grid alone determines who may vote for whom:
// every server is a voter, none is paused, and each one's last entry is visible.
func (q *quiz) followsBasicRaft(e *Event) bool {
	return len(q.servers) > 1 && !slices.ContainsFunc(q.servers, func(h int) bool {
		return q.hosts[h].Voters != len(q.servers) || len(q.hosts[h].log.Runs) == 0 || q.pauses[h].at(e.At).label != ""
	})
}

func (c *cluster) majority() int { return len(c.servers)/2 + 1 }

// neighbors returns the running servers that can exchange messages with h, including h.
func (c *cluster) neighbors(h int) []int {
	return filter(c.servers, func(other int) bool { return c.isUp(other) && c.linked(h, other) })
}

// reachable returns the running hosts that a message from h can reach, directly or
// through others. It includes h.
func (c *cluster) reachable(h int) []int {
	found := []int{h}
	for i := 0; i < len(found); i++ {
		for next := range c.hosts {
			if c.isUp(next) && !c.cut[link{found[i], next}] && !slices.Contains(found, next) {
				found = append(found, next)
			}
		}
	}
	slices.Sort(found)
	return found
}

// supporters returns those of the voters whose logs allow them to vote for a candidate.
func (c *cluster) supporters(candidate int, voters []int) []int {
	return filter(voters, func(v int) bool { return c.hosts[candidate].log.atLeastAsUpToDate(c.hosts[v].log) })
}

// leadersWithMajority returns the leaders that can still commit: a majority is in reach
// and has not moved on to a later term.
func (c *cluster) leadersWithMajority() []int {
	return filter(c.servers, func(h int) bool {
		followers := filter(c.neighbors(h), func(f int) bool { return c.hosts[f].Term <= c.hosts[h].Term })
		return c.hosts[h].Role == Leader && len(followers) >= c.majority()
	})
}

// whoCanWin asks which servers can collect a majority of the votes.
func (c *cluster) whoCanWin() Question {
	q := Question{
		Text:    "Given these logs and links, which servers could win an election now?",
		Choices: c.names(c.servers), Multiple: true, Answer: []string{},
		Reasons: []string{
			fmt.Sprintf("A candidate needs %d of the %d votes, counting its own.", c.majority(), len(c.servers)),
		},
	}
	var reasons []string // each reason is listed once, with the servers it applies to
	subjects := map[string][]int{}
	for _, h := range c.servers {
		neighbors := c.neighbors(h)
		votes := c.supporters(h, neighbors)
		var reason string
		switch {
		case !c.isUp(h):
			reason = "down."
		case len(neighbors) < c.majority():
			reason = fmt.Sprintf("cannot win. Only %s could vote, because the others are down or cut off.",
				c.list(neighbors))
		case len(votes) < c.majority():
			newer := filter(neighbors, func(v int) bool { return !slices.Contains(votes, v) })
			reason = fmt.Sprintf("cannot win. %s would reject a log that ends at %s as less up-to-date.",
				c.list(newer), c.lastEntry(h))
		default:
			reason = fmt.Sprintf("can win. A log that ends at %s is up-to-date enough for the votes of %s.",
				c.lastEntry(h), c.list(votes))
			q.Answer = append(q.Answer, c.record.HostName(h))
		}
		if subjects[reason] = append(subjects[reason], h); len(subjects[reason]) == 1 {
			reasons = append(reasons, reason)
		}
	}
	for _, reason := range reasons {
		q.Reasons = append(q.Reasons, c.list(subjects[reason])+": "+reason)
	}
	return q
}

// isEntrySafe asks whether an entry can still be overwritten, which is the case exactly
// if a server without it can be elected (raft 5.4). It picks the most widely replicated
// entry that ends a term in some log but is not yet on every server.
func (c *cluster) isEntrySafe() Question {
	var entry TermRun
	var holders []int
	for _, h := range c.servers {
		for _, run := range c.hosts[h].log.Runs {
			have := filter(c.servers, func(s int) bool { return c.hosts[s].log.holds(run.Last, run.Term) })
			compacted := slices.ContainsFunc(c.servers, func(s int) bool {
				return c.hosts[s].log.Compacted >= run.Last
			})
			if !compacted && len(holders) < len(have) && len(have) < len(c.servers) {
				entry, holders = run, have
			}
		}
	}
	if len(holders) == 0 {
		return Question{}
	}
	name := fmt.Sprintf("entry %d from term %d", entry.Last, entry.Term)
	q := Question{
		Text: fmt.Sprintf("The logs of %d of the %d servers have %s. If any server may crash or restart and any link may heal, could a future leader overwrite it?",
			len(holders), len(c.servers), name),
		Choices: []string{"Yes", "No"}, Answer: []string{"No"},
	}
	others := filter(c.servers, func(h int) bool { return !slices.Contains(holders, h) })
	for _, h := range others {
		if votes := c.supporters(h, c.servers); len(votes) >= c.majority() {
			q.Answer = []string{"Yes"}
			q.Reasons = []string{fmt.Sprintf(
				"%s lacks %s, but its log ends at %s, which is up-to-date enough for the votes of %s. As leader, it would make the other logs match its own.",
				c.record.HostName(h), name, c.lastEntry(h), c.list(votes))}
			return q
		}
	}
	q.Reasons = []string{
		fmt.Sprintf("Every future leader will have %s. It is missing only from %s, and a majority of the servers would reject a candidate with such a log as less up-to-date.",
			name, c.list(others)),
	}
	return q
}

// canCommit asks whether a write can commit while a server is down or a link is cut.
func (c *cluster) canCommit(ask *Event) Question {
	via := c.record.HostName(ask.Host)
	healthy := !slices.ContainsFunc(c.servers, func(h int) bool { return len(c.neighbors(h)) < len(c.servers) })
	if healthy || !c.isUp(ask.Host) || !slices.Contains(c.servers, ask.Host) {
		return Question{}
	}
	request, _, _ := strings.Cut(ask.Text, " via ")
	q := Question{
		Text: fmt.Sprintf("%s receives “%s”. Can this write commit if no server restarts and no link heals?",
			via, request),
		Choices: []string{"Yes", "No"},
	}
	needs := fmt.Sprintf("An entry commits only once %d of the %d servers store it.", c.majority(), len(c.servers))
	leaders := filter(c.leadersWithMajority(), func(h int) bool { return c.linked(ask.Host, h) })
	switch reach := filter(c.reachable(ask.Host), func(h int) bool { return c.hosts[h].log != nil }); {
	case len(reach) < c.majority():
		q.Answer, q.Reasons = []string{"No"}, []string{
			fmt.Sprintf("%s From %s, the write can reach only %s.", needs, via, c.list(reach)),
		}
	case len(leaders) > 0:
		q.Answer, q.Reasons = []string{"Yes"}, []string{
			fmt.Sprintf("%s The write can reach the leader, %s, which can store it on %s.",
				needs, c.record.HostName(leaders[0]), c.list(c.neighbors(leaders[0]))),
		}
	}
	return q
}

// canRefute asks whether a suspected member can clear itself. It skips servers, because
// a run that disturbs a server is about Raft.
func (q *quiz) canRefute(e *Event, suspect int) Question {
	if suspect < 0 || q.hosts[suspect].log != nil || q.hiddenFault {
		return Question{}
	}
	accuser, name := q.record.HostName(e.Host), q.record.HostName(suspect)
	const yes, ifResumed, no = "Yes", "Only if it resumes in time", "No"
	answer, reason := yes, "is running, and gossip can travel between it and "+accuser+
		". If it hears of the suspicion before the timeout, it responds with a higher incarnation number."
	switch {
	case !q.isUp(suspect):
		answer, reason = no, "is down, and only a member itself can refute a suspicion."
	case !slices.Contains(q.reachable(e.Host), suspect) || !slices.Contains(q.reachable(suspect), e.Host):
		answer, reason = no, "is running, but the partition keeps it from exchanging gossip with "+
			accuser+", even through other members."
	case q.pauses[suspect].at(e.At).label != "":
		answer, reason = ifResumed, "is paused, and only a member itself can refute a suspicion. It must resume before the suspicion times out."
	}
	return Question{
		Text: fmt.Sprintf("%s suspects %s. If no host restarts and no link heals, can %[2]s convince %[1]s that it is alive?",
			accuser, name),
		Choices: []string{yes, ifResumed, no}, Answer: []string{answer}, Reasons: []string{name + " " + reason},
	}
}

// lastEntry describes the last entry in a server's log.
func (c *cluster) lastEntry(h int) string {
	last := c.hosts[h].log.last()
	return fmt.Sprintf("index %d in term %d", last.Last, last.Term)
}

// list formats hosts as "n1, n2 and n3".
func (c *cluster) list(hosts []int) string {
	names := c.names(hosts)
	if n := len(names); n > 1 {
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
	return strings.Join(names, "")
}
