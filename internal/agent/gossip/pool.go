package gossip

import (
	"cmp"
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
	"praetor/internal/agenttags"
	"praetor/internal/datadir"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/metric"
	"praetor/internal/lib/slowlock"
	"praetor/swim"
	"praetor/swim/coordinate"
)

// Pool is this agent's membership in a gossip pool. Every agent is in the LAN pool of
// its datacenter. Servers are also in the WAN pool, which connects the servers of all
// datacenters.
//
//	dc1                              dc2
//	+---------------------------+    +---------------------------+
//	| c1  c2  s1  s2  s3   LAN  |    | c3  s4  s5  s6       LAN  |
//	+---------------------------+    +---------------------------+
//	    s1.dc1  s2.dc1  s3.dc1   WAN   s4.dc2  s5.dc2  s6.dc2
type Pool struct {
	// Loop is the event loop that runs the membership core. On a server, the membership
	// core is part of the server core, and the server's driver takes over the loop.
	Loop   *loop.Loop
	Guard  *Guard
	core   *swim.Pool
	port   *Port
	log    *slog.Logger
	events Events

	SendTime    metric.Distribution              // time to send a batch of packets
	EventCounts [swim.Conflict + 1]atomic.Uint64 // membership events by kind

	// Pending joins, pings and leaves. Only the goroutine that runs Loop accesses them.
	joins   map[netip.AddrPort][]chan error
	pings   map[swim.PingID]chan struct{}
	leaving []chan error

	members atomic.Pointer[[]swim.Member]
	counts  atomic.Pointer[Counts]
	changed chan struct{} // signaled when the members change

	self   swim.Member // this agent as a member
	join   Join
	lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)

	fileMu sync.Mutex // held while writing the known-members file
	left   bool       // the file records that the agent has left
}

// Events holds callbacks that run on the goroutine of Pool.Loop. Any of them may be
// nil.
type Events struct {
	OnChange    func([]swim.Member)              // the members have changed; the list includes pruned ones
	OnReturn    func()                           // other members had marked this agent as failed or left
	OnUserEvent func(swim.UserEvent)             // a user event has arrived
	OnConflict  func(joiner, holder swim.Member) // a node was rejected because its name is taken
}

// Join configures how an agent finds the other members.
type Join struct {
	Targets       []string       // members to contact: "host", "host:port" or an IP address
	Port          int            // for targets without a port
	Dir           *datadir.Dir   // holds File
	File          datadir.File   // stores the members for the next start
	MaxInterval   time.Duration  // maximum time between attempts
	MaxAttempts   int            // maximum number of attempts; 0 means no limit
	RequiredPeers int            // stop once this many members have responded
	Rejoin        bool           // rejoin former members even if the agent had left
	Rand          entropy.Source // randomizes retry times and target order
}

// NewPool returns a Pool that drives core over port.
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

// Run serves the pool's port and keeps the known-members file up to date until ctx is
// done.
func (p *Pool) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { p.persistMembers(ctx) })
	p.port.Run(ctx)
	wg.Wait()
}

// Members returns this agent's view of the members, sorted by name and excluding pruned
// ones.
func (p *Pool) Members() []swim.Member { return *p.members.Load() }

// Counts summarizes the list that Pool.Members returns.
type Counts struct {
	All, Live, Dead, Left int
	LiveServers           int
}

// Counts returns the number of members in each state. They are counted when the members
// change, so monitoring a large pool costs no more than monitoring a small one.
func (p *Pool) Counts() Counts { return *p.counts.Load() }

func countMembers(members []swim.Member) *Counts {
	c := &Counts{All: len(members)}
	for _, m := range members {
		switch {
		case m.State == swim.Dead:
			c.Dead++
		case m.State == swim.Left:
			c.Left++
		case m.State.Live():
			if c.Live++; m.Tags[agenttags.TagRole] == agenttags.RoleServer {
				c.LiveServers++
			}
		}
	}
	return c
}

// LatestMembers is like Members, but returns the latest state of each member, including
// whether it is suspected.
func (p *Pool) LatestMembers(ctx context.Context) (ms []swim.Member, err error) {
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

// Coordinates returns the known network coordinates of the members, by name, excluding
// pruned members. Coordinates are comparable only within one pool.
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

// RTT returns the round-trip time to a member, or 0 if it has not been measured. It
// must be called on the goroutine of p.Loop.
func (p *Pool) RTT(member string) time.Duration { return p.core.RTT(member) }

// SetTags changes the tags that this agent advertises to the pool.
func (p *Pool) SetTags(ctx context.Context, tags map[string]string) (err error) {
	loopErr := p.Loop.Call(ctx, func(now time.Duration) {
		if !maps.Equal(tags, p.core.Self().Tags) {
			err = p.core.SetTags(now, tags)
			p.publishMembers()
		}
	})
	return errors.Join(loopErr, err)
}

// Fire broadcasts a user event to the whole pool, including this agent.
func (p *Pool) Fire(ctx context.Context, event swim.UserEvent) (fired swim.UserEvent, err error) {
	loopErr := p.Loop.Call(ctx, func(now time.Duration) { fired, err = p.core.Fire(now, event) })
	return fired, cmp.Or(loopErr, err)
}

// ApplyEffects applies the effects that the membership core produced. It never blocks.
func (p *Pool) ApplyEffects(e swim.Effects) {
	if len(e.Packets) > 0 {
		start := time.Now()
		p.port.Send(e.Packets)
		p.SendTime.AddSince(start)
	}
	p.port.StartStreams(context.Background(), e.Streams, p.handleStreamReply)
	if len(e.Joins) > 0 && len(e.Events) > 0 {
		p.storeMembers() // see handleStream
	}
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
		if p.events.OnUserEvent != nil {
			p.events.OnUserEvent(u)
		}
	}
}

// handleEvents logs membership events, runs their callbacks and publishes the new
// member list.
func (p *Pool) handleEvents(events []swim.Event) {
	for _, ev := range events {
		m := ev.Member
		p.EventCounts[ev.Kind].Add(1)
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
			p.log.Info("gossip: other members marked this agent as failed or left; announcing that it is alive")
			if p.events.OnReturn != nil {
				p.events.OnReturn()
			}
		case swim.Reaped:
			p.log.Info("gossip: member reaped", "member", m.Name)
		case swim.Conflict:
			p.log.Error("gossip: two live nodes have the same name; rejecting the joining node until one of them is renamed with -node",
				"name", m.Name, "joiner", m.Addr, "joiner_id", m.ID, "holder", ev.Other.Addr, "holder_id", ev.Other.ID)
			if p.events.OnConflict != nil {
				p.events.OnConflict(m, ev.Other)
			}
		}
	}
	if len(events) > 0 {
		p.publishMembers()
	}
}

// publishMembers updates the list that Members returns, and notifies Events.OnChange
// and persistMembers.
func (p *Pool) publishMembers() {
	all := p.storeMembers()
	if p.events.OnChange != nil {
		p.events.OnChange(all)
	}
	slowlock.Wake(p.changed) // wakes persistMembers
}

// storeMembers updates the list that Members returns. It returns all members, even pruned ones.
func (p *Pool) storeMembers() []swim.Member {
	all := p.core.Members()
	listed := slices.DeleteFunc(slices.Clone(all), func(m swim.Member) bool { return m.State == swim.Pruned })
	p.members.Store(&listed)
	p.counts.Store(countMembers(listed))
	return all
}

// handlePacket, handleStream and handleStreamReply pass incoming messages from the port
// to the core.
func (p *Pool) handlePacket(from netip.AddrPort, b []byte) {
	p.Loop.TryPost(func(now time.Duration) { p.core.Packet(now, from, b) })
}

func (p *Pool) handleStream(ctx context.Context, from netip.AddrPort, b []byte) (reply []byte, err error) {
	loopErr := p.Loop.Call(ctx, func(now time.Duration) {
		if reply, err = p.core.StreamRequest(now, from, b); p.core.HasEffects() {
			p.storeMembers() // once a join has returned, both sides list each other
		}
	})
	return reply, cmp.Or(loopErr, err)
}

func (p *Pool) handleStreamReply(id swim.StreamID, b []byte, err error) {
	p.Loop.Post(context.Background(), func(now time.Duration) { p.core.StreamReply(now, id, b, err) })
}

// Leave leaves the pool gracefully, and records in the known-members file that the
// agent has left.
func (p *Pool) Leave(ctx context.Context) error {
	if p.join.Dir != nil {
		k := p.knownMembers()
		k.Left = true
		if err := p.saveMembers(k); err != nil {
			p.log.Warn("agent: failed to record that this agent has left", "error", err)
		}
	}
	return p.announceLeave(ctx)
}

// Restart leaves the pool gracefully and starts over with a new core that knows no
// members yet. It is only for a pool that drives its own core.
func (p *Pool) Restart(ctx context.Context, core *swim.Pool) error {
	if err := p.announceLeave(ctx); err != nil {
		return err
	}
	return p.Loop.Call(ctx, func(time.Duration) {
		p.core = core
		p.publishMembers()
	})
}

// announceLeave announces that this agent is leaving, and waits until enough members
// know.
func (p *Pool) announceLeave(ctx context.Context) error {
	return p.await(ctx, "leave", func(now time.Duration, result chan error) {
		p.leaving = append(p.leaving, result)
		p.core.Leave(now)
	})
}

// await calls start on the loop and waits until ApplyEffects sends to or closes result.
// op names the operation in errors.
func (p *Pool) await(ctx context.Context, op string, start func(now time.Duration, result chan error)) error {
	result := make(chan error, 1)
	err := p.Loop.Post(ctx, func(now time.Duration) { start(now, result) })
	if err != nil {
		return err
	}
	select {
	case err = <-result:
	case <-ctx.Done():
		err = context.Cause(ctx)
	case <-p.Loop.Done:
		return loop.ErrStopped
	}
	if err != nil {
		return fmt.Errorf("%s: %w", op, err)
	}
	return nil
}

// AddFailed adds those of the members that are unknown, as failed. See [swim.Pool.AddFailed].
func (p *Pool) AddFailed(ctx context.Context, members []swim.Member) {
	_ = p.Loop.Call(ctx, func(now time.Duration) { // fails only during shutdown
		for _, m := range members {
			p.core.AddFailed(now, m)
		}
	})
}

// ForceLeave changes the state of a failed member to left.
func (p *Pool) ForceLeave(ctx context.Context, name string, prune bool) error {
	return p.Loop.Do(ctx, func(now time.Duration) error { return p.core.ForceLeave(now, name, prune) })
}
