package world

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"time"

	"praetor/sim/fault"
	"praetor/sim/kernel"
)

// A profile describes the quality of a link: its delay, its bandwidth, and how often it
// loses or corrupts packets.
type profile struct {
	delay          time.Duration                 // minimum latency
	jitter         time.Duration                 // maximum random extra latency, which reorders datagrams
	bandwidth      int64                         // bytes per second; 0 means unlimited
	rates          [fault.NetworkRates]fault.PPM // probability of each fault per packet
	delayCause     *injection                    // the step that made the link slower than a LAN, or nil
	bandwidthCause *injection                    // the step that limited its bandwidth, or nil
}

// lanProfile is the profile of a healthy local network.
var lanProfile = profile{delay: 300 * time.Microsecond, jitter: 400 * time.Microsecond}

// wanProfile is the profile of a healthy network between two datacenters.
var wanProfile = profile{delay: 20 * time.Millisecond, jitter: 2 * time.Millisecond}

// SlowerLAN returns a scenario step that sets the latency of all links to the given
// percentage of a healthy local network's latency.
func SlowerLAN(percent int) string {
	scale := time.Duration(percent)
	return fmt.Sprintf("network delay=%v jitter=%v", lanProfile.delay*scale/100, lanProfile.jitter*scale/100)
}

// slowerThan reports whether a packet may take longer with p than with other.
func (p *profile) slowerThan(other profile) bool { return p.delay+p.jitter > other.delay+other.jitter }

// network holds the settings that all links share.
type network struct {
	base     profile // for links without a profile of their own
	topology topology
}

// A link carries packets in one direction, from one host to another.
type link struct {
	linkFaults
	world        *world
	from, to     *host
	override     *profile        // if nil, the network's base profile applies
	distance     time.Duration   // the delay that the topology adds
	planned      []*plannedFault // faults for single packets that have not been sent yet
	state        linkState
	rand         *rand.Rand // for connection latency
	datagramRand *rand.Rand // for datagram latency, so that an extra datagram does not affect connections
	streams      faultStreams
}

// linkState is the state of a link that depends on earlier packets.
type linkState struct {
	freeAt     time.Duration // when the packets queued for bandwidth will have been sent
	inBurst    bool          // a loss burst is in progress
	lost       int           // packets lost in this burst
	sent       uint64        // number of datagrams sent
	maxArrived uint64        // highest sequence number that has arrived
}

func newLink(from, to *host) *link {
	w, name := from.world, "link "+from.name+" "+to.name
	l := &link{
		world: w, from: from, to: to, distance: w.net.topology.between(from, to), rand: kernel.Stream(w.seed, name),
		datagramRand: kernel.Stream(w.seed, name+" datagrams"), streams: faultStreams{name: name},
	}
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

// roll reports whether a fault hits the current packet.
func (l *link) roll(f fault.Kind) bool { return l.streams.roll(l.world, f, l.profile().rates[f]) }

// Extra delays for a packet that is reordered or queued in a router. Queueing delays
// are heavy-tailed: each doubling is half as likely as the previous one.
const (
	minReorderDelay      = 2 * time.Millisecond
	datagramReorderRange = 1500 * time.Millisecond // for a datagram
	streamReorderRange   = 30 * time.Millisecond   // for a TCP packet, which delays all packets behind it
	minTailDelay         = 20 * time.Millisecond
	maxTailDoublings     = 7 // limits the delay to 2.56 s
)

// latency returns a random latency for a packet of the given size.
func (l *link) latency(size int) time.Duration { return l.tailDelay() + l.baseLatency(l.rand, size) }

// baseLatency uses r to pick the latency of a packet that no fault hits.
func (l *link) baseLatency(r *rand.Rand, size int) time.Duration {
	p := l.profile()
	d := kernel.Uniform(r, p.delay, p.jitter)
	if d > lanProfile.delay+lanProfile.jitter {
		p.delayCause.recordEffect()
	}
	return d + l.distance + l.bandwidthDelay(size)
}

// tailDelay returns a random router queueing delay, which is usually 0.
func (l *link) tailDelay() time.Duration {
	if !l.roll(fault.Tail) {
		return 0
	}
	l.world.ledger.Effect(fault.Tail)
	return minTailDelay << min(bits.TrailingZeros64(l.streams.stream(l.world, fault.Tail).Uint64()), maxTailDoublings)
}

// bandwidthDelay returns how long the link takes to transmit a packet and those queued
// ahead of it.
func (l *link) bandwidthDelay(size int) time.Duration {
	p := l.profile()
	if p.bandwidth == 0 {
		return 0
	}
	now := l.world.now
	l.state.freeAt = max(l.state.freeAt, now) + time.Duration(int64(size)*int64(time.Second)/p.bandwidth)
	if l.state.freeAt-now > time.Millisecond {
		p.bandwidthCause.recordEffect()
	}
	return l.state.freeAt - now
}

// maxLossBurst is the maximum number of packets lost in one burst. The average is a
// quarter of that.
const maxLossBurst = 32

// rollLoss reports whether a packet is lost, either on its own or in a burst. Real
// links lose packets in bursts: one loss makes the next more likely (Gilbert, "Capacity
// of a Burst-Noise Channel", 1960).
func (l *link) rollLoss() bool {
	lost := l.roll(fault.Loss)
	if lost && l.to.proc != nil {
		l.world.ledger.Effect(fault.Loss)
	}
	state := &l.state
	if !state.inBurst && l.roll(fault.Burst) {
		state.inBurst, state.lost = true, 0
	}
	if !state.inBurst {
		return lost
	}
	// Losses count as an effective burst only from the second packet on.
	if state.lost++; state.lost == 2 {
		l.world.ledger.Effect(fault.Burst)
	}
	if state.lost >= maxLossBurst || l.streams.stream(l.world, fault.Burst).IntN(maxLossBurst/4) == 0 {
		state.inBurst = false
	}
	return true
}

// retransmitAfter is how long TCP waits for an acknowledgment before it retransmits a
// packet. The delay doubles each time.
const retransmitAfter = 200 * time.Millisecond

// reliableLatency returns a random latency for a TCP packet. TCP retransmits a packet
// until it arrives intact, and its checksum detects any single flipped bit. Loss and
// corruption therefore only delay the packet and all packets behind it.
func (l *link) reliableLatency(kind string, size int) time.Duration {
	faults := l.takePlanned(kind)
	if faults.lost {
		faults.delay += retransmitAfter
	}
	faults = packetFault{delay: faults.delay + l.tailDelay() + l.retransmitDelay()}
	if l.roll(fault.Reorder) {
		faults.delay += l.reorderDelay(streamReorderRange)
	}
	l.logPacket(kind, faults)
	return l.baseLatency(l.rand, size) + faults.delay
}

// retransmitDelay returns a random delay caused by TCP retransmissions of a packet. It
// simulates at most six.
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

// reorderDelay returns a random time to hold a packet back so that others overtake it.
func (l *link) reorderDelay(width time.Duration) time.Duration {
	return kernel.Uniform(l.streams.stream(l.world, fault.Reorder), minReorderDelay, width)
}

// A fifo is a queue that reuses its memory, unlike a slice that is resliced from the
// front.
type fifo[T any] struct {
	list []T // elements before head have been popped
	head int
}

// push adds an element at the end.
func (q *fifo[T]) push(v T) {
	if q.head > len(q.list)/2 || q.head == len(q.list) { // few remain, so move them to the front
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

// all returns the elements in order. The result is valid until the queue next changes.
func (q *fifo[T]) all() []T { return q.list[q.head:] }
