package world

import (
	"time"

	"praetor/sim/fault"
)

// clock is the clock of one process. It counts from the start of the process,
// as a monotonic clock does, and may run fast or slow. So no server may rely on
// another one's clock showing the same time.
type clock struct {
	start  time.Duration // when the process started, in the world's time
	offset time.Duration // what it showed then
	drift  fault.PPM     // how much faster it runs; negative: slower
}

// skew is the error of a host's clock, from the next start of its agent on.
type skew struct {
	offset      time.Duration // what it shows then
	drift       fault.PPM     // how much faster it runs; negative: slower
	offsetCause *injection    // the step that set the offset, or nil
	driftCause  *injection    // the step that set the drift, or nil
}

// never is a deadline that does not come. It is small enough to add a duration
// to it without overflow.
const never = time.Duration(1 << 60)

// local returns what the clock shows at a time of the world.
func (c clock) local(world time.Duration) time.Duration {
	d := int64(world - c.start)
	return c.offset + time.Duration(d+d/fault.Million*int64(c.drift)+d%fault.Million*int64(c.drift)/fault.Million)
}

// world returns the first time of the world at which the clock shows the local
// time or more.
func (c clock) world(local time.Duration) time.Duration {
	if local >= never {
		return never
	}
	rate := fault.Million + int64(c.drift)
	d := int64(local - c.offset)
	at := c.start + time.Duration(d/rate*fault.Million+d%rate*fault.Million/rate)
	for c.local(at) < local { // the divisions round down
		at++
	}
	return at
}

// cpu delays the events of an agent, which handles them one at a time. A slow
// CPU needs time for each event, and those behind it wait. A stopped one
// handles none, as after SIGSTOP: the clock goes on, and the operating system
// buffers what arrives. For an agent without a cpu, handling an event takes no
// time.
//
//	events    1   2 3        4
//	          v   v v        v
//	handled   1   |<-2->|<-3->|<-4->|
type cpu struct {
	cost           time.Duration // of each event
	freeAt         time.Duration // when it will have finished the current event
	queue          []func()      // events that wait
	packets        int           // how many of them are datagrams
	drainScheduled bool          // an event that calls drain is on the world's queue
	draining       bool          // drain is handling an event
	slow           *injection    // the step that made it slow, or nil
	paused         *injection    // the step that stopped it, or nil
	suspended      *suspension   // the whole machine is suspended; or nil
}

// cpuLoad is the speed of a host's CPU. It outlives the process.
type cpuLoad struct {
	cost  time.Duration // of each event
	cause *injection    // the step that set it, or nil
}

// How much the operating system buffers for an agent that does not read. Beyond
// that, datagrams are dropped and connections stall.
const (
	maxBufferedPackets = 256
	maxBufferedEvents  = 4096
)

// busy reports whether an event of the agent must wait.
func (p *process) busy() bool {
	c := p.cpu
	return c != nil && !c.draining && (c.paused != nil || len(c.queue) > 0 || p.host.world.now < c.freeAt)
}

// buffersFull reports whether the system's buffers for the agent are full.
func (p *process) buffersFull() bool { return p.cpu != nil && len(p.cpu.queue) >= maxBufferedEvents }

// runOrEnqueue calls do at once, or after the waiting events if the agent is busy.
func (p *process) runOrEnqueue(do func()) {
	if p.busy() {
		p.enqueue(do)
		return
	}
	do()
}

// enqueue calls do after all events that are waiting already.
func (p *process) enqueue(do func()) {
	c := p.cpu
	c.slow.effect()
	c.paused.effect()
	c.queue = append(c.queue, do)
	p.scheduleDrain()
}

// enqueuePacket lets a datagram wait if there is room in the buffer. It reports
// whether there was.
func (p *process) enqueuePacket(d *datagram) bool {
	if p.cpu.packets >= maxBufferedPackets {
		d.lose()
		return false
	}
	p.cpu.packets++
	p.enqueue(func() {
		p.cpu.packets--
		d.arrive(p)
	})
	return true
}

// scheduleDrain makes sure that drain is called as soon as the agent can continue.
func (p *process) scheduleDrain() {
	if c := p.cpu; !c.drainScheduled && c.paused == nil && len(c.queue) > 0 {
		c.drainScheduled = true
		p.host.world.at(c.freeAt, p.drain)
	}
}

// drain handles waiting events until one of them takes time.
func (p *process) drain() {
	c, w := p.cpu, p.host.world
	c.drainScheduled = false
	for len(c.queue) > 0 && p.alive() && c.paused == nil && c.freeAt <= w.now {
		do := c.queue[0]
		c.queue = c.queue[1:]
		c.draining = true
		do()
		c.draining = false
	}
	if p.alive() {
		p.scheduleDrain()
	}
}

// charge adds the time that handling one event takes.
func (c *cpu) charge(now time.Duration) {
	if c != nil && c.cost > 0 {
		c.freeAt = max(c.freeAt, now) + c.cost
	}
}

// ensureCPU gives the agent a cpu, if it has none.
func (p *process) ensureCPU() *cpu {
	if p.cpu == nil {
		p.cpu = &cpu{}
	}
	return p.cpu
}

// pause stops the agent on a host for a time, or until resume if how is 0.
func (h *host) pause(d *injection, duration time.Duration) {
	p := h.proc
	if p == nil || p.ensureCPU().paused != nil {
		return
	}
	h.world.logf(h.name, "stands still")
	p.cpu.paused = d
	if duration > 0 {
		h.world.after(duration, func() {
			if p.alive() && p.cpu.paused == d {
				h.resume()
			}
		})
	}
}

// resume lets a stopped agent continue.
func (h *host) resume() {
	if p := h.proc; p != nil && p.cpu != nil && p.cpu.paused != nil {
		h.world.logf(h.name, "goes on, %d events late", len(p.cpu.queue))
		h.recordImpairment()
		p.cpu.paused = nil
		h.world.check.Resumed(p)
		p.cpu.freeAt = max(p.cpu.freeAt, h.world.now)
		p.resumeClock()
		p.scheduleDrain()
	}
}

// setEventCost sets how long an event takes on a host, from now on.
func (h *host) setEventCost(cost time.Duration, d *injection) {
	h.recordImpairment()
	h.load = cpuLoad{cost, d}
	if p := h.proc; p != nil && (cost > 0 || p.cpu != nil) {
		p.ensureCPU().cost, p.cpu.slow = cost, d
	}
}

// suspension is a pause in which the agent's clock stands still as well: the machine
// was suspended, or it is a virtual machine that was paused.
type suspension struct {
	since      time.Duration // the world's time
	detectable bool          // afterwards the wall clock is set, from which the agent learns of the pause
}

// suspend stops the clock of an agent that is already stopped.
func (h *host) suspend(detectable bool) {
	if p := h.proc; p != nil && p.cpu.suspended == nil {
		p.cpu.suspended = &suspension{h.world.now, detectable}
	}
}

// resumeClock lets the clock continue from where it stood.
func (p *process) resumeClock() {
	s := p.cpu.suspended
	if s == nil {
		return
	}
	stoppedAt := p.now()
	p.cpu.suspended = nil
	p.clock.offset -= p.now() - stoppedAt
	if s.detectable && p.server != nil {
		p.server.DropLease(p.now())
		p.applyEffects()
	}
}
