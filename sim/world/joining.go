package world

import (
	"encoding/json"
	"net/netip"
	"slices"
	"time"

	"praetor/catalog"
	"praetor/internal/driver/join"
	"praetor/internal/local"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/swim"
)

// joiner drives package join when an agent starts. It asks the hosts of its
// configuration, and those that it knew before its restart.
//
// A strict run paces the requests as the agent does. Other runs ask all targets
// without a stagger, so that their clusters form at once.
type joiner struct {
	targets []*host
	round   join.Round
	failed  bool // a request of this round
	backoff time.Duration
	calls   int  // of next; a stagger is void after a later call
	idle    bool // between rounds, or after the last
}

// maxJoinBackoff is the agent's default for the longest wait between rounds.
const maxJoinBackoff = 30 * time.Second

// start starts the first round.
func (j *joiner) start(p *process) {
	j.targets = slices.Clone(p.host.spec.joins)
	for _, h := range p.host.known {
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

// next asks the next hosts, or ends the round.
func (j *joiner) next(p *process) {
	if j.idle {
		return
	}
	j.calls++
	for i, ok := j.round.Next(); ok; i, ok = j.round.Next() {
		p.core.Join(p.now(), j.targets[i].gossip)
		if call := j.calls; p.host.world.check.IsStrict() {
			p.after(join.Stagger, func() {
				if j.calls == call && !j.idle {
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

// rejoinMissing regularly asks the configured hosts that are missing from the members.
func (j *joiner) rejoinMissing(p *process) {
	var addrs []netip.AddrPort
	for _, h := range p.host.spec.joins {
		addrs = append(addrs, h.gossip)
	}
	for _, a := range join.Missing(p.core.Members(), addrs, nil) {
		p.core.Join(p.now(), a)
	}
	p.applyEffects()
	p.after(maxJoinBackoff, func() { j.rejoinMissing(p) })
}

// handleResults handles the results of joins.
func (j *joiner) handleResults(p *process, results []swim.JoinResult) {
	if j.idle || len(results) == 0 {
		return // they mend, or a scenario asked for them
	}
	for _, r := range results {
		j.round.RecordResult(r.Err == nil)
		j.failed = j.failed || r.Err != nil
	}
	p.after(0, func() { j.next(p); p.applyEffects() })
}

// saveKnownHosts saves on the host which other hosts the agent sees alive, for its next
// start. If it sees none, the host keeps the old list.
func (p *process) saveKnownHosts(ms []swim.Member) {
	var known []*host
	for _, addr := range join.Known(ms, p.host.name) {
		if h := p.host.world.hostAt(addr.Addr()); h != nil && h != p.host {
			known = append(known, h)
		}
	}
	if len(known) > 0 {
		p.host.known = known
	}
}

// catalogClient is what an agent itself asks of the servers: where to put its services
// and checks, and what DNS shall answer. On a server it is a look into its own
// state; a client asks over the network. done is called once, unless the process
// ends before.
type catalogClient interface {
	// hasServer reports whether there is a server to ask.
	hasServer() bool
	// write puts a command into the log.
	write(cmd []byte, done func(state.Result, error))
	// registered finds what the catalog holds of a node, not stale.
	registered(node string, done func(local.View, error))
	// node and instances find what a server's catalog holds, stale.
	node(name string, done func(*catalog.Node, error))
	instances(service string, done func([]catalog.Instance, error))
}

var (
	_ catalogClient = localServer{}
	_ catalogClient = (*forwarder)(nil)
)

// localServer is the cluster as a server sees it.
type localServer struct{ *process }

func (o localServer) hasServer() bool { return true }

func (o localServer) write(cmd []byte, done func(state.Result, error)) {
	o.submit(cmd, func(resp server.Response) { done(resp.Result, resp.Err) })
}

func (o localServer) registered(node string, done func(local.View, error)) {
	o.read(state.Default, func(resp server.Response) {
		if resp.Err != nil {
			done(local.View{}, resp.Err)
			return
		}
		c := o.server.View().Catalog
		n, services, _ := c.NodeServices(node, nil)
		checks, _ := c.NodeChecks(node, nil)
		done(local.View{Node: n, Services: services, Checks: checks}, nil)
	})
}

func (o localServer) node(name string, done func(*catalog.Node, error)) {
	n, _ := o.server.View().Catalog.Node(name, nil)
	done(n, nil)
}

func (o localServer) instances(service string, done func([]catalog.Instance, error)) {
	instances, _ := o.server.View().Catalog.Instances(service, nil)
	done(instances, nil)
}

func (f *forwarder) hasServer() bool { return len(f.list.Addrs()) > 0 }

func (f *forwarder) write(cmd []byte, done func(state.Result, error)) {
	f.send(request{name: "write", needsLeader: true, data: cmd, serve: func(at *process, reply func(any, error)) {
		localServer{at}.write(cmd, func(r state.Result, err error) { reply(r, err) })
	}}, decodeResponse(done))
}

func (f *forwarder) registered(node string, done func(local.View, error)) {
	f.send(request{name: "registered " + node, readOnly: true, needsLeader: true, data: []byte(node), serve: func(at *process, reply func(any, error)) {
		localServer{at}.registered(node, func(v local.View, err error) { reply(v, err) })
	}}, decodeResponse(done))
}

func (f *forwarder) node(name string, done func(*catalog.Node, error)) {
	f.send(request{name: "node " + name, readOnly: true, data: []byte(name), serve: func(at *process, reply func(any, error)) {
		localServer{at}.node(name, func(n *catalog.Node, err error) { reply(n, err) })
	}}, decodeResponse(done))
}

func (f *forwarder) instances(service string, done func([]catalog.Instance, error)) {
	f.send(request{name: "instances of " + service, readOnly: true, data: []byte(service), serve: func(at *process, reply func(any, error)) {
		localServer{at}.instances(service, func(instances []catalog.Instance, err error) { reply(instances, err) })
	}}, decodeResponse(done))
}

// decodeResponse takes an answer out of the form in which it travelled.
func decodeResponse[T any](done func(T, error)) func([]byte, error) {
	return func(b []byte, err error) {
		var resp T
		if err == nil {
			err = json.Unmarshal(b, &resp)
		}
		done(resp, err)
	}
}
