package world

import (
	"fmt"
	"slices"

	"praetor/internal/server"
	"praetor/raft"
	"praetor/sim/check"
	"praetor/sim/history"
	"praetor/sim/scenario"
	"praetor/sim/story"
)

// recorder records every event of a run with its cause. A world has a recorder
// only if Options.Record is set. Without one, the methods of world below
// (sends, receives, drops and so on) return at once.
//
// When an event puts another one on the queue, it is the cause of that one. What
// happens to a host during one event forms a chain, each link the cause of the
// next: a message is received, the log is truncated, entries are appended, the
// answer is sent.
type recorder struct {
	record            story.Record
	current           int // the current event, or 0
	firstWithoutState int // the events before this one have their state
}

// withCause returns do with the current event as its cause.
func (r *recorder) withCause(do func()) func() {
	cause := r.current
	return func() {
		r.current = cause
		do()
	}
}

// add adds an event and returns its number. Its cause is the current event,
// unless it names another one.
func (r *recorder) add(w *world, e story.Event) int {
	for n := len(r.record.Hosts); n < len(w.hosts); n++ {
		r.record.Hosts = append(r.record.Hosts, w.hosts[n].name)
		r.record.Datacenters = append(r.record.Datacenters, w.hosts[n].Datacenter())
	}
	if e.Cause == 0 {
		e.Cause = r.current
	}
	e.ID, e.At = len(r.record.Events)+1, w.now
	r.record.Events = append(r.record.Events, e)
	return e.ID
}

// begin adds an event that is the cause of those that follow.
func (r *recorder) begin(w *world, e story.Event) { r.current = r.add(w, e) }

// chain adds an event of a host. If the current event is of the same host, the
// new one takes its place as the cause of what follows.
func (r *recorder) chain(w *world, e story.Event) {
	id := r.add(w, e)
	if r.current == 0 || r.record.Event(r.current).Host == e.Host {
		r.current = id
	}
}

// fillState stores the host's present state in its events since the last call.
func (r *recorder) fillState(h *host) {
	state := currentState(h)
	for i := r.firstWithoutState; i < len(r.record.Events); i++ {
		if e := &r.record.Events[i]; e.Host == h.num {
			e.State = state
		}
	}
}

// end ends the current event.
func (r *recorder) end(w *world) {
	for i := r.firstWithoutState; i < len(r.record.Events); i++ {
		if e := &r.record.Events[i]; e.Host != story.World && e.State == (story.State{}) {
			e.State = currentState(w.hosts[e.Host])
		}
	}
	r.current, r.firstWithoutState = 0, len(r.record.Events)
}

func currentState(h *host) story.State {
	switch {
	case h.proc == nil:
		return story.State{}
	case h.proc.server == nil:
		return story.State{Up: true}
	}
	st := h.proc.server.Status()
	s := story.State{Up: true, Term: uint64(st.Term), Commit: uint64(st.Commit), Last: uint64(st.Last)}
	switch st.Role {
	case raft.Candidate, raft.PreCandidate:
		s.Role = story.Candidate
	case raft.Leader:
		s.Role = story.Leader
	}
	return s
}

// storyKinds maps the kinds of host events to those of the record.
var storyKinds = [...]story.Kind{
	scenario.Says: story.Say, scenario.Starts: story.Start, scenario.Crashes: story.Crash, scenario.Stops: story.Stop, scenario.Stands: story.Stand,
	scenario.Votes: story.Vote, scenario.Leads: story.Lead, scenario.Yields: story.Yield, scenario.Follows: story.Follow,
	scenario.Truncates: story.Truncate, scenario.Appends: story.Append, scenario.Commits: story.Commit,
	scenario.Applies: story.Apply, scenario.Snapshots: story.Snapshot,
}

// addHostEvent adds an event of a host.
func (r *recorder) addHostEvent(h *host, m hostEvent) {
	e := story.Event{Host: h.num, Peer: story.World, Kind: storyKinds[m.kind], Text: m.String()}
	switch m.kind {
	case scenario.Says:
		if r.record.Detailed {
			e.About = lineAbout(m.text)
		}
	case scenario.Stands, scenario.Votes, scenario.Leads, scenario.Yields, scenario.Follows:
		e.About.Term = m.n
	case scenario.Truncates:
		e.About.First, e.About.Last = m.n, m.n
	case scenario.Appends, scenario.Commits, scenario.Applies:
		e.About.First, e.About.Last = m.from, m.n
	case scenario.Snapshots:
		e.About.Last = m.n
	}
	r.chain(h.world, e)
}

// recordSend records that a message is sent. It returns the number of the event, to
// which the message's arrival or loss refers. what describes the message.
func (w *world) recordSend(from, to *host, describe func() (string, story.About)) int {
	if w.record == nil {
		return 0
	}
	text, about := describe()
	return w.record.add(w, story.Event{Host: from.num, Peer: to.num, Kind: story.Send, Text: text, About: about})
}

// recordReceive records that a message has arrived. That is the cause of what follows.
func (w *world) recordReceive(sendEvent int, from, to *host) {
	if w.record == nil || sendEvent == 0 {
		return
	}
	s := w.record.record.Event(sendEvent)
	w.record.begin(w, story.Event{Cause: sendEvent, Host: to.num, Peer: from.num, Kind: story.Receive, Text: s.Text, About: s.About})
}

// recordDrop records that a message will not arrive, and why.
func (w *world) recordDrop(sendEvent int, reason string) {
	if w.record == nil || sendEvent == 0 {
		return
	}
	s := w.record.record.Event(sendEvent)
	w.record.add(w, story.Event{Cause: sendEvent, Host: s.Host, Peer: s.Peer, Kind: story.Drop, Text: reason, About: s.About})
}

// recordLinkChange records that a link was cut or healed.
func (w *world) recordLinkChange(l *link) {
	if w.record == nil {
		return
	}
	kind, text := story.Heal, "the link to %s is whole"
	if l.cut != nil {
		kind, text = story.Cut, "the link to %s is cut"
	}
	w.record.add(w, story.Event{Host: l.from.num, Peer: l.to.num, Kind: kind, Text: fmt.Sprintf(text, l.to.name)})
}

// recordStall records that a message waits because its link is cut.
func (w *world) recordStall(sendEvent int) {
	if w.record == nil || sendEvent == 0 {
		return
	}
	s := w.record.record.Event(sendEvent)
	w.record.add(w, story.Event{Cause: sendEvent, Host: s.Host, Peer: s.Peer, Kind: story.Stall, Text: "the link is cut", About: s.About})
}

// recordTick records that an agent's deadline is due.
func (w *world) recordTick(h *host) { w.recordCause(h, story.Tick, "a deadline is due") }

// recordSync records that a host's disk has made its writes durable.
func (w *world) recordSync(h *host) { w.recordCause(h, story.Sync, "has synced its writes") }

func (w *world) recordCause(h *host, kind story.Kind, text string) {
	if w.record != nil {
		w.record.begin(w, story.Event{Host: h.num, Peer: story.World, Kind: kind, Text: text})
	}
}

// recordStep records a step of the scenario.
func (w *world) recordStep(text string) {
	if w.record != nil {
		w.record.begin(w, story.Event{Host: story.World, Peer: story.World, Kind: story.Step, Text: text})
	}
}

// recordOpRequest records that a client's request arrives at a server.
func (w *world) recordOpRequest(op *history.Op, target *host) {
	if w.record != nil {
		op.Event = w.record.add(w, story.Event{Host: target.num, Peer: story.World, Kind: story.Ask, Text: op.Request(), About: story.About{Key: op.Key}})
		w.record.current = op.Event
	}
}

// recordOpResponse records the answer that a client received.
func (w *world) recordOpResponse(op *history.Op, from *host) {
	if w.record == nil {
		return
	}
	w.record.add(w, story.Event{
		Host: from.num, Peer: story.World, Kind: story.Answer, Text: op.String(),
		About: story.About{Key: op.Key, First: op.Index, Last: op.Index, Asked: op.Event, Failed: op.Outcome != history.Acked},
	})
}

// recordQuery records that a client asks an agent for a prepared query. It returns the
// function that records the answer.
func (w *world) recordQuery(target *host, name string) (recordResponse func(check.Answer)) {
	if w.record == nil {
		return func(check.Answer) {}
	}
	text := "query " + name + " via " + target.name
	requestID := w.record.add(w, story.Event{Host: target.num, Peer: story.World, Kind: story.Ask, Text: text})
	w.record.current = requestID
	return func(a check.Answer) {
		w.record.add(w, story.Event{
			Host: target.num, Peer: story.World, Kind: story.Answer, Text: text + ": " + a.String(),
			About: story.About{Asked: requestID, Failed: a.Err != nil || len(a.Places) == 0},
		})
	}
}

// peerAbout says what a message between servers is about.
func peerAbout(b server.PeerBody) story.About {
	if b.Raft == nil {
		return story.About{Topic: "forward"}
	}
	a := story.About{Topic: "raft", Term: uint64(b.Raft.Term)}
	switch m := b.Raft.Body.(type) {
	case raft.Heartbeat, raft.HeartbeatAck:
		a.Topic = "heartbeat"
	case raft.AppendRequest:
		if n := len(m.Entries); n > 0 {
			a.First, a.Last = uint64(m.Entries[0].Index), uint64(m.Entries[n-1].Index)
		}
	case raft.AppendAccept:
		a.Last = uint64(m.Match)
	case raft.SnapshotPart:
		a.Last = uint64(m.Meta.Index)
	}
	return a
}

// ConditionFor returns the word of a "when" for an event, or "".
func ConditionFor(k story.Kind) string {
	switch k {
	case story.Lead, story.Vote, story.Append, story.Commit, story.Crash, story.Stop, story.Start, story.Yield, story.Truncate, story.Snapshot:
		i := slices.Index(storyKinds[:], k)
		return scenario.KindNames[i]
	}
	return ""
}

// Explain plays a scenario that breaks a rule with these options, and explains
// the failure. It also returns the result of that run, with its record.
func Explain(s *scenario.Scenario, o Options) (*story.Explanation, Result, error) {
	o.Record = true
	r, err := Play(s, o)
	if err != nil {
		return nil, r, err
	}
	return ExplainRun(s, o, r)
}

// ExplainRun explains the failure of a run. If the run was not recorded, it is
// played again.
func ExplainRun(s *scenario.Scenario, o Options, r Result) (*story.Explanation, Result, error) {
	switch {
	case r.Failure == nil:
		return nil, r, fmt.Errorf("sim: %s with seed %d broke no rule this time", s.Name, o.Seed)
	case r.Record == nil:
		return Explain(s, o)
	}
	return story.Explain(r.Record, r.Failure.toBreach(r.Record)), r, nil
}

// toBreach converts a failure to the form that package story explains.
func (f *Failure) toBreach(r *story.Record) story.Breach {
	rule := f.Law()
	b := story.Breach{
		Rule: f.Rule, Section: rule.Section, Says: rule.Says, Detail: f.Detail,
		Where: "sim/" + f.Where(), Replay: f.Replay, At: f.At, Event: f.event,
	}
	for _, name := range f.Hosts {
		if h := slices.Index(r.Hosts, name); h >= 0 {
			b.Hosts = append(b.Hosts, h)
		}
	}
	for _, t := range f.subject.terms {
		b.Terms = append(b.Terms, uint64(t))
	}
	for _, i := range f.subject.indexes {
		b.Indexes = append(b.Indexes, uint64(i))
	}
	for _, op := range f.subject.ops {
		b.Keys, b.Asked = append(b.Keys, op.Key), append(b.Asked, op.Event)
		for _, i := range []uint64{op.Index, op.At, op.Newest()} {
			if i > 0 && !slices.Contains(b.Indexes, i) {
				b.Indexes = append(b.Indexes, i)
			}
		}
	}
	return b
}
