package memnet

import (
	"hash/fnv"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Net connects hosts. All methods of this package are safe for concurrent use.
type Net struct {
	seed uint64

	mu        sync.Mutex           // guards the network and all its hosts and sockets
	hosts     map[netip.Addr]*Host // machines that are powered on
	names     map[string][]netip.Addr
	rules     []*Rule
	pathRands map[[2]netip.Addr]*rand.Rand
	traffic   map[Route]*Traffic
	lastPort  uint16 // the last ephemeral port that was assigned
}

// A Rule impairs the packets that match it. The effects of several rules add up.
type Rule struct {
	From, To netip.Addr // the zero Addr matches every host
	Port     uint16     // the destination port; 0 matches every port
	FromPort uint16     // the source port; 0 matches every port

	Delay  time.Duration // added to every packet
	Jitter time.Duration // maximum additional random delay
	Loss   float64       // the probability that a packet is dropped; 1 is a partition

	// Bandwidth, if positive, makes the rule a link that carries this many bytes per
	// second. All packets that match the rule share it.
	Bandwidth int
	// Buffer, if positive, is how many bytes a TCP connection holds that were written but
	// not read yet. Write blocks while it is full.
	Buffer int
	// CutAfter, if positive, breaks each TCP connection once it has sent this many bytes
	// under the rule. The receiver reads them and then io.EOF, as if the sender had
	// finished. The sender's end is reset.
	CutAfter int

	busyUntil time.Time     // when the link has transmitted all queued packets
	sent      map[*conn]int // bytes that count toward CutAfter
}

// The delay of a packet that no rule matches.
const (
	baseDelay  = 100 * time.Microsecond
	baseJitter = 200 * time.Microsecond
)

// New returns a network without hosts. The seed determines delays and losses.
func New(seed uint64) *Net {
	return &Net{
		seed: seed, hosts: map[netip.Addr]*Host{}, names: map[string][]netip.Addr{},
		pathRands: map[[2]netip.Addr]*rand.Rand{}, traffic: map[Route]*Traffic{},
	}
}

// AddRule applies a rule until remove is called. Packets in flight are not affected.
func (n *Net) AddRule(r Rule) (remove func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r.sent = map[*conn]int{}
	n.rules = append(n.rules, &r)
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.rules = slices.DeleteFunc(n.rules, func(other *Rule) bool { return other == &r })
		for _, h := range n.hosts {
			for _, c := range h.conns {
				c.wakeWriter() // its buffer may have grown
			}
		}
	}
}

// Rules returns the rules that are in effect.
func (n *Net) Rules() []Rule {
	n.mu.Lock()
	defer n.mu.Unlock()
	rules := make([]Rule, len(n.rules))
	for i, r := range n.rules {
		rules[i] = *r
	}
	return rules
}

// SetName makes a host name resolve to addrs.
func (n *Net) SetName(name string, addrs ...netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[name] = addrs
}

// transmit decides how long a packet is delayed and whether it is lost. The caller
// holds n.mu.
func (n *Net) transmit(from, to netip.AddrPort) (delay time.Duration, lost bool) {
	rng := n.pathRand(from.Addr(), to.Addr())
	delay, jitter := baseDelay, baseJitter
	for _, r := range n.rules {
		if r.matches(from, to) {
			delay, jitter = delay+r.Delay, jitter+r.Jitter
			lost = lost || r.Loss > 0 && rng.Float64() < r.Loss
		}
	}
	return delay + time.Duration(rng.Int64N(int64(jitter))), lost
}

// matches reports whether r applies to a packet. No rule applies to packets that a host
// sends to itself.
func (r *Rule) matches(from, to netip.AddrPort) bool {
	return matchesEnd(r.From, r.FromPort, from) && matchesEnd(r.To, r.Port, to) && from.Addr() != to.Addr()
}

func matchesEnd(addr netip.Addr, port uint16, end netip.AddrPort) bool {
	return (!addr.IsValid() || addr == end.Addr()) && (port == 0 || port == end.Port())
}

// enqueue adds a packet to the queue of every link on its path, and returns how long it
// takes to pass them all. The caller holds n.mu.
func (n *Net) enqueue(from, to netip.AddrPort, size int) (wait time.Duration) {
	for _, r := range n.rules {
		if r.Bandwidth > 0 && r.matches(from, to) {
			own := max(0, time.Until(r.busyUntil)) + time.Duration(size)*time.Second/time.Duration(r.Bandwidth)
			r.busyUntil, wait = time.Now().Add(own), max(wait, own)
		}
	}
	return wait
}

// pathRand returns the random generator for packets from one host to another. Each path
// has its own, so that an extra packet on one path does not affect the others.
func (n *Net) pathRand(from, to netip.Addr) *rand.Rand {
	key := [2]netip.Addr{from, to}
	if n.pathRands[key] == nil {
		h := fnv.New64a()
		h.Write(append(from.AsSlice(), to.AsSlice()...))
		n.pathRands[key] = rand.New(rand.NewPCG(n.seed, h.Sum64()))
	}
	return n.pathRands[key]
}

// after calls f with n.mu held once d has passed.
func (n *Net) after(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		f()
	})
}
