package world

import (
	"time"

	"praetor/sim/fault"
)

// A clock is the clock of one process. Like a monotonic clock, it counts from the start
// of the process. It may run fast or slow, so servers cannot assume that their clocks
// agree.
type clock struct {
	start  time.Duration // world time at which the process started
	offset time.Duration // the clock's reading at start
	drift  fault.PPM     // positive if fast, negative if slow
}

// skew is the error of a host's clock. It takes effect when the agent next starts.
type skew struct {
	offset      time.Duration // the clock's reading at start
	drift       fault.PPM     // positive if fast, negative if slow
	offsetCause *injection    // the step that set the offset, or nil
	driftCause  *injection    // the step that set the drift, or nil
}

// never is a deadline that is never reached. It is small enough that adding a duration
// to it does not overflow.
const never = time.Duration(1 << 60)

// toLocal converts a world time to the clock's reading.
func (c clock) toLocal(worldTime time.Duration) time.Duration {
	d := int64(worldTime - c.start)
	// Add d*drift/Million, computed in two parts to avoid overflow.
	return c.offset + time.Duration(d+d/fault.Million*int64(c.drift)+d%fault.Million*int64(c.drift)/fault.Million)
}

// epoch is the date at which every simulation starts.
var epoch = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// wallClock returns the date at which the process's clock reads local. It is wrong by the
// clock's offset and drift.
func (p *process) wallClock(local time.Duration) time.Time { return epoch.Add(p.clock.start + local) }

// toWorld returns the earliest world time at which the clock reads at least local.
func (c clock) toWorld(local time.Duration) time.Duration {
	if local >= never {
		return never
	}
	rate := fault.Million + int64(c.drift)
	d := int64(local - c.offset)
	at := c.start + time.Duration(d/rate*fault.Million+d%rate*fault.Million/rate)
	for c.toLocal(at) < local { // the divisions round down
		at++
	}
	return at
}

// A cpu delays an agent's events, which are handled one at a time. On a slow CPU each
// event takes time and later events wait. A paused CPU handles no events, as after
// SIGSTOP: the clock keeps running and the operating system buffers incoming data. If
// an agent has no cpu, its events take no time.
//
//	events    1   2 3        4
//	          v   v v        v
//	handled   1   |<-2->|<-3->|<-4->|
type cpu struct {
	cost           time.Duration // time per event
	freeAt         time.Duration // when the current event finishes
	queue          []func()      // waiting events
	packets        int           // number of datagrams in queue
	drainScheduled bool          // a call to drain is in the world's queue
	draining       bool          // drain is handling an event
	slowCause      *injection    // the step that made it slow, or nil
	pauseCause     *injection    // the step that paused it, or nil
	suspended      *suspension   // non-nil while the whole machine is suspended
}

// cpuLoad describes the speed of a host's CPU. It outlives the process.
type cpuLoad struct {
	cost  time.Duration // time per event
	cause *injection    // the step that set it, or nil
}

// Limits on how much the operating system buffers for an agent that is not reading.
// Beyond them, datagrams are dropped and connections stall.
const (
	maxBufferedPackets = 256
	maxBufferedEvents  = 4096
)

// busy reports whether a new event would have to wait.
func (p *process) busy() bool {
	c := p.cpu
	if c == nil || c.draining {
		return false
	}
	return c.pauseCause != nil || len(c.queue) > 0 || p.host.world.now < c.freeAt
}

// buffersFull reports whether the operating system's buffers for the agent are full.
func (p *process) buffersFull() bool { return p.cpu != nil && len(p.cpu.queue) >= maxBufferedEvents }

// runOrEnqueue calls do immediately, or enqueues it if the agent is busy.
func (p *process) runOrEnqueue(do func()) {
	if p.busy() {
		p.enqueue(do)
		return
	}
	do()
}

// enqueue arranges to call do after all events that are already waiting.
func (p *process) enqueue(do func()) {
	c := p.cpu
	c.slowCause.recordEffect()
	c.pauseCause.recordEffect()
	c.queue = append(c.queue, do)
	p.scheduleDrain()
}

// enqueuePacket enqueues a datagram, or drops it if the buffer is full. It reports
// whether the datagram was enqueued.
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

// scheduleDrain ensures that drain is called as soon as the agent can handle another
// event.
func (p *process) scheduleDrain() {
	if c := p.cpu; !c.drainScheduled && c.pauseCause == nil && len(c.queue) > 0 {
		c.drainScheduled = true
		p.host.world.at(c.freeAt, p.drain)
	}
}

// drain handles waiting events until one of them takes time.
func (p *process) drain() {
	c, w := p.cpu, p.host.world
	c.drainScheduled = false
	for len(c.queue) > 0 && p.alive() && c.pauseCause == nil && c.freeAt <= w.now {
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

// charge keeps the CPU busy for the time that one event takes.
func (c *cpu) charge(now time.Duration) {
	if c != nil && c.cost > 0 {
		c.freeAt = max(c.freeAt, now) + c.cost
	}
}

// ensureCPU returns the agent's cpu, creating it if necessary.
func (p *process) ensureCPU() *cpu {
	if p.cpu == nil {
		p.cpu = &cpu{}
	}
	return p.cpu
}

// pause pauses the host's agent for the given duration. If the duration is 0, the agent
// stays paused until resume is called.
func (h *host) pause(inj *injection, duration time.Duration) {
	p := h.proc
	if p == nil || p.ensureCPU().pauseCause != nil {
		return
	}
	h.world.logf(h.name, "pauses")
	p.cpu.pauseCause = inj
	if duration > 0 {
		h.world.after(duration, func() {
			if p.alive() && p.cpu.pauseCause == inj {
				h.resume()
			}
		})
	}
}

// resume resumes a paused agent.
func (h *host) resume() {
	if p := h.proc; p != nil && p.cpu != nil && p.cpu.pauseCause != nil {
		h.world.logf(h.name, "resumes with %d queued events", len(p.cpu.queue))
		h.recordImpairment()
		p.cpu.pauseCause = nil
		h.world.check.Resumed(p)
		p.cpu.freeAt = max(p.cpu.freeAt, h.world.now)
		p.resumeClock()
		p.scheduleDrain()
	}
}

// setEventCost sets how long the host takes to handle each event.
func (h *host) setEventCost(cost time.Duration, inj *injection) {
	h.recordImpairment()
	h.load = cpuLoad{cost, inj}
	if p := h.proc; p != nil && (cost > 0 || p.cpu != nil) {
		p.ensureCPU().cost, p.cpu.slowCause = cost, inj
	}
}

// A suspension is a pause during which the agent's clock also stops, as when a machine
// is suspended or a virtual machine is paused.
type suspension struct {
	since      time.Duration // in world time
	detectable bool          // the wall clock is corrected afterward, which reveals the pause to the agent
}

// suspend stops the clock of an agent that is already paused.
func (h *host) suspend(detectable bool) {
	if p := h.proc; p != nil && p.cpu.suspended == nil {
		p.cpu.suspended = &suspension{h.world.now, detectable}
	}
}

// resumeClock restarts a suspended clock from the reading at which it stopped.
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
