package smallsim

import (
	"fmt"
	"slices"
	"time"

	"praetor/sim/kernel"
	"praetor/sim/linear"
	"praetor/sim/scenario"
	"praetor/sim/story"
)

// retryInterval is how long a client waits for a response before it proposes the same
// command again.
const retryInterval = time.Second

type clients struct {
	requests  []*request
	byCommand map[string]*request
	written   map[string]bool // the text of every put
	started   int             // the number of background clients so far
	stopped   int             // those numbered up to this one have stopped
}

// A request is a client's put or get. Both go through the log (raft 8).
type request struct {
	command   string    // unique, such as "put a=1 #3"
	text      string    // such as "put a=1"
	value     string    // to write; once a get has finished, what it read
	op        linear.Op // for the linearizability checker
	quiet     bool      // from a background client, so traced only in a verbose run
	requestID int       // ID of the Request event
	via       *server   // the last server that accepted the command

	accepted, applied int                  // how often; see validity
	finish            func(outcome string) // nil once the request has finished
}

// A stateMachine is one server's key/value store.
type stateMachine struct {
	applied int
	values  map[string]*request // by key: the put that wrote it
	index   map[*request]int    // where each put was first applied; a retry has no effect
	waiting map[*request]bool   // the requests that this server accepted
}

func newStateMachine() stateMachine {
	return stateMachine{values: map[string]*request{}, index: map[*request]int{}, waiting: map[*request]bool{}}
}

// newRequest creates a get if value is "", and a put otherwise.
func (w *world) newRequest(key, value string, finish func(string)) *request {
	c := &w.clients
	r := &request{text: "get " + key, value: value, finish: finish}
	r.op = linear.Op{Kind: linear.Get, Key: key, Client: "client", Call: w.now, Unknown: true}
	id := fmt.Sprint(" #", len(c.requests)+1)
	if value != "" {
		r.text, r.op.Kind, r.op.Value = "put "+key+"="+value, linear.Put, value
		if c.written[r.text] {
			r.op.Value += id // the checker identifies a write by its value
		}
		c.written[r.text] = true
	}
	r.command = r.text + id
	c.requests, c.byCommand[r.command] = append(c.requests, r), r
	return r
}

// propose offers a request to a running server, and reports whether it was accepted.
func (w *world) propose(r *request, s *server) (accepted bool) {
	p := s.proc
	p.call(func() {
		if accepted = p.node.Propose(r.command); accepted {
			r.accepted++
			r.via, p.machine.waiting[r] = s, true
			p.effects = slices.Insert(p.effects, 0, func() { w.traceRequest(r) })
		}
	})
	return accepted
}

// submit sends a request to via, or if via is nil, to the leader, retrying as needed.
func (w *world) submit(r *request, via *server, timeout time.Duration) {
	w.after(timeout, func() {
		if r.accepted == 0 {
			w.respond(r, "refused", "refused: no server accepted it")
		} else {
			w.respond(r, "unknown", "unknown: no response in "+timeout.String())
		}
	})
	if via == nil {
		w.retry(r)
	} else if r.via = via; via.proc == nil || !w.propose(r, via) {
		w.respond(r, "refused", "refused")
	}
}

func (w *world) retry(r *request) {
	if r.finish == nil {
		return
	}
	wait := tickInterval
	if leader := w.leader(); leader != nil && w.propose(r, leader) {
		wait = retryInterval
	}
	w.after(wait, func() { w.retry(r) })
}

// apply executes a committed command on a server's state machine.
func (w *world) apply(p *process, command string) {
	m, r := &p.machine, w.clients.byCommand[command]
	m.applied++
	w.traceApply(p.server, m.applied, command, r != nil && r.quiet)
	w.checkApply(p.server, m.applied, command, r)
	w.notify(p.server, scenario.Applies)
	if r == nil {
		return
	}
	if r.op.Kind == linear.Put && m.index[r] == 0 {
		m.values[r.op.Key], m.index[r] = r, m.applied
	}
	if m.waiting[r] && r.finish != nil {
		w.complete(r, p)
	}
}

// complete responds to a request from a server's state machine.
func (w *world) complete(r *request, p *process) {
	m := &p.machine
	r.via, r.op.Unknown, r.op.Return = p.server, false, w.now
	switch written := m.values[r.op.Key]; {
	case r.op.Kind == linear.Put:
		r.op.Index = uint64(m.index[r])
		w.respond(r, "ok", fmt.Sprint("ok at index ", r.op.Index))
	case written == nil:
		w.respond(r, "ok", "not found")
	default:
		r.value, r.op.Value, r.op.Index = written.value, written.op.Value, uint64(m.index[written])
		w.respond(r, "ok", fmt.Sprintf("%q at index %d", r.value, r.op.Index))
	}
}

// readLocally serves a get from a server's state machine, bypassing the log. The
// result may be stale, so it is not part of the checked history.
func (w *world) readLocally(r *request, s *server) {
	if r.via = s; s == nil || s.proc == nil {
		w.respond(r, "refused", "refused")
		return
	}
	w.traceRequest(r)
	w.complete(r, s.proc)
}

// respond finishes a request, unless it has already finished.
func (w *world) respond(r *request, outcome, text string) {
	if finish := r.finish; finish != nil {
		r.finish = nil
		w.traceResponse(r, outcome, text)
		finish(outcome)
	}
}

// requestStep runs the steps "put" and "get".
func (w *world) requestStep(st step) {
	value, want := "", st.Named["outcome"]
	if st.Verb == "put" {
		value = st.Args[1]
	}
	nowait := st.Named["nowait"] != ""
	if want == "" && !nowait {
		want = "ok"
	}
	var r *request
	r = w.newRequest(st.Args[0], value, func(outcome string) {
		if want != "" && want != "any" && outcome != want {
			w.unmet(st, "the outcome was "+outcome)
		} else if v, ok := st.Named["value"]; ok && outcome == "ok" && r.value != v {
			w.unmet(st, fmt.Sprintf("the value was %q", r.value))
		}
		if !nowait {
			w.after(0, w.nextStep)
		}
	})
	var via *server
	if name, ok := st.Named["via"]; ok {
		selected := w.selectServers(name, st.it)
		if len(selected) == 0 {
			w.respond(r, "refused", "refused: there is no "+name)
			return
		}
		via = selected[0]
	}
	if st.Named["mode"] != "stale" {
		w.submit(r, via, st.duration("within", defaultTimeout))
	} else if via != nil {
		w.readLocally(r, via)
	} else {
		w.readLocally(r, w.leader())
	}
}

// startClient starts a background client, which writes through the leader and then
// thinks, until the step "stop".
func (w *world) startClient(think time.Duration) {
	w.clients.started++
	id, writes := w.clients.started, 0
	key := fmt.Sprint("k", id)
	var next func()
	next = func() {
		if id <= w.clients.stopped {
			return
		}
		writes++
		r := w.newRequest(key, fmt.Sprint(writes), func(string) { w.after(think, next) })
		r.quiet = true
		w.submit(r, nil, defaultTimeout)
	}
	w.after(kernel.Uniform(kernel.Stream(w.Seed, key), 0, think), next)
}

// unmet reports that a step did not have the expected result.
func (w *world) unmet(st step, found string) {
	b := story.Violation{Where: st.Text, Detail: fmt.Sprintf("line %d, %q: %s", st.Line, st.Text, found)}
	for i := range w.servers {
		b.Hosts = append(b.Hosts, i)
	}
	w.violate(expectation, b)
}
