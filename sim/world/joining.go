package world

import (
	"encoding/json"
	"net/netip"
	"slices"
	"time"

	"praetor/catalog"
	"praetor/internal/iopolicy/join"
	"praetor/internal/localcatalog"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/swim"
)

// A joiner drives package join when an agent starts. It contacts the hosts in the
// agent's configuration and those that the agent knew before it restarted.
//
// In a strict run it staggers the requests, as the real agent does. In other runs it
// contacts all targets concurrently so that clusters form quickly.
type joiner struct {
	targets   []*host
	round     join.Round
	failed    bool // a request in this round failed
	backoff   time.Duration
	nextCalls int  // number of calls to next; each call cancels the timer of the previous one
	idle      bool // between rounds, or after the last one
}

// maxJoinBackoff is the agent's default maximum delay between rounds.
const maxJoinBackoff = 30 * time.Second

// start starts the first round.
func (j *joiner) start(p *process) {
	j.targets = slices.Clone(p.host.spec.joins)
	for _, h := range p.host.knownHosts {
		if !slices.Contains(j.targets, h) {
			j.targets = append(j.targets, h)
		}
	}
	j.startRound(p)
}

func (j *joiner) startRound(p *process) {
	j.round, j.failed, j.idle = join.Round{Targets: len(j.targets), Required: len(j.targets)}, false, false
	if p.host.world.check.IsStrict() {
		j.round.Required = join.RequiredJoins(p.server != nil)
	}
	j.next(p)
}

// next contacts the next hosts, or ends the round.
func (j *joiner) next(p *process) {
	if j.idle {
		return
	}
	j.nextCalls++
	for i, ok := j.round.Next(); ok; i, ok = j.round.Next() {
		p.core.Join(p.now(), j.targets[i].gossip)
		if call := j.nextCalls; p.host.world.check.IsStrict() {
			p.after(join.StaggerDelay, func() {
				if j.nextCalls == call && !j.idle {
					j.next(p)
					p.applyEffects()
				}
			})
			break
		}
	}
	if j.idle = j.round.Done(); !j.idle {
		return
	}
	if !j.failed && p.server != nil {
		p.server.ReleaseBootstrap(p.now())
	}
	if j.round.Joined > 0 || !j.failed {
		p.after(maxJoinBackoff, func() { j.rejoinMissing(p) })
		return
	}
	j.backoff = join.Backoff(j.backoff, maxJoinBackoff)
	p.after(j.backoff, func() { j.startRound(p); p.applyEffects() })
}

// rejoinMissing periodically contacts configured hosts that are not in the member list.
func (j *joiner) rejoinMissing(p *process) {
	var addrs []netip.AddrPort
	for _, h := range p.host.spec.joins {
		addrs = append(addrs, h.gossip)
	}
	for _, a := range join.UnjoinedAddrs(p.core.Members(), addrs, nil) {
		p.core.Join(p.now(), a)
	}
	p.applyEffects()
	p.after(maxJoinBackoff, func() { j.rejoinMissing(p) })
}

// handleResults processes the results of join attempts.
func (j *joiner) handleResults(p *process, results []swim.JoinResult) {
	if j.idle || len(results) == 0 {
		return // results of rejoinMissing or of a scenario step
	}
	for _, r := range results {
		j.round.RecordResult(r.Err == nil)
		j.failed = j.failed || r.Err != nil
	}
	p.after(0, func() { j.next(p); p.applyEffects() })
}

// saveKnownHosts stores the hosts that the agent sees alive, for use at its next start.
// If it sees none, the old list is kept.
func (p *process) saveKnownHosts(ms []swim.Member) {
	var known []*host
	for _, addr := range join.AddrsToPersist(ms, p.host.name) {
		if h := p.host.world.hostAt(addr.Addr()); h != nil && h != p.host {
			known = append(known, h)
		}
	}
	if len(known) > 0 {
		p.host.knownHosts = known
	}
}

// catalogClient is an agent's own access to the catalog, for anti-entropy and DNS. A
// server reads its local state; a client agent sends requests over the network. Each
// method calls done once, unless the process stops first.
type catalogClient interface {
	// hasServer reports whether any server is known.
	hasServer() bool
	// write submits a command to the log.
	write(cmd []byte, done func(state.Result, error))
	// nodeEntries returns a node's catalog entries, using a non-stale read.
	nodeEntries(node string, done func(localcatalog.View, error))
	// node and instances perform stale reads of a server's catalog.
	node(name string, done func(*catalog.Node, error))
	instances(service string, done func([]catalog.Instance, error))
}

var (
	_ catalogClient = localServer{}
	_ catalogClient = (*forwarder)(nil)
)

// localServer implements catalogClient for an agent that is itself a server.
type localServer struct{ *process }

func (s localServer) hasServer() bool { return true }

func (s localServer) write(cmd []byte, done func(state.Result, error)) {
	s.submit(cmd, func(resp server.Response) { done(resp.Result, resp.Err) })
}

func (s localServer) nodeEntries(node string, done func(localcatalog.View, error)) {
	s.read(state.Default, func(resp server.Response) {
		if resp.Err != nil {
			done(localcatalog.View{}, resp.Err)
			return
		}
		c := s.server.View().Catalog
		n, services, _ := c.NodeServices(node, nil)
		checks, _ := c.NodeChecks(node, nil)
		done(localcatalog.View{Node: n, Services: services, Checks: checks}, nil)
	})
}

func (s localServer) node(name string, done func(*catalog.Node, error)) {
	n, _ := s.server.View().Catalog.Node(name, nil)
	done(n, nil)
}

func (s localServer) instances(service string, done func([]catalog.Instance, error)) {
	instances, _ := s.server.View().Catalog.Instances(service, nil)
	done(instances, nil)
}

func (f *forwarder) hasServer() bool { return len(f.list.Addrs()) > 0 }

func (f *forwarder) write(cmd []byte, done func(state.Result, error)) {
	f.send(request{name: "write", needsLeader: true, data: cmd, serve: func(at *process, reply func(any, error)) {
		localServer{at}.write(cmd, func(r state.Result, err error) { reply(r, err) })
	}}, decodeResponse(done))
}

func (f *forwarder) nodeEntries(node string, done func(localcatalog.View, error)) {
	f.send(request{name: "registrations of " + node, readOnly: true, needsLeader: true,
		data: []byte(node), serve: func(at *process, reply func(any, error)) {
			localServer{at}.nodeEntries(node, func(v localcatalog.View, err error) { reply(v, err) })
		}}, decodeResponse(done))
}

func (f *forwarder) node(name string, done func(*catalog.Node, error)) {
	f.send(request{name: "node " + name, readOnly: true, data: []byte(name),
		serve: func(at *process, reply func(any, error)) {
			localServer{at}.node(name, func(n *catalog.Node, err error) { reply(n, err) })
		}}, decodeResponse(done))
}

func (f *forwarder) instances(service string, done func([]catalog.Instance, error)) {
	f.send(request{name: "instances of " + service, readOnly: true, data: []byte(service),
		serve: func(at *process, reply func(any, error)) {
			localServer{at}.instances(service, func(instances []catalog.Instance, err error) { reply(instances, err) })
		}}, decodeResponse(done))
}

// decodeResponse returns a callback that decodes a JSON response and passes it to done.
func decodeResponse[T any](done func(T, error)) func([]byte, error) {
	return func(b []byte, err error) {
		var resp T
		if err == nil {
			err = json.Unmarshal(b, &resp)
		}
		done(resp, err)
	}
}
