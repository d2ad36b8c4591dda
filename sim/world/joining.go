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

// joining drives package join when an agent starts. It asks the hosts of its
// configuration, and those that it knew before its restart.
//
// A strict run paces the requests as the agent does. Other runs ask all targets
// without a stagger, so that their clusters form at once.
type joining struct {
	targets []*host
	round   join.Round
	failed  bool // a request of this round
	wait    time.Duration
	calls   int  // of next; a stagger is void after a later call
	resting bool // between rounds, or after the last
}

// joinLast is the agent's default for the longest wait between rounds.
const joinLast = 30 * time.Second

// begin starts the first round.
func (j *joining) begin(p *process) {
	j.targets = slices.Clone(p.host.spec.joins)
	for _, h := range p.host.known {
		if !slices.Contains(j.targets, h) {
			j.targets = append(j.targets, h)
		}
	}
	j.startRound(p)
}

func (j *joining) startRound(p *process) {
	j.round, j.failed, j.resting = join.Round{Targets: len(j.targets), Enough: len(j.targets)}, false, false
	if p.host.world.check.IsStrict() {
		j.round.Enough = join.Enough(p.server != nil)
	}
	j.next(p)
}

// next asks the next hosts, or ends the round.
func (j *joining) next(p *process) {
	if j.resting {
		return
	}
	j.calls++
	for i, ok := j.round.Next(); ok; i, ok = j.round.Next() {
		p.core.Join(p.now(), j.targets[i].gossip)
		if call := j.calls; p.host.world.check.IsStrict() {
			p.later(join.Stagger, func() {
				if j.calls == call && !j.resting {
					j.next(p)
					p.carryOut()
				}
			})
			break
		}
	}
	if j.resting = j.round.Done(); !j.resting {
		return
	}
	if !j.failed && p.server != nil {
		p.server.ReleaseBootstrap(p.now())
	}
	if j.round.Joined > 0 || !j.failed {
		p.later(joinLast, func() { j.mend(p) })
		return
	}
	j.wait = join.Backoff(j.wait, joinLast)
	p.later(j.wait, func() { j.startRound(p); p.carryOut() })
}

// mend regularly asks the configured hosts that are missing from the members.
func (j *joining) mend(p *process) {
	var addrs []netip.AddrPort
	for _, h := range p.host.spec.joins {
		addrs = append(addrs, h.gossip)
	}
	for _, a := range join.Missing(p.core.Members(), addrs, nil) {
		p.core.Join(p.now(), a)
	}
	p.carryOut()
	p.later(joinLast, func() { j.mend(p) })
}

// take handles the results of joins.
func (j *joining) take(p *process, results []swim.JoinResult) {
	if j.resting || len(results) == 0 {
		return // they mend, or a scenario asked for them
	}
	for _, r := range results {
		j.round.Ended(r.Err == nil)
		j.failed = j.failed || r.Err != nil
	}
	p.later(0, func() { j.next(p); p.carryOut() })
}

// remember saves on the host which other hosts the agent sees alive, for its next
// start. If it sees none, the host keeps the old list.
func (p *process) remember(ms []swim.Member) {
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

// servers is what an agent itself asks of the servers: where to put its services
// and checks, and what DNS shall answer. On a server it is a look into its own
// state; a client asks over the network. done is called once, unless the process
// ends before.
type servers interface {
	// known reports whether there is a server to ask.
	known() bool
	// write puts a command into the log.
	write(cmd []byte, done func(state.Result, error))
	// registered finds what the catalog holds of a node, not stale.
	registered(node string, done func(local.View, error))
	// node and instances find what a server's catalog holds, stale.
	node(name string, done func(*catalog.Node, error))
	instances(service string, done func([]catalog.Instance, error))
}

var (
	_ servers = ownServer{}
	_ servers = (*forwarder)(nil)
)

// ownServer is the cluster as a server sees it.
type ownServer struct{ *process }

func (o ownServer) known() bool { return true }

func (o ownServer) write(cmd []byte, done func(state.Result, error)) {
	o.submit(cmd, func(a server.Answer) { done(a.Result, a.Err) })
}

func (o ownServer) registered(node string, done func(local.View, error)) {
	o.read(state.Default, func(a server.Answer) {
		if a.Err != nil {
			done(local.View{}, a.Err)
			return
		}
		c := o.server.View().Catalog
		n, services, _ := c.NodeServices(node, nil)
		checks, _ := c.NodeChecks(node, nil)
		done(local.View{Node: n, Services: services, Checks: checks}, nil)
	})
}

func (o ownServer) node(name string, done func(*catalog.Node, error)) {
	n, _ := o.server.View().Catalog.Node(name, nil)
	done(n, nil)
}

func (o ownServer) instances(service string, done func([]catalog.Instance, error)) {
	is, _ := o.server.View().Catalog.Instances(service, nil)
	done(is, nil)
}

func (f *forwarder) known() bool { return len(f.list.Addrs()) > 0 }

func (f *forwarder) write(cmd []byte, done func(state.Result, error)) {
	f.ask(request{name: "write", leader: true, data: cmd, serve: func(at *process, reply func(any, error)) {
		ownServer{at}.write(cmd, func(r state.Result, err error) { reply(r, err) })
	}}, decodeAnswer(done))
}

func (f *forwarder) registered(node string, done func(local.View, error)) {
	f.ask(request{name: "registered " + node, reads: true, leader: true, data: []byte(node), serve: func(at *process, reply func(any, error)) {
		ownServer{at}.registered(node, func(v local.View, err error) { reply(v, err) })
	}}, decodeAnswer(done))
}

func (f *forwarder) node(name string, done func(*catalog.Node, error)) {
	f.ask(request{name: "node " + name, reads: true, data: []byte(name), serve: func(at *process, reply func(any, error)) {
		ownServer{at}.node(name, func(n *catalog.Node, err error) { reply(n, err) })
	}}, decodeAnswer(done))
}

func (f *forwarder) instances(service string, done func([]catalog.Instance, error)) {
	f.ask(request{name: "instances of " + service, reads: true, data: []byte(service), serve: func(at *process, reply func(any, error)) {
		ownServer{at}.instances(service, func(is []catalog.Instance, err error) { reply(is, err) })
	}}, decodeAnswer(done))
}

// decodeAnswer takes an answer out of the form in which it travelled.
func decodeAnswer[T any](done func(T, error)) func([]byte, error) {
	return func(b []byte, err error) {
		var answer T
		if err == nil {
			err = json.Unmarshal(b, &answer)
		}
		done(answer, err)
	}
}
