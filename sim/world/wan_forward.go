package world

import (
	"cmp"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"time"

	"praetor/catalog"
	"praetor/internal/agenttags"
	"praetor/internal/iopolicy/forward"
	"praetor/internal/state"
	"praetor/sim/check"
	"praetor/sim/history"
)

// wanRequestTimeout limits a request to another datacenter, not counting the wait time
// of a blocking query.
const wanRequestTimeout = 30 * time.Second

// send sends a request to the datacenter named to. It calls done once, unless the
// process stops first. If the request was forwarded here, from is the datacenter that
// forwarded it and prevTrip is its previous hop; both are zero for a local request.
func (m *wanMember) send(to, from string, r request, prevTrip *check.Trip, done func(resp []byte, err error)) {
	pool, err := m.directory.Route(to, from)
	if err != nil {
		done(nil, err)
		return
	}
	h, timeout := m.proc.host, cmp.Or(r.timeout, wanRequestTimeout)+r.wait
	trip := h.world.check.Datacenters.Leaves(m.proc, prevTrip, timeout)
	serve := r.serve
	r.serve = func(at *process, reply func(any, error)) {
		trip.Arrives(at)
		if at.host.datacenter() == to {
			serve(at, reply)
			return
		}
		// The request reached the wrong datacenter.
		at.wan.send(to, h.datacenter(), r, trip, func(b []byte, err error) { reply(json.RawMessage(b), err) })
	}
	f := &forwardedRequest{
		request: r, from: m.proc, openConns: m.openConns, pool: pool, cluster: new(agenttags.Identity),
	}
	f.done = func(resp []byte, err error) {
		trip.Ends()
		done(resp, err)
	}
	f.start(forward.Options{Timeout: timeout - r.wait})
}

// forwardToDatacenter executes an operation on a server in another datacenter. A write
// counts as one operation no matter how many times it arrives there.
func (w *world) forwardToDatacenter(op *history.Op, from *host, done func(*history.Op)) {
	op.Group = w.datacenterNamed(op.Datacenter)
	isWrite := op.Kind.Writes()
	if isWrite {
		w.check.Begun(op)
	}
	result := op
	serve := func(at *process, reply func(any, error)) {
		remoteOp := op
		if !isWrite {
			remoteOp = &history.Op{
				Ask: op.Ask, Client: op.Client, Via: at.host.name, Group: at.host.group, Begin: w.now,
			}
			w.check.Begun(remoteOp)
		}
		w.serveOp(remoteOp, at.host, func(op *history.Op) {
			result = op
			if errors.Is(op.Err, errCrashed) {
				reply(nil, errCrashed)
				return
			}
			reply(op.Index, nil)
		})
	}
	r := request{
		name: op.Request(), readOnly: !isWrite, needsLeader: isWrite || op.Mode != state.Stale,
		wait: op.Wait, data: []byte(op.Value), serve: serve,
	}
	from.proc.wan.send(op.Datacenter, "", r, nil, func(_ []byte, err error) {
		if err == nil {
			done(result)
			return
		}
		clientView := *op // only the remote datacenter knows the write's real outcome
		clientView.Reply, clientView.End = history.Reply{Outcome: history.Refused, Err: err}, w.now
		if isWrite && (errors.Is(err, errTimeout) || errors.Is(err, errReset)) {
			clientView.Outcome = history.Unknown
		}
		done(&clientView)
	})
}

// runQuery executes a prepared query on v. If there are no local instances, the query
// fails over to other datacenters one at a time, waiting for each response. A
// simulation with one goroutine cannot wait, so the query is executed again with the
// same random numbers after each response.
func (p *process) runQuery(v *state.View, q *catalog.Query, rng *rand.Rand, done func(catalog.Execution)) {
	source := catalog.QuerySource{Node: p.host.name}
	if p.wan == nil {
		done(v.Catalog.Execute(q, source, catalog.RemoteDatacenters{}, rng))
		return
	}
	type remoteResult struct {
		instances []catalog.Instance
		err       error
	}
	seed, results, w := rng.Uint64(), map[string]remoteResult{}, p.host.world
	deadline := w.now + failoverTimeout
	var try func()
	try = func() {
		missing := ""
		e := v.Catalog.Execute(q, source, catalog.RemoteDatacenters{
			// The first name is the local datacenter.
			Nearest: p.wan.directory.Names()[1:],
			Ask: func(dc string, _ *catalog.Query) ([]catalog.Instance, error) {
				a, ok := results[dc]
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
		if w.now >= deadline {
			results[missing] = remoteResult{err: errTimeout}
			try()
			return
		}
		p.wan.query(missing, q, seed, (deadline-w.now)/2, func(instances []catalog.Instance, err error) {
			results[missing] = remoteResult{instances, err}
			try()
		})
	}
	try()
}

// failoverTimeout limits the total time that a query spends failing over to other
// datacenters. As in the real agent, each datacenter gets half of the remaining time.
const failoverTimeout = 3500 * time.Millisecond

// query executes a prepared query in another datacenter. The query does not have to be
// stored there.
func (m *wanMember) query(to string, q *catalog.Query, seed uint64,
	timeout time.Duration, done func([]catalog.Instance, error)) {
	w := m.proc.host.world
	serve := func(at *process, reply func(any, error)) {
		v, start := at.server.View(), w.now
		instances := v.Catalog.Execute(q, catalog.QuerySource{Node: at.host.name},
			catalog.RemoteDatacenters{}, rand.New(rand.NewPCG(seed, 1))).Instances
		w.check.Discovery.Executed(at.host, v, q, start, toAnswer(instances))
		reply(instances, nil)
	}
	m.send(to, "", request{
		name: "query " + q.Name, readOnly: true, data: []byte(q.Name), serve: serve, timeout: timeout,
	}, nil, decodeResponse(done))
}

// executeQuery forwards a prepared query to a server for execution.
func (f *forwarder) executeQuery(name string, rng *rand.Rand, done func(check.Answer)) {
	var result check.Answer
	f.send(request{name: "query " + name, readOnly: true, data: []byte(name),
		serve: func(at *process, reply func(any, error)) {
			at.host.world.executeQuery(at.host, name, rng, func(a check.Answer) {
				result = a
				reply(nil, nil)
			})
		}}, func(_ []byte, err error) {
		if err != nil {
			result = check.Answer{Err: err}
		}
		done(result)
	})
}
