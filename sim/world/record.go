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
	record    story.Record
	current   int // the current event, or 0
	unsettled int // the events before this one have their state
}

// put returns do with the current event as its cause.
func (r *recorder) put(do func()) func() {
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

// settle stores the host's present state in its events since the last call.
func (r *recorder) settle(h *host) {
	state := stateNow(h)
	for i := r.unsettled; i < len(r.record.Events); i++ {
		if e := &r.record.Events[i]; e.Host == h.num {
			e.State = state
		}
	}
}

// end ends the current event.
func (r *recorder) end(w *world) {
	for i := r.unsettled; i < len(r.record.Events); i++ {
		if e := &r.record.Events[i]; e.Host != story.World && e.State == (story.State{}) {
			e.State = stateNow(w.hosts[e.Host])
		}
	}
	r.current, r.unsettled = 0, len(r.record.Events)
}

func stateNow(h *host) story.State {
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

// kindOf maps the kinds of host events to those of the record.
var kindOf = [...]story.Kind{
	scenario.Says: story.Say, scenario.Starts: story.Start, scenario.Crashes: story.Crash, scenario.Stops: story.Stop, scenario.Stands: story.Stand,
	scenario.Votes: story.Vote, scenario.Leads: story.Lead, scenario.Yields: story.Yield, scenario.Follows: story.Follow,
	scenario.Truncates: story.Truncate, scenario.Appends: story.Append, scenario.Commits: story.Commit,
	scenario.Applies: story.Apply, scenario.Snapshots: story.Snapshot,
}

// hostEvent adds an event of a host.
func (r *recorder) hostEvent(h *host, m hostEvent) {
	e := story.Event{Host: h.num, Peer: story.World, Kind: kindOf[m.kind], Text: m.String()}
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

// sends records that a message is sent. It returns the number of the event, to
// which the message's arrival or loss refers. what describes the message.
func (w *world) sends(from, to *host, what func() (string, story.About)) int {
	if w.record == nil {
		return 0
	}
	text, about := what()
	return w.record.add(w, story.Event{Host: from.num, Peer: to.num, Kind: story.Send, Text: text, About: about})
}

// receives records that a message has arrived. That is the cause of what follows.
func (w *world) receives(sent int, from, to *host) {
	if w.record == nil || sent == 0 {
		return
	}
	s := w.record.record.Event(sent)
	w.record.begin(w, story.Event{Cause: sent, Host: to.num, Peer: from.num, Kind: story.Receive, Text: s.Text, About: s.About})
}

// drops records that a message will not arrive, and why.
func (w *world) drops(sent int, why string) {
	if w.record == nil || sent == 0 {
		return
	}
	s := w.record.record.Event(sent)
	w.record.add(w, story.Event{Cause: sent, Host: s.Host, Peer: s.Peer, Kind: story.Drop, Text: why, About: s.About})
}

// links records that a link was cut or healed.
func (w *world) links(l *link) {
	if w.record == nil {
		return
	}
	kind, text := story.Heal, "the link to %s is whole"
	if l.cut != nil {
		kind, text = story.Cut, "the link to %s is cut"
	}
	w.record.add(w, story.Event{Host: l.from.num, Peer: l.to.num, Kind: kind, Text: fmt.Sprintf(text, l.to.name)})
}

// stalls records that a message waits because its link is cut.
func (w *world) stalls(sent int) {
	if w.record == nil || sent == 0 {
		return
	}
	s := w.record.record.Event(sent)
	w.record.add(w, story.Event{Cause: sent, Host: s.Host, Peer: s.Peer, Kind: story.Stall, Text: "the link is cut", About: s.About})
}

// ticks records that an agent's deadline is due.
func (w *world) ticks(h *host) { w.begins(h, story.Tick, "a deadline is due") }

// syncs records that a host's disk has made its writes durable.
func (w *world) syncs(h *host) { w.begins(h, story.Sync, "has synced its writes") }

func (w *world) begins(h *host, kind story.Kind, text string) {
	if w.record != nil {
		w.record.begin(w, story.Event{Host: h.num, Peer: story.World, Kind: kind, Text: text})
	}
}

// steps records a step of the scenario.
func (w *world) steps(text string) {
	if w.record != nil {
		w.record.begin(w, story.Event{Host: story.World, Peer: story.World, Kind: story.Step, Text: text})
	}
}

// asks records that a client's request arrives at a server.
func (w *world) asks(op *history.Op, at *host) {
	if w.record != nil {
		op.Event = w.record.add(w, story.Event{Host: at.num, Peer: story.World, Kind: story.Ask, Text: op.Request(), About: story.About{Key: op.Key}})
		w.record.current = op.Event
	}
}

// answers records the answer that a client received.
func (w *world) answers(op *history.Op, by *host) {
	if w.record == nil {
		return
	}
	w.record.add(w, story.Event{
		Host: by.num, Peer: story.World, Kind: story.Answer, Text: op.String(),
		About: story.About{Key: op.Key, First: op.Index, Last: op.Index, Asked: op.Event, Failed: op.Outcome != history.Acked},
	})
}

// inquires records that a client asks an agent for a prepared query. It returns the
// function that records the answer.
func (w *world) inquires(at *host, name string) (answered func(check.Answer)) {
	if w.record == nil {
		return func(check.Answer) {}
	}
	what := "query " + name + " via " + at.name
	asked := w.record.add(w, story.Event{Host: at.num, Peer: story.World, Kind: story.Ask, Text: what})
	w.record.current = asked
	return func(a check.Answer) {
		w.record.add(w, story.Event{
			Host: at.num, Peer: story.World, Kind: story.Answer, Text: what + ": " + a.String(),
			About: story.About{Asked: asked, Failed: a.Err != nil || len(a.Places) == 0},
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
		i := slices.Index(kindOf[:], k)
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
	return story.Explain(r.Record, r.Failure.breach(r.Record)), r, nil
}

// breach converts a failure to the form that package story explains.
func (f *Failure) breach(r *story.Record) story.Breach {
	law := f.Law()
	b := story.Breach{
		Rule: f.Rule, Section: law.Section, Says: law.Says, Detail: f.Detail,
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
