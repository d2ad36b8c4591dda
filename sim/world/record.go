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

// A recorder records every event of a run along with its cause. A world has a recorder
// only if Options.Record is set. Without one, the world's record methods (recordSend,
// recordReceive, and so on) return immediately.
//
// An event that schedules another event is its cause. Everything that happens on a host
// during one event forms a causal chain: for example, a message is received, the log is
// truncated, entries are appended, and the response is sent.
type recorder struct {
	record            story.Record
	current           int                  // ID of the current event, or 0
	firstWithoutState int                  // all earlier events have their State set
	logs              map[*host]*story.Log // each running server's most recently recorded log
}

func newRecorder(detailed bool) *recorder {
	return &recorder{record: story.Record{Detailed: detailed}, logs: map[*host]*story.Log{}}
}

// withCause wraps do so that the current event is recorded as its cause.
func (r *recorder) withCause(do func()) func() {
	cause := r.current
	return func() {
		r.current = cause
		do()
	}
}

// add adds an event and returns its ID. If e has no cause, the current event becomes
// its cause.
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

// begin adds an event and makes it the cause of the events that follow.
func (r *recorder) begin(w *world, e story.Event) { r.current = r.add(w, e) }

// addChained adds a host event. If the current event is on the same host, the new event
// replaces it as the cause of the events that follow.
func (r *recorder) addChained(w *world, e story.Event) {
	id := r.add(w, e)
	if r.current == 0 || r.record.Event(r.current).Host == e.Host {
		r.current = id
	}
}

// fillState stores the host's current state in its events that have no final state yet.
func (r *recorder) fillState(h *host) {
	state, log := currentState(h), r.runningLog(h)
	for i := r.firstWithoutState; i < len(r.record.Events); i++ {
		if e := &r.record.Events[i]; e.Host == h.num {
			e.State, e.Log = state, log
		}
	}
}

// end finishes the current event.
func (r *recorder) end(w *world) {
	for i := r.firstWithoutState; i < len(r.record.Events); i++ {
		if e := &r.record.Events[i]; e.Host != story.World && e.State == (story.State{}) {
			h := w.hosts[e.Host]
			e.State, e.Log = currentState(h), r.logAfter(h, e.Kind)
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
	if st.Config.IsVoter(h.id) && !st.Config.Joint() && !h.proc.server.Raft().Newcomer() {
		s.Voters = len(st.Config.Voters)
	}
	switch st.Role {
	case raft.Candidate, raft.PreCandidate:
		s.Role = story.Candidate
	case raft.Leader:
		s.Role = story.Leader
	}
	return s
}

// storyKinds maps host event kinds to the kinds used in the record.
var storyKinds = [...]story.Kind{
	scenario.Says: story.Logged, scenario.Starts: story.Start, scenario.Crashes: story.Crash,
	scenario.Stops: story.Stop, scenario.Campaigns: story.Campaign,
	scenario.Votes: story.Vote, scenario.Leads: story.Lead,
	scenario.StepsDown: story.StepDown, scenario.Follows: story.Follow,
	scenario.Truncates: story.Truncate, scenario.Appends: story.Append, scenario.Commits: story.Commit,
	scenario.Applies: story.Apply, scenario.Snapshots: story.Snapshot,
}

// addHostEvent adds a host event to the record.
func (r *recorder) addHostEvent(h *host, ev hostEvent) {
	e := story.Event{Host: h.num, Peer: story.World, Kind: storyKinds[ev.kind], Text: ev.String()}
	switch ev.kind {
	case scenario.Says:
		if r.record.Detailed {
			e.About = describeLine(ev.text)
		}
	case scenario.Campaigns, scenario.Votes, scenario.Leads, scenario.StepsDown, scenario.Follows:
		e.About.Term = ev.n
	case scenario.Truncates:
		e.About.First, e.About.Last = ev.n, ev.n
	case scenario.Appends, scenario.Commits, scenario.Applies:
		e.About.First, e.About.Last = ev.from, ev.n
	case scenario.Snapshots:
		e.About.Last = ev.n
	}
	r.addChained(h.world, e)
}

// recordSend records that a message is sent, and calls describe to describe it. It
// returns the event's ID, which the message's arrival or loss refers to.
func (w *world) recordSend(from, to *host, describe func() (string, story.About)) int {
	if w.record == nil {
		return 0
	}
	text, about := describe()
	return w.record.add(w, story.Event{Host: from.num, Peer: to.num, Kind: story.Send, Text: text, About: about})
}

// recordReceive records that a message has arrived, and makes that the cause of the
// events that follow.
func (w *world) recordReceive(sendEvent int, from, to *host) {
	if w.record == nil || sendEvent == 0 {
		return
	}
	s := w.record.record.Event(sendEvent)
	w.record.begin(w, story.Event{
		Cause: sendEvent, Host: to.num, Peer: from.num, Kind: story.Receive, Text: s.Text, About: s.About,
	})
}

// recordDrop records that a message will not arrive, and why.
func (w *world) recordDrop(sendEvent int, reason string) {
	if w.record == nil || sendEvent == 0 {
		return
	}
	s := w.record.record.Event(sendEvent)
	w.record.add(w, story.Event{
		Cause: sendEvent, Host: s.Host, Peer: s.Peer, Kind: story.Drop, Text: reason, About: s.About,
	})
}

// recordLinkChange records that a link was cut or healed.
func (w *world) recordLinkChange(l *link) {
	if w.record == nil {
		return
	}
	kind, text := story.Heal, "the link to %s is healed"
	if l.cut != nil {
		kind, text = story.Cut, "the link to %s is cut"
	}
	w.record.add(w, story.Event{Host: l.from.num, Peer: l.to.num, Kind: kind, Text: fmt.Sprintf(text, l.to.name)})
}

// recordStall records that a message is delayed because its link is cut.
func (w *world) recordStall(sendEvent int) {
	if w.record == nil || sendEvent == 0 {
		return
	}
	s := w.record.record.Event(sendEvent)
	w.record.add(w, story.Event{
		Cause: sendEvent, Host: s.Host, Peer: s.Peer, Kind: story.Stall, Text: "the link is cut", About: s.About,
	})
}

// recordWipe records that a server's disk was erased or replaced.
func (w *world) recordWipe(h *host) {
	if w.record != nil {
		w.record.add(w, story.Event{Host: h.num, Peer: story.World, Kind: story.Wipe, Text: "loses its disk"})
	}
}

// recordTick records that one of an agent's deadlines has expired.
func (w *world) recordTick(h *host) { w.recordCause(h, story.Tick, "a timer fires") }

// recordSync records that a host's disk has made its writes durable.
func (w *world) recordSync(h *host) { w.recordCause(h, story.Sync, "finishes a disk sync") }

func (w *world) recordCause(h *host, kind story.Kind, text string) {
	if w.record != nil {
		w.record.begin(w, story.Event{Host: h.num, Peer: story.World, Kind: kind, Text: text})
	}
}

// recordStep records a scenario step.
func (w *world) recordStep(text string) {
	if w.record != nil {
		w.record.begin(w, story.Event{Host: story.World, Peer: story.World, Kind: story.Step, Text: text})
	}
}

// recordOpRequest records that a client's request arrives at a server.
func (w *world) recordOpRequest(op *history.Op, target *host) {
	if w.record != nil {
		op.Event = w.record.add(w, story.Event{
			Host: target.num, Peer: story.World, Kind: story.Request,
			Text: op.Request(), About: story.About{Key: op.Key},
		})
		w.record.current = op.Event
	}
}

// recordOpResponse records the response that a client received.
func (w *world) recordOpResponse(op *history.Op, from *host) {
	if w.record == nil {
		return
	}
	w.record.add(w, story.Event{
		Host: from.num, Peer: story.World, Kind: story.Response, Text: op.String(),
		About: story.About{
			Key: op.Key, First: op.Index, Last: op.Index, Asked: op.Event, Failed: op.Outcome != history.Acked,
		},
	})
}

// recordQuery records that a client sends a prepared query to an agent. It returns a
// function that records the response.
func (w *world) recordQuery(target *host, name string) (recordResponse func(check.Answer)) {
	if w.record == nil {
		return func(check.Answer) {}
	}
	text := "query " + name + " via " + target.name
	requestID := w.record.add(w, story.Event{Host: target.num, Peer: story.World, Kind: story.Request, Text: text})
	w.record.current = requestID
	return func(a check.Answer) {
		w.record.add(w, story.Event{
			Host: target.num, Peer: story.World, Kind: story.Response, Text: text + ": " + a.String(),
			About: story.About{Asked: requestID, Failed: a.Err != nil || len(a.Places) == 0},
		})
	}
}

// peerMetadata returns the record metadata for a message between servers.
func peerMetadata(b server.PeerBody) story.About {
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

// ConditionFor returns the word that a "when" step uses for an event kind, or "" if it
// has none.
func ConditionFor(k story.Kind) string {
	switch k {
	case story.Lead, story.Vote, story.Append, story.Commit, story.Crash, story.Stop,
		story.Start, story.StepDown, story.Truncate, story.Snapshot:
		i := slices.Index(storyKinds[:], k)
		return scenario.KindNames[i]
	}
	return ""
}

// Explain runs a scenario that violates an invariant under the given options, and
// explains the failure. It also returns the result of the run, including its record.
func Explain(s *scenario.Scenario, o Options) (*story.Explanation, Result, error) {
	o.Record = true
	r, err := Play(s, o)
	if err != nil {
		return nil, r, err
	}
	return ExplainRun(s, o, r)
}

// ExplainRun explains the failure in r. If r has no record, the scenario is run again.
func ExplainRun(s *scenario.Scenario, o Options, r Result) (*story.Explanation, Result, error) {
	switch {
	case r.Failure == nil:
		return nil, r, fmt.Errorf("sim: %s with seed %d violated no invariant on this run", s.Name, o.Seed)
	case r.Record == nil:
		return Explain(s, o)
	}
	return story.Explain(r.Record, r.Failure.toViolation(r.Record)), r, nil
}

// toViolation converts a failure to a story.Violation, which is the input to story.Explain.
func (f *Failure) toViolation(r *story.Record) story.Violation {
	rule := f.Invariant()
	b := story.Violation{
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
