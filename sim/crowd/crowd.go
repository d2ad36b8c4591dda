package crowd

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"praetor/sim/kernel"
	"praetor/swim"
)

// Config configures a crowd.
type Config struct {
	Members int           // 2 to 60,000
	Seed    uint64        // determines all random choices
	Gossip  swim.Config   // shared by all members; identity fields are filled in
	Delay   time.Duration // minimum datagram latency
	Jitter  time.Duration // maximum additional latency
	Loss    float64       // probability that a datagram is lost, 0 to 1

	// InStep synchronizes the members: all protocol periods start at the same time, as
	// the SWIM paper's analysis assumes.
	InStep bool

	// Tags are the tags of every member. They may be nil.
	Tags map[string]string
}

// Crowd is a pool of members that runs in virtual time.
type Crowd struct {
	cfg     Config
	now     time.Duration
	queue   kernel.Queue
	rand    *rand.Rand // for network delays and losses
	members []*Member
	events  uint64

	// OnEvent, if set, is called with each membership event that a member observes.
	OnEvent func(observer *Member, e swim.Event)
}

// Member is one member and its host.
type Member struct {
	Number int
	Name   string
	Pool   *swim.Pool
	Up     bool

	addr          netip.AddrPort
	nextTick      time.Duration // time of the next scheduled tick
	stall         Stall
	queuedPackets int // datagrams queued during a stall
}

// Stall describes a slow member. From Since to Until, the member is alternately blocked
// for Blocked and running for Awake. The zero value means no stall.
type Stall struct {
	Blocked, Awake, Since, Until time.Duration

	// Messages limits the stall to sending and receiving messages, while timers keep
	// running (lifeguard V). Otherwise the member gets no CPU at all.
	Messages bool
}

// socketBufferPackets is the number of datagrams that can be queued for a stalled member.
// Linux's default buffer of 212,992 bytes holds about that many small ones.
const socketBufferPackets = 256

// resumeTime returns when the member next runs, which is now if it is not blocked.
func (s *Stall) resumeTime(now time.Duration) time.Duration {
	if s.Blocked == 0 || now < s.Since || now >= s.Until {
		return now
	}
	if phase := (now - s.Since) % (s.Blocked + s.Awake); phase < s.Blocked {
		return now - phase + s.Blocked
	}
	return now
}

// New returns a pool whose members all know each other. It panics if swim rejects the
// configuration.
func New(cfg Config) *Crowd {
	c := &Crowd{cfg: cfg, rand: rand.New(rand.NewPCG(cfg.Seed, 1))}
	var all []*swim.Pool
	for i := range cfg.Members {
		all = append(all, c.add(i).Pool)
	}
	for _, m := range c.members {
		m.Pool.Learn(0, all)
		c.scheduleTick(m)
	}
	return c
}

// add creates a member that knows no other members.
func (c *Crowd) add(i int) *Member {
	g := c.cfg.Gossip
	g.Name = fmt.Sprintf("node-%05d", i)
	g.ID = fmt.Sprintf("00000000-0000-4000-8000-%012d", i)
	g.Addr = netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)}), 8301)
	g.Tags = c.cfg.Tags
	// Stream 1 belongs to the network, so the members' streams start at 2.
	g.Rand = rand.New(rand.NewPCG(c.cfg.Seed, uint64(i)+2))
	if c.cfg.InStep {
		g.FirstProbe = g.ProbeInterval
	}
	pool, err := swim.New(0, g)
	if err != nil {
		panic(err)
	}
	m := &Member{Number: i, Name: g.Name, Pool: pool, Up: true, addr: g.Addr, nextTick: swim.Never}
	c.members = append(c.members, m)
	return m
}

// Members returns all members, including those that are down. The caller must not
// change the slice.
func (c *Crowd) Members() []*Member { return c.members }

// Now returns the virtual time.
func (c *Crowd) Now() time.Duration { return c.now }

// Events returns the number of events handled so far: datagrams, ticks and stream
// exchanges.
func (c *Crowd) Events() uint64 { return c.events }

// Kill stops member i.
func (c *Crowd) Kill(i int) { c.members[i].Up = false }

// SetTags changes the tags of member i, which gossips the update to all others.
func (c *Crowd) SetTags(i int, tags map[string]string) {
	m := c.members[i]
	if err := m.Pool.SetTags(c.now, tags); err != nil {
		panic(err) // the caller passed invalid tags
	}
	c.applyEffects(m)
}

// Stall applies a stall to member i.
func (c *Crowd) Stall(i int, s Stall) { c.members[i].stall = s }

// Run handles all events up to time end.
func (c *Crowd) Run(end time.Duration) { c.RunUntil(end, func() bool { return false }) }

// RunUntil advances time until condition returns true or time reaches end. It returns
// the last result of condition.
func (c *Crowd) RunUntil(end time.Duration, condition func() bool) bool {
	for !condition() {
		if at, ok := c.queue.Next(); !ok || at > end {
			c.now = max(c.now, end)
			return condition()
		}
		e := c.queue.Take()
		c.now = e.At
		e.Do()
	}
	return true
}

// handle handles one event, or postpones it if its member is stalled.
func (c *Crowd) handle(e *event) {
	m := e.to
	if !m.Up {
		if e.kind == eventRequest {
			c.schedule(e.from, event{at: c.now + c.latency(), kind: eventReply, id: e.id})
		}
		return
	}
	if e.kind == eventTick && e.at != m.nextTick {
		return // superseded by a rescheduled tick
	}
	if at := m.stall.resumeTime(c.now); at > c.now && !(e.kind == eventTick && m.stall.Messages) {
		c.postpone(m, e, at)
		return
	}
	c.events++
	switch e.kind {
	case eventTick:
		m.nextTick = swim.Never
		m.Pool.Tick(c.now)
	case eventPacket:
		if e.postponed {
			m.queuedPackets--
		}
		m.Pool.Packet(c.now, e.from.addr, e.data)
	case eventRequest:
		resp, _ := m.Pool.StreamRequest(c.now, e.from.addr, e.data)
		c.schedule(e.from, event{at: c.now + c.latency(), kind: eventReply, id: e.id, data: resp})
	case eventReply:
		var err error
		if e.data == nil {
			err = errRefused
		}
		m.Pool.StreamReply(c.now, e.id, e.data, err)
	}
	c.applyEffects(m)
}

var errRefused = errors.New("connection refused")

// postpone requeues an event for the time when its stalled member resumes.
func (c *Crowd) postpone(m *Member, e *event, at time.Duration) {
	switch {
	case e.kind == eventTick:
		m.nextTick = at
	case e.kind == eventPacket && !e.postponed:
		if m.queuedPackets >= socketBufferPackets {
			return
		}
		m.queuedPackets++
	}
	e.at, e.postponed = at, true
	c.enqueue(*e)
}

// applyEffects applies a member's pending effects.
func (c *Crowd) applyEffects(m *Member) {
	if m.Pool.HasEffects() {
		e := m.Pool.Effects()
		for i := range e.Packets {
			c.send(m, &e.Packets[i])
		}
		for _, s := range e.Streams {
			if to := c.memberAt(s.To); to != nil {
				// A request takes two datagram latencies and its response takes one;
				// see the package comment.
				c.schedule(to, event{
					at: m.stall.resumeTime(c.now) + 2*c.latency(), kind: eventRequest, from: m, id: s.ID, data: s.Data,
				})
			}
		}
		if c.OnEvent != nil {
			for _, ev := range e.Events {
				c.OnEvent(m, ev)
			}
		}
	}
	c.scheduleTick(m)
}

// send sends a datagram, which may be lost.
func (c *Crowd) send(from *Member, p *swim.Packet) {
	latency, lost := c.latency(), c.rand.Float64() < c.cfg.Loss
	if to := c.memberAt(p.To); to != nil && !lost {
		c.schedule(to, event{at: from.stall.resumeTime(c.now) + latency, kind: eventPacket, from: from, data: p.Data})
	}
}

// memberAt returns the member with the address, or nil.
func (c *Crowd) memberAt(a netip.AddrPort) *Member {
	b := a.Addr().As4()
	if i := int(b[1])<<16 | int(b[2])<<8 | int(b[3]); i < len(c.members) {
		return c.members[i]
	}
	return nil
}

func (c *Crowd) schedule(to *Member, e event) {
	e.to = to
	c.enqueue(e)
}

func (c *Crowd) latency() time.Duration {
	if c.cfg.Jitter <= 0 {
		return c.cfg.Delay
	}
	return c.cfg.Delay + time.Duration(c.rand.Int64N(int64(c.cfg.Jitter)))
}

// scheduleTick ensures that a tick is queued for the member's next deadline.
func (c *Crowd) scheduleTick(m *Member) {
	if deadline := m.Pool.Deadline(); deadline < m.nextTick {
		m.nextTick = max(deadline, c.now)
		c.schedule(m, event{at: m.nextTick, kind: eventTick})
	}
}
