package gossip

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/agent/loop"
	"praetor/internal/driver/join"
	"praetor/internal/lib/entropy"
	"praetor/swim"
	"praetor/swim/coordinate"
)

// Pool is this agent's membership in a gossip pool. Each agent is in the LAN
// pool of its datacenter. Servers are also in the WAN pool, which joins the
// servers of all datacenters.
//
//	dc1                              dc2
//	+---------------------------+    +---------------------------+
//	| c1  c2  s1  s2  s3   LAN  |    | c3  s4  s5  s6       LAN  |
//	+---------------------------+    +---------------------------+
//	    s1.dc1  s2.dc1  s3.dc1   WAN   s4.dc2  s5.dc2  s6.dc2
type Pool struct {
	// Loop runs the membership core. On a server, that core is a part of the
	// server's core, and the server's driver takes over the loop.
	Loop   *loop.Loop
	Guard  *Guard
	core   *swim.Pool
	port   *Port
	log    *slog.Logger
	events Events

	// Joins, pings and leaves that wait for their outcome. Only the loop uses them.
	joins   map[netip.AddrPort][]chan error
	pings   map[swim.PingID]chan struct{}
	leaving []chan struct{}

	members atomic.Pointer[[]swim.Member]
	changed chan struct{} // receives a value when the members have changed

	self   swim.Member // this agent as a member
	join   Join
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)

	fileMu sync.Mutex // held while the file of members is written
	left   bool       // the file says that the agent has left
}

// Events are functions that are called on the pool's loop. Each may be nil.
type Events struct {
	Changed   func([]swim.Member)              // the members have changed; the list includes pruned ones
	Returned  func()                           // the others had believed that this agent was gone
	UserEvent func(swim.UserEvent)             // a user event has arrived
	Conflict  func(joiner, holder swim.Member) // a node was kept out because its name is taken
}

// Join says how an agent finds the other members.
type Join struct {
	Targets  []string       // the members to ask: "host", "host:port" or an IP address
	Port     int            // for targets without a port
	File     string         // keeps the members for the next start; "" means no file
	Every    time.Duration  // longest time between attempts
	Attempts int            // give up after so many; 0 means never
	Enough   int            // stop asking once so many members have answered
	Rejoin   bool           // rejoin former members even if the agent had left
	Rand     entropy.Source // spreads the attempts over time and over the targets
}

// NewPool returns the agent's membership in the pool of the given core.
func NewPool(c loop.Clock, core *swim.Pool, port *Port, j Join, events Events, log *slog.Logger) *Pool {
	p := &Pool{
		Loop: loop.New(c), Guard: port.Guard, core: core, port: port, log: log, self: core.Self(), join: j,
		joins:   map[netip.AddrPort][]chan error{},
		pings:   map[swim.PingID]chan struct{}{},
		changed: make(chan struct{}, 1),
		lookup:  port.net.LookupNetIP,
	}
	p.Loop.Tick = func(now time.Duration) { p.core.Tick(now) }
	p.Loop.Deadline = func() time.Duration { return p.core.Deadline() }
	p.Loop.Flush = func(time.Duration) { p.ApplyEffects(p.core.Effects()) }
	port.Packet, port.Stream = p.handlePacket, p.handleStream
	p.publishMembers()
	p.events = events
	return p
}

// Run serves the pool's port and keeps the file of members up to date, until
// ctx ends.
func (p *Pool) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { p.persistMembers(ctx) })
	p.port.Run(ctx)
	wg.Wait()
}

// Members returns the members as this agent sees them, except the pruned ones.
func (p *Pool) Members() []swim.Member { return *p.members.Load() }

// Suspicions returns the members like Members, but with their latest state,
// which also says who is suspected.
func (p *Pool) Suspicions(ctx context.Context) (ms []swim.Member, err error) {
	err = p.Loop.Call(ctx, func(time.Duration) { ms = slices.Clone(p.core.Members()) })
	return ms, err
}

// Stats returns the pool's counters. It fails when the agent is stopping.
func (p *Pool) Stats(ctx context.Context) (st swim.Stats, err error) {
	err = p.Loop.Call(ctx, func(time.Duration) { st = p.core.Stats() })
	return st, err
}

// Coordinate returns this agent's network coordinate. If ok is false, it has
// none yet.
func (p *Pool) Coordinate(ctx context.Context) (c coordinate.Coordinate, ok bool, err error) {
	err = p.Loop.Call(ctx, func(time.Duration) { c, ok = p.core.Coordinate() })
	return c, ok, err
}

// Coordinates returns the network coordinates of all listed members of which one
// is known, by name. Only coordinates of one pool can be compared.
func (p *Pool) Coordinates(ctx context.Context) (map[string]coordinate.Coordinate, error) {
	all := map[string]coordinate.Coordinate{}
	err := p.Loop.Call(ctx, func(time.Duration) {
		for _, m := range p.Members() {
			if c, ok := p.core.CoordinateOf(m.Name); ok {
				all[m.Name] = c
			}
		}
	})
	return all, err
}

// RTT returns how long a round trip to a member takes, or 0 if that was not
// measured. Only the pool's loop may call it.
func (p *Pool) RTT(member string) time.Duration { return p.core.RTT(member) }

// SetTags changes what this agent tells the group about itself.
func (p *Pool) SetTags(ctx context.Context, tags map[string]string) (err error) {
	loopErr := p.Loop.Call(ctx, func(now time.Duration) {
		if !maps.Equal(tags, p.core.Self().Tags) {
			err = p.core.SetTags(now, tags)
			p.publishMembers()
		}
	})
	return errors.Join(loopErr, err)
}

// Fire sends a user event to the whole group, including this agent.
func (p *Pool) Fire(ctx context.Context, e swim.UserEvent) (fired swim.UserEvent, err error) {
	if e := p.Loop.Call(ctx, func(now time.Duration) { fired, err = p.core.Fire(now, e) }); e != nil {
		return fired, e
	}
	return fired, err
}

// ApplyEffects does what the membership core asks for. It never waits.
func (p *Pool) ApplyEffects(e swim.Effects) {
	p.port.Send(e.Packets)
	p.port.StartStreams(context.Background(), e.Streams, p.handleStreamReply)
	for _, j := range e.Joins {
		for _, c := range p.joins[j.Addr] {
			c <- j.Err
		}
		delete(p.joins, j.Addr)
	}
	p.completePings(e.Acks)
	if e.Left {
		for _, c := range p.leaving {
			close(c)
		}
		p.leaving = nil
	}
	p.handleEvents(e.Events)
	for _, u := range e.UserEvents {
		if p.events.UserEvent != nil {
			p.events.UserEvent(u)
		}
	}
}

// handleEvents logs what has happened to the members.
func (p *Pool) handleEvents(events []swim.Event) {
	for _, ev := range events {
		m := ev.Member
		switch ev.Kind {
		case swim.Joined:
			p.log.Info("gossip: member joined", "member", m.Name, "addr", m.Addr)
		case swim.Failed:
			p.log.Warn("gossip: member failed", "member", m.Name, "addr", m.Addr)
		case swim.Departed:
			p.log.Info("gossip: member left", "member", m.Name, "addr", m.Addr, "pruned", m.State == swim.Pruned)
		case swim.Updated:
			p.log.Debug("gossip: member updated", "member", m.Name, "addr", m.Addr)
		case swim.Returned:
			p.log.Info("gossip: the others had this agent for failed or gone; they hear that it is here")
			if p.events.Returned != nil {
				p.events.Returned()
			}
		case swim.Reaped:
			p.log.Info("gossip: member forgotten", "member", m.Name)
		case swim.Conflict:
			p.log.Error("gossip: two live nodes have one name; the newcomer is kept out until one of them gets another -node",
				"name", m.Name, "newcomer", m.Addr, "newcomer_id", m.ID, "holder", ev.Other.Addr, "holder_id", ev.Other.ID)
			if p.events.Conflict != nil {
				p.events.Conflict(m, ev.Other)
			}
		}
	}
	if len(events) > 0 {
		p.publishMembers()
	}
}

func (p *Pool) publishMembers() {
	all := p.core.Members()
	listed := slices.DeleteFunc(slices.Clone(all), func(m swim.Member) bool { return m.State == swim.Pruned })
	p.members.Store(&listed)
	if p.events.Changed != nil {
		p.events.Changed(all)
	}
	select {
	case p.changed <- struct{}{}: // wakes persistMembers
	default:
	}
}

// handlePacket, stream and handleStreamReply pass what arrives at the port to the core.
func (p *Pool) handlePacket(from netip.AddrPort, b []byte) {
	p.Loop.TryPost(func(now time.Duration) { p.core.Packet(now, from, b) })
}

func (p *Pool) handleStream(ctx context.Context, from netip.AddrPort, b []byte) (reply []byte, err error) {
	if e := p.Loop.Call(ctx, func(now time.Duration) { reply, err = p.core.StreamRequest(now, from, b) }); e != nil {
		return nil, e
	}
	return reply, err
}

func (p *Pool) handleStreamReply(id swim.StreamID, b []byte, err error) {
	p.Loop.Post(context.Background(), func(now time.Duration) { p.core.StreamReply(now, id, b, err) })
}

// Leave leaves the pool in good order. It also notes in the file of members
// that the agent has left.
func (p *Pool) Leave(ctx context.Context) error {
	if p.join.File != "" {
		k := knownMembers{Left: true, Addrs: join.Known(p.Members(), p.self.Name)}
		if err := p.saveMembers(k); err != nil {
			p.log.Warn("agent: cannot remember to have left", "error", err)
		}
	}
	return p.announceLeave(ctx)
}

// Restart leaves the group in good order and begins anew with another core, which
// knows nobody yet. It is for a pool that runs its core itself.
func (p *Pool) Restart(ctx context.Context, core *swim.Pool) error {
	if err := p.announceLeave(ctx); err != nil {
		return err
	}
	return p.Loop.Call(ctx, func(time.Duration) {
		p.core = core
		p.publishMembers()
	})
}

// announceLeave tells the group that this agent leaves. It waits until enough
// members know.
func (p *Pool) announceLeave(ctx context.Context) error {
	c := make(chan struct{})
	err := p.Loop.Post(ctx, func(now time.Duration) {
		p.leaving = append(p.leaving, c)
		p.core.Leave(now)
	})
	if err != nil {
		return err
	}
	select {
	case <-c:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("leave: %w", context.Cause(ctx))
	case <-p.Loop.Done:
		return loop.ErrStopped
	}
}

// ForceLeave changes the state of a failed member to left.
func (p *Pool) ForceLeave(ctx context.Context, name string, prune bool) (err error) {
	if e := p.Loop.Call(ctx, func(now time.Duration) { err = p.core.ForceLeave(now, name, prune) }); e != nil {
		return e
	}
	return err
}
