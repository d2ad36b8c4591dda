package world

import (
	"cmp"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"time"

	"praetor/catalog"
	"praetor/internal/driver/forward"
	"praetor/internal/roster"
	"praetor/internal/state"
	"praetor/sim/check"
	"praetor/sim/history"
)

// answerWithin is how long a request to another datacenter may take, besides what a
// blocking query waits.
const answerWithin = 30 * time.Second

// send makes a request in another datacenter. done is called once, unless the process
// ends before. from is the datacenter that forwarded it here, and before is how it
// came; both are zero for a request of this datacenter.
func (m *wanMember) send(to, from string, r request, before *check.Trip, done func(answer []byte, err error)) {
	pool, err := m.directory.Route(to, from)
	if err != nil {
		done(nil, err)
		return
	}
	h, within := m.proc.host, cmp.Or(r.within, answerWithin)+r.wait
	judge := h.world.check.Datacenters.Leaves(m.proc, before, within)
	serve := r.serve
	r.serve = func(at *process, reply func(any, error)) {
		judge.Arrives(at)
		if at.host.datacenter() == to {
			serve(at, reply)
			return
		}
		// It has come to the wrong datacenter.
		at.wan.send(to, h.datacenter(), r, judge, func(b []byte, err error) { reply(json.RawMessage(b), err) })
	}
	f := &forwarding{request: r, from: m.proc, sessions: m.sessions, pool: pool, home: new(roster.Identity)}
	f.done = func(answer []byte, err error) {
		judge.Ends()
		done(answer, err)
	}
	f.start(forward.Options{Timeout: within - r.wait})
}

// travel carries out an operation in another datacenter, by way of a server there.
// However often a write arrives there, it is one operation.
func (w *world) travel(op *history.Op, from *host, done func(*history.Op)) {
	op.Group = w.datacenterNamed(op.Datacenter)
	writes := op.Kind.Writes()
	if writes {
		w.check.Begun(op)
	}
	answered := op
	serve := func(at *process, reply func(any, error)) {
		there := op
		if !writes {
			there = &history.Op{Ask: op.Ask, Client: op.Client, Via: at.host.name, Group: at.host.group, Begin: w.now}
			w.check.Begun(there)
		}
		w.serve(there, at.host, func(op *history.Op) {
			answered = op
			if errors.Is(op.Err, errCrashed) {
				reply(nil, errCrashed)
				return
			}
			reply(op.Index, nil)
		})
	}
	r := request{name: op.Request(), reads: !writes, leader: writes || op.Mode != state.Stale, wait: op.Wait, data: []byte(op.Value), serve: serve}
	from.proc.wan.send(op.Datacenter, "", r, nil, func(_ []byte, err error) {
		if err == nil {
			done(answered)
			return
		}
		told := *op // what became of the write is known only over there
		told.Reply, told.End = history.Reply{Outcome: history.Refused, Err: err}, w.now
		if writes && (errors.Is(err, errTimeout) || errors.Is(err, errReset)) {
			told.Outcome = history.Unknown
		}
		done(&told)
	})
}

// answerQuery executes a prepared query on a state. If there are no instances here, the
// query asks other datacenters, one after the other, and waits for each answer. A
// simulation with one goroutine cannot wait, so the query is executed anew, with the
// same random numbers, after each answer.
func (p *process) answerQuery(v *state.View, q *catalog.Query, rng *rand.Rand, done func(catalog.Execution)) {
	who := catalog.Asker{Node: p.host.name}
	if p.wan == nil {
		done(v.Catalog.Execute(q, who, catalog.Elsewhere{}, rng))
		return
	}
	type answer struct {
		instances []catalog.Instance
		err       error
	}
	seed, known, w := rng.Uint64(), map[string]answer{}, p.host.world
	end := w.now + failoverTime
	var try func()
	try = func() {
		missing := ""
		e := v.Catalog.Execute(q, who, catalog.Elsewhere{
			Nearest: p.wan.directory.Names()[1:],
			Ask: func(dc string, _ *catalog.Query) ([]catalog.Instance, error) {
				a, ok := known[dc]
				if !ok && missing == "" {
					missing = dc
				}
				return a.instances, a.err
			},
		}, rand.New(rand.NewPCG(seed, 0)))
		if missing == "" {
			done(e)
			return
		}
		if w.now >= end {
			known[missing] = answer{err: errTimeout}
			try()
			return
		}
		p.wan.query(missing, q, seed, (end-w.now)/2, func(is []catalog.Instance, err error) {
			known[missing] = answer{is, err}
			try()
		})
	}
	try()
}

// failoverTime is how long all datacenters that a query fails over to may take
// together. As in the real agent, each has half of what is left of it.
const failoverTime = 3500 * time.Millisecond

// query lets another datacenter execute a prepared query, which need not be stored there.
func (m *wanMember) query(to string, q *catalog.Query, seed uint64, within time.Duration, done func([]catalog.Instance, error)) {
	w := m.proc.host.world
	serve := func(at *process, reply func(any, error)) {
		v, begin := at.server.View(), w.now
		is := v.Catalog.Execute(q, catalog.Asker{Node: at.host.name}, catalog.Elsewhere{}, rand.New(rand.NewPCG(seed, 1))).Instances
		w.check.Discovery.Executed(at.host, v, q, begin, placesOf(is))
		reply(is, nil)
	}
	m.send(to, "", request{name: "query " + q.Name, reads: true, data: []byte(q.Name), serve: serve, within: within}, nil, decodeAnswer(done))
}

// execute lets a server execute a prepared query.
func (f *forwarder) execute(name string, rng *rand.Rand, done func(check.Answer)) {
	var answer check.Answer
	f.ask(request{name: "query " + name, reads: true, data: []byte(name), serve: func(at *process, reply func(any, error)) {
		at.host.world.execute(at.host, name, rng, func(a check.Answer) {
			answer = a
			reply(nil, nil)
		})
	}}, func(_ []byte, err error) {
		if err != nil {
			answer = check.Answer{Err: err}
		}
		done(answer)
	})
}
