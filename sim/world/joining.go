package world

import (
	"encoding/json"
	"slices"
	"time"

	"praetor/catalog"
	"praetor/internal/agent/services/local"
	"praetor/internal/roster"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/swim"
)

// joining finds the other members when an agent starts, as the real agent does.
// It asks the hosts of its configuration, and those that it knew before its
// restart, a few at once. If none of them answers, it waits and starts again.
// Later it still asks configured hosts that are not members yet.
type joining struct {
	targets  []*host
	asked    int // of the targets, in this round
	ended    int // of those asked: it is known what came of it
	answered int // of those
	wait     time.Duration
	due      bool // next is about to be called
	done     bool
}

// The waits between rounds, of the real agent.
const (
	joinFirst = 500 * time.Millisecond
	joinLast  = 30 * time.Second
)

// joinAtOnce is how many the real agent asks at once.
const joinAtOnce = 8

// begin asks the first host.
func (j *joining) begin(p *process) {
	j.targets = slices.Clone(p.host.spec.joins)
	for _, h := range p.host.known {
		if !slices.Contains(j.targets, h) {
			j.targets = append(j.targets, h)
		}
	}
	j.next(p)
}

// next asks the next hosts.
func (j *joining) next(p *process) {
	j.due = false
	for j.asked < len(j.targets) && j.asked-j.ended < joinAtOnce {
		p.core.Join(p.now(), j.targets[j.asked].gossip)
		j.asked++
	}
	if j.answered == len(j.targets) && p.server != nil {
		p.server.ReleaseBootstrap(p.now())
	}
	switch {
	case j.ended < len(j.targets):
		// the round goes on
	case j.answered > 0 || len(j.targets) == 0:
		j.done = true
		p.later(joinLast, func() { j.mend(p) })
	default:
		j.wait = min(max(2*j.wait, joinFirst), joinLast)
		j.asked, j.ended = 0, 0
		j.due = true
		p.later(j.wait, func() { j.next(p); p.carryOut() })
	}
}

// mend regularly asks the configured hosts that are not members. Agents that
// started while the network was cut may have formed two groups that do not know
// each other. A host may also have moved to another address.
func (j *joining) mend(p *process) {
	for _, h := range p.host.spec.joins {
		if m, known := p.core.Member(h.name); !known || m.Addr != h.gossip {
			p.core.Join(p.now(), h.gossip)
		}
	}
	p.carryOut()
	p.later(joinLast, func() { j.mend(p) })
}

// take handles the results of joins.
func (j *joining) take(p *process, results []swim.JoinResult) {
	if j.done || len(results) == 0 {
		return // they mend, or a scenario asked for them
	}
	for _, r := range results {
		if j.ended = min(j.ended+1, j.asked); r.Err == nil {
			j.answered++
		}
	}
	if !j.due {
		j.due = true
		p.later(0, func() { j.next(p); p.carryOut() })
	}
}

// remember saves on the host which other hosts the agent sees alive, for its next
// start. If it sees none, the host keeps the old list.
func (p *process) remember(ms []swim.Member) {
	var known []*host
	for _, first := range []bool{true, false} { // servers first, as the real agent does
		for _, m := range ms {
			h := p.host.world.hostAt(m.Addr.Addr())
			if h != nil && h != p.host && m.State == swim.Alive && first == roster.AgentOf(m).Server {
				known = append(known, h)
			}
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
