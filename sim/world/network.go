package world

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"time"

	"praetor/sim/fault"
	"praetor/sim/kernel"
)

// profile describes the quality of a link: its delay, its bandwidth and how often
// packets are lost or damaged.
type profile struct {
	delay          time.Duration                 // the shortest time that a packet takes
	jitter         time.Duration                 // a random extra time of up to this, so datagrams overtake each other
	bandwidth      int64                         // bytes a second; 0: no limit
	rates          [fault.NetworkRates]fault.PPM // the probability of each fault, for each packet
	delayCause     *injection                    // the step that made the link slower than a LAN, or nil
	bandwidthCause *injection                    // the step that limited its bandwidth, or nil
}

// lanProfile is the profile of a good local network.
var lanProfile = profile{delay: 300 * time.Microsecond, jitter: 400 * time.Microsecond}

// wanProfile is the profile of a good network between two datacenters.
var wanProfile = profile{delay: 20 * time.Millisecond, jitter: 2 * time.Millisecond}

// SlowerLAN returns the step that makes all links take the given percentage of
// the time that a good local network takes.
func SlowerLAN(percent int) string {
	p := time.Duration(percent)
	return fmt.Sprintf("network delay=%v jitter=%v", lanProfile.delay*p/100, lanProfile.jitter*p/100)
}

// slowerThan reports whether a packet may take longer than with profile o.
func (f *profile) slowerThan(o profile) bool { return f.delay+f.jitter > o.delay+o.jitter }

// network holds the settings that all links share.
type network struct {
	base     profile // for links without a profile of their own
	topology topology
}

// link carries packets from one host to another, in this direction only.
type link struct {
	linkFaults
	world        *world
	from, to     *host
	override     *profile        // nil: the network's profile applies
	distance     time.Duration   // the delay that the topology adds
	planned      []*plannedFault // faults for single packets that have not been sent yet
	wire         wire
	rand         *rand.Rand // for the latency of connections
	datagramRand *rand.Rand // for the latency of datagrams, so that one more of them changes no connection
	streams      faultStreams
}

// wire is the state that earlier packets left on a link.
type wire struct {
	freeAt     time.Duration // when the packets that wait for bandwidth will have been sent
	inBurst    bool          // a burst of losses is under way
	lost       int           // packets lost in this burst
	sent       uint64        // number of datagrams sent
	maxArrived uint64        // the highest number of a datagram that arrived
}

func newLink(from, to *host) *link {
	w, name := from.world, "link "+from.name+" "+to.name
	l := &link{world: w, from: from, to: to, distance: w.net.topology.between(from, to), rand: kernel.Stream(w.seed, name), datagramRand: kernel.Stream(w.seed, name+" datagrams"), streams: faultStreams{name: name}}
	if l.leavesDatacenter() {
		l.override = &wanProfile
	}
	return l
}

// leavesDatacenter reports whether the link goes from one datacenter to another.
func (l *link) leavesDatacenter() bool {
	return l.world.datacenters > 0 && l.from.group != l.to.group
}

func (l *link) profile() *profile {
	if l.override != nil {
		return l.override
	}
	return &l.world.net.base
}

// roll draws whether a fault strikes a packet.
func (l *link) roll(f fault.Kind) bool { return l.streams.roll(l.world, f, l.profile().rates[f]) }

// How late a packet is that was held back or had to queue in a router. Queueing
// delays have a heavy tail: each doubling is half as likely as the one before.
const (
	minReorderDelay      = 2 * time.Millisecond
	datagramReorderRange = 1500 * time.Millisecond // for a datagram
	streamReorderRange   = 30 * time.Millisecond   // for a TCP packet, which delays all packets behind it
	minTailDelay         = 20 * time.Millisecond
	maxTailDoublings     = 7 // at most, which makes 2.56 s
)

// latency draws how long a packet of the given size takes.
func (l *link) latency(size int) time.Duration { return l.tailDelay() + l.baseLatency(l.rand, size) }

// baseLatency draws from r how long a packet takes if no fault strikes it.
func (l *link) baseLatency(r *rand.Rand, size int) time.Duration {
	p := l.profile()
	d := kernel.Uniform(r, p.delay, p.jitter)
	if d > lanProfile.delay+lanProfile.jitter {
		p.delayCause.effect()
	}
	return d + l.distance + l.bandwidthDelay(size)
}

// tailDelay draws how long a packet queues in a router: mostly 0.
func (l *link) tailDelay() time.Duration {
	if !l.roll(fault.Tail) {
		return 0
	}
	l.world.ledger.Effect(fault.Tail)
	return minTailDelay << min(bits.TrailingZeros64(l.streams.stream(l.world, fault.Tail).Uint64()), maxTailDoublings)
}

// bandwidthDelay returns how long it takes to send a packet, and those that wait before
// it, with the link's bandwidth.
func (l *link) bandwidthDelay(size int) time.Duration {
	p := l.profile()
	if p.bandwidth == 0 {
		return 0
	}
	now := l.world.now
	l.wire.freeAt = max(l.wire.freeAt, now) + time.Duration(int64(size)*int64(time.Second)/p.bandwidth)
	if l.wire.freeAt-now > time.Millisecond {
		p.bandwidthCause.effect()
	}
	return l.wire.freeAt - now
}

// maxLossBurst is the largest number of packets that a burst loses. The average
// is a quarter of it.
const maxLossBurst = 32

// rollLoss draws whether a packet is lost, either alone or in a burst. Real links
// lose packets in bursts: one loss makes the next more likely (Gilbert, "Capacity
// of a Burst-Noise Channel", 1960).
func (l *link) rollLoss() bool {
	lost := l.roll(fault.Loss)
	if lost && l.to.proc != nil {
		l.world.ledger.Effect(fault.Loss)
	}
	w := &l.wire
	if !w.inBurst && l.roll(fault.Burst) {
		w.inBurst, w.lost = true, 0
	}
	if !w.inBurst {
		return lost
	}
	if w.lost++; w.lost == 2 {
		l.world.ledger.Effect(fault.Burst)
	}
	if w.lost >= maxLossBurst || l.streams.stream(l.world, fault.Burst).IntN(maxLossBurst/4) == 0 {
		w.inBurst = false
	}
	return true
}

// retransmitAfter is how long a TCP connection waits for an acknowledgement
// before it sends a packet again. The wait doubles each time.
const retransmitAfter = 200 * time.Millisecond

// reliableLatency draws how long a TCP packet takes. TCP sends a packet again
// until it arrives intact, and its checksum finds every single wrong bit. So loss
// and damage only make the packet late, with all packets behind it.
func (l *link) reliableLatency(kind string, size int) time.Duration {
	s := l.takePlanned(kind)
	if s.lost {
		s.delay += retransmitAfter
	}
	s = packetFault{delay: s.delay + l.tailDelay() + l.retransmitDelay()}
	if l.roll(fault.Reorder) {
		s.delay += l.reorderDelay(streamReorderRange)
	}
	l.logPacket(kind, s)
	return l.baseLatency(l.rand, size) + s.delay
}

// retransmitDelay draws the delay that TCP's retransmissions of a packet cause.
func (l *link) retransmitDelay() (d time.Duration) {
	wait := retransmitAfter
	for range 6 {
		lost := l.rollLoss()
		if l.roll(fault.Flip) {
			lost = true
			l.world.ledger.Effect(fault.Flip)
		}
		if !lost {
			break
		}
		d += wait
		wait *= 2
	}
	return d
}

// reorderDelay draws how long a packet is held back, so that others overtake it.
func (l *link) reorderDelay(width time.Duration) time.Duration {
	return kernel.Uniform(l.streams.stream(l.world, fault.Reorder), minReorderDelay, width)
}

// fifo is a queue that reuses its memory. A slice that is cut at the front would
// not.
type fifo[T any] struct {
	list []T // elements before head were taken
	head int
}

// push adds an element at the end.
func (q *fifo[T]) push(v T) {
	if q.head > len(q.list)/2 || q.head == len(q.list) { // few are left: move them to the front
		n := copy(q.list, q.all())
		clear(q.list[n:])
		q.list, q.head = q.list[:n], 0
	}
	q.list = append(q.list, v)
}

// pop removes and returns the first element. The queue must not be empty.
func (q *fifo[T]) pop() T {
	v := q.list[q.head]
	var zero T
	q.list[q.head] = zero // so that the garbage collector can free it
	q.head++
	return v
}

// len returns the number of elements.
func (q *fifo[T]) len() int { return len(q.list) - q.head }

// all returns the elements in order. The result is valid until the next change.
func (q *fifo[T]) all() []T { return q.list[q.head:] }
