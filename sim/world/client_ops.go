package world

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"praetor/internal/iopolicy/blocking"
	"praetor/internal/lib/radix"
	"praetor/internal/localcatalog"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/sim/history"
)

// startOp executes a client operation through a running agent, as the real agent's API
// does. It calls done once, with the completed operation.
func (w *world) startOp(client string, via *host, req history.Ask, done func(*history.Op)) *history.Op {
	if f, ok := via.proc.registry.servers.(*forwarder); ok {
		return w.forwardOp(client, f, req, done)
	}
	op := &history.Op{Ask: req, Client: client, Via: via.name, Group: via.group, Begin: w.now}
	if w.requests != nil && client != "client" { // the client named "client" makes the requests of scenario steps
		w.logRequest(requestStep(op))
	}
	if req.Datacenter != "" && req.Datacenter != via.datacenter() {
		w.forwardToDatacenter(op, via, done)
		return op
	}
	w.check.Begun(op)
	w.serveOp(op, via, done)
	return op
}

// serveOp executes an operation on a server.
func (w *world) serveOp(op *history.Op, target *host, done func(*history.Op)) {
	w.recordOpRequest(op, target)
	if op.Kind.Writes() {
		w.submitOp(target, op, done)
		return
	}
	p := target.proc
	p.read(op.Mode, func(resp server.Response) {
		if resp.Err != nil {
			w.finishOp(op, target, history.Reply{Outcome: history.Refused, Err: resp.Err}, done)
			return
		}
		p.startWatch(op, done)
	})
}

// forwardOp executes an operation through a client agent. The history records the
// operation only once it reaches a server.
func (w *world) forwardOp(client string, f *forwarder, req history.Ask, done func(*history.Op)) *history.Op {
	h, finished := f.proc.host, false
	finish := func(op *history.Op) {
		if !finished {
			finished = true
			done(op)
		}
	}
	op := &history.Op{Ask: req, Client: client, Via: h.name, Group: h.group, Begin: w.now}
	needsLeader := (req.Kind.Writes() || req.Mode != state.Stale) &&
		(req.Datacenter == "" || req.Datacenter == h.datacenter())
	f.send(request{name: op.Request(), readOnly: !req.Kind.Writes(), needsLeader: needsLeader, wait: req.Wait,
		data: []byte(req.Value), serve: func(at *process, reply func(any, error)) {
			w.startOp(client, at.host, req, func(op *history.Op) {
				finish(op)
				reply(op.Index, nil)
			})
		}}, func(_ []byte, err error) {
		if err != nil {
			op.Reply, op.End = history.Reply{Outcome: history.Refused, Err: err}, w.now
			if !errors.Is(err, errNoServers) && !errors.Is(err, errUnreachable) && !errors.Is(err, state.ErrNoLeader) {
				op.Outcome = history.Unknown
			}
			w.check.Datacenters.Answered(op, f.proc)
			finish(op)
		}
	})
	return op
}

// put writes a key through a running server and calls done once. The value must be
// unique within the run.
func (w *world) put(via *host, key, value string, done func(*history.Op)) {
	w.startOp("client", via, history.Ask{Kind: history.Put, Key: key, Value: value}, done)
}

// submitOp makes one attempt at a write.
func (w *world) submitOp(via *host, op *history.Op, done func(*history.Op)) {
	via.proc.submit(op.Command, func(resp server.Response) {
		reply := history.Reply{Outcome: outcomeOf(op.Kind, resp), Index: resp.Result.Index, Err: resp.Err}
		if op.Kind == history.Txn && reply.Outcome == history.Acked {
			out, _ := state.DecodeOutcome(resp.Result.Data) // a corrupt outcome has no results
			w.check.Transactions.Wrote(op, out.Results, reply.Index)
		}
		w.finishOp(op, via, reply, done)
	})
}

// finishOp completes an operation and reports it to the checkers.
func (w *world) finishOp(op *history.Op, via *host, reply history.Reply, done func(*history.Op)) {
	op.Reply, op.End = reply, w.now
	w.recordOpResponse(op, via)
	switch {
	case op.Kind.Writes() && (op.Outcome == history.Acked || op.Outcome == history.Unmet):
		w.counts.Writes++
	case !op.Kind.Writes() && op.Outcome == history.Acked:
		w.counts.Reads++
	}
	w.check.Answered(op, via.Agent())
	done(op)
}

// outcomeOf returns what a client may conclude from the response to a write.
func outcomeOf(kind history.Kind, resp server.Response) history.Outcome {
	switch resp.Err {
	case nil:
		switch {
		case resp.Result.OK:
			return history.Acked
		case kind.Conditional() && resp.Result.Err == "":
			return history.Unmet
		}
		return history.Refused
	case state.ErrNoLeader, state.ErrBusy, state.ErrTooLarge:
		return history.Refused
	}
	return history.Unknown
}

// A watch is a read in progress. If it is a blocking query, it waits for a change, and
// package blocking decides when it ends, as in api/read.go.
type watch struct {
	op        *history.Op
	proc      *process
	waiter    *radix.Waiter
	lastIndex uint64 // index of the last View evaluated
	query     blocking.Query
	finished  bool
	done      func(*history.Op)
}

// startWatch evaluates a read on the latest View. If the read is a blocking query, it
// is evaluated again whenever the data that it read changes.
func (p *process) startWatch(op *history.Op, done func(*history.Op)) {
	wt := &watch{op: op, proc: p, query: blocking.Query{Index: op.Past}, done: done}
	p.watches = append(p.watches, wt)
	wt.perform(wt.query.Begin(op.Mode, p.server.View()))
}

// perform executes an action that the query requested.
func (wt *watch) perform(action blocking.Action) {
	p := wt.proc
	respond := func() {
		if !wt.finished {
			wt.respond(wt.evaluate(p.server.View()))
		}
	}
	switch action {
	case blocking.Respond:
		respond()
	case blocking.Wait:
		p.after(wt.op.Wait, respond)
		wt.poll()
	case blocking.AskLeader:
		pending := true
		onConfirm := func(resp server.Response) {
			if pending && p.alive() {
				pending = false
				wt.perform(wt.query.AfterLeaderCheck(resp.Err, p.server.View()))
			}
		}
		p.after(blocking.LeaderTimeout, func() { onConfirm(server.Response{Err: errTimeout}) })
		p.after(0, func() { p.read(state.Default, onConfirm) })
	}
}

// poll evaluates the read, and then either responds or waits for a change.
func (wt *watch) poll() {
	p := wt.proc
	wt.waiter = radix.NewWaiter(func() {
		p.host.world.check.Watches.Wakes(wt.op, p, wt.lastIndex)
		p.after(0, wt.wake)
	})
	view := p.server.View()
	if found, index := wt.evaluate(view); wt.query.Changed(view, found, index, false) {
		wt.respond(found, index)
	}
}

// wake polls again after the watched data has changed.
func (wt *watch) wake() {
	if wt.finished {
		return // already responded
	}
	wt.waiter.Stop()
	wt.proc.host.world.check.Watches.Woken(wt.op, wt.proc, wt.lastIndex)
	wt.poll()
}

// evaluate reads from v. For a blocking query, it also registers the waiter on the data
// that it reads.
func (wt *watch) evaluate(v *state.View) (rows []history.Row, index uint64) {
	wt.lastIndex = v.ClientIndex()
	if wt.op.Kind == history.TxnGet {
		return wt.readTxnKeys(v)
	}
	if wt.op.Kind == history.List {
		entries, index := v.KV.List(wt.op.Key, wt.waiter)
		for _, e := range entries {
			rows = append(rows, rowOf(e))
		}
		return rows, index
	}
	e, index := v.KV.Get(wt.op.Key, wt.waiter)
	if e != nil {
		rows = []history.Row{rowOf(e)}
	}
	return rows, index
}

func rowOf(e *kv.Entry) history.Row {
	return history.Row{Key: e.Key, Value: string(e.Value), Index: e.ModifyIndex, ID: int(e.Flags)}
}

// respond completes the read. As in the API, the index is never 0.
func (wt *watch) respond(rows []history.Row, index uint64) {
	p := wt.proc
	wt.stop()
	w := p.host.world
	age := p.server.LastContact(p.now())
	knownLeader := p.server.Status().Leader != ""
	w.finishOp(wt.op, p.host, history.Reply{
		Outcome: history.Acked, Index: max(index, 1), Found: rows, Known: knownLeader, Age: age,
	}, wt.done)
}

// failWatches fails all pending blocking queries when the process stops.
func (p *process) failWatches() {
	for len(p.watches) > 0 {
		wt := p.watches[0]
		wt.stop()
		p.host.world.finishOp(wt.op, p.host, history.Reply{Outcome: history.Refused, Err: errCrashed}, wt.done)
	}
}

// stop marks the watch as finished and removes it from its process.
func (wt *watch) stop() {
	if wt.finished = true; wt.waiter != nil {
		wt.waiter.Stop()
	}
	wt.proc.watches = slices.DeleteFunc(wt.proc.watches, func(other *watch) bool { return other == wt })
}

// readTxnKeys reads the two keys of a TxnGet operation from v in one transaction, as
// the API does. The two keys are always written together, so it returns them as one
// row, or no rows if both are absent.
func (wt *watch) readTxnKeys(v *state.View) (rows []history.Row, index uint64) {
	keys := wt.op.Keys()
	out := v.ReadTxn([]state.Operation{
		{Verb: state.VerbGetOrEmpty, Entry: &kv.Entry{Key: keys[0]}},
		{Verb: state.VerbGetOrEmpty, Entry: &kv.Entry{Key: keys[1]}},
	})
	if !wt.proc.host.world.check.Transactions.Read(wt.op, out) {
		return nil, 0
	}
	second := out.Results[1].Entry
	if second.ModifyIndex > 0 {
		row := rowOf(second)
		row.Key = wt.op.Key
		rows = []history.Row{row}
	}
	_, index = v.KV.Get(keys[1], nil) // also works for an absent key
	return rows, index
}

// logRequest records a workload's request as an equivalent scenario step. It must be
// called only if w.requests is set.
func (w *world) logRequest(step string) {
	*w.requests = append(*w.requests, fmt.Sprintf("at %v %s", max(w.now, 1), step))
}

// anyOutcome is the suffix for a step whose request may have any outcome and take any
// amount of time.
const anyOutcome = " outcome=any nowait=1"

// requestStep returns a scenario step that makes the same request as op.
func requestStep(op *history.Op) string {
	var args string
	if op.Kind.Puts() {
		if value := strings.TrimRight(op.Value, "."); value != op.Value {
			args = fmt.Sprintf(" %s size=%d", value, len(op.Value))
		} else {
			args = " " + value
		}
	}
	switch {
	case op.Kind.Conditional():
		args += fmt.Sprintf(" index=%d", op.Want)
	case !op.Kind.Writes():
		args = " mode=" + modeNames[op.Mode]
	}
	if op.Past > 0 {
		args += fmt.Sprintf(" index=%d wait=%v", op.Past, op.Wait)
	}
	if op.Datacenter != "" {
		args += " dc=" + op.Datacenter
	}
	return fmt.Sprintf("%s %s%s via %s", op.Kind, op.Key, args, op.Via) + anyOutcome
}

// registerStep returns a scenario step that registers the instance.
func (a *app) registerStep() string {
	line := fmt.Sprintf("register %s %s id=%s", a.host.name, a.def.Spec.Service, a.def.Spec.ID)
	if len(a.def.Spec.Tags) > 0 {
		line += " tag=" + a.def.Spec.Tags[0]
	}
	c := a.check()
	interval := c.Probe.Interval
	if c.Probe.Kind == localcatalog.KindTTL {
		line, interval = line+" check=ttl", c.Probe.TTL
	}
	if line += fmt.Sprintf(" every=%v", interval); c.Policy.DeregisterAfter > 0 {
		line += fmt.Sprintf(" reap=%v", c.Policy.DeregisterAfter)
	}
	return line
}
