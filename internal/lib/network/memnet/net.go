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
	lastPort  uint16 // the last ephemeral port that was assigned
}

// A Rule delays or drops the packets that match it. The effects of several rules add up.
type Rule struct {
	From, To netip.Addr // the zero Addr matches every host
	Port     uint16     // the destination port; 0 matches every port

	Delay  time.Duration // added to every packet
	Jitter time.Duration // maximum additional random delay
	Loss   float64       // the probability that a packet is dropped; 1 is a partition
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
		pathRands: map[[2]netip.Addr]*rand.Rand{},
	}
}

// AddRule applies a rule until remove is called. Packets in flight are not affected.
func (n *Net) AddRule(r Rule) (remove func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.rules = append(n.rules, &r)
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.rules = slices.DeleteFunc(n.rules, func(other *Rule) bool { return other == &r })
	}
}

// SetName makes a host name resolve to addrs.
func (n *Net) SetName(name string, addrs ...netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[name] = addrs
}

// transmit decides how long a packet is delayed and whether it is lost. The caller
// holds n.mu.
func (n *Net) transmit(from netip.Addr, to netip.AddrPort) (delay time.Duration, lost bool) {
	rng := n.pathRand(from, to.Addr())
	delay, jitter := baseDelay, baseJitter
	for _, r := range n.rules {
		// Rules do not apply to packets that a host sends to itself.
		if from != to.Addr() && r.matches(from, to) {
			delay, jitter = delay+r.Delay, jitter+r.Jitter
			lost = lost || r.Loss > 0 && rng.Float64() < r.Loss
		}
	}
	return delay + time.Duration(rng.Int64N(int64(jitter))), lost
}

func (r *Rule) matches(from netip.Addr, to netip.AddrPort) bool {
	return (!r.From.IsValid() || r.From == from) && (!r.To.IsValid() || r.To == to.Addr()) && (r.Port == 0 || r.Port == to.Port())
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
