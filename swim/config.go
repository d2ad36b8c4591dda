package swim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"
)

// Protocol limits. A message that exceeds a limit is dropped and counted.
const (
	// ProtocolVersion and MinProtocol are the newest and oldest message format versions
	// that this package supports. Each member announces its range in [Member]. A member
	// whose range does not overlap is rejected.
	ProtocolVersion, MinProtocol = 1, 1
	// MaxName, MaxID and MaxLabel are the maximum lengths in bytes of a member's name,
	// a member's ID and the pool's label.
	MaxName, MaxID, MaxLabel = 128, 64, 64
	// MaxTags is the maximum size of a member's encoded tags, in bytes.
	MaxTags = 512
	// MaxPacket is the maximum size of a datagram. MinPacket is the smallest PacketSize
	// that holds a ping together with the largest update.
	MaxPacket, MinPacket = 16 << 10, 1200
	// MaxStream is the maximum size of a message on a stream. The driver must not read
	// more.
	MaxStream = 64 << 20
	// MaxMembers is the maximum number of members that a Pool tracks, in any state. At
	// the limit, the members that failed or left longest ago are reaped early.
	MaxMembers = 1 << 16
	// Never is the deadline of a Pool that has no pending timers.
	Never = time.Duration(1<<63 - 1)
)

// Config configures a [Pool]. Start from [DefaultLAN] or [DefaultWAN] and fill
// in Name, ID, Addr and Rand.
type Config struct {
	Name  string            // this member's name, unique in the pool
	ID    string            // a UUID that permanently identifies this node
	Addr  netip.AddrPort    // the advertised address for datagrams and streams
	Tags  map[string]string // metadata that this member advertises
	Label string            // the pool's name; messages with another label are dropped

	// Incarnation is this member's initial incarnation. It can be 0 even after a
	// restart, because a join learns the incarnation that the pool has on record and
	// continues above it.
	Incarnation Incarnation

	// Refuse, if not nil, is the admission hook of the pool. It receives the live nodes
	// that are about to be added (the candidates) and the known members, and returns an
	// error to reject the candidates. A member whose address, ID or tags change becomes
	// a candidate again. During a join, the remote node is the first candidate, and a
	// rejection fails the join on both nodes.
	Refuse func(candidates, members []Member) error

	Timing
	Scale
	Disable Disable

	// FirstProbe is the delay before the first protocol period. If it is 0, the delay
	// is random within ProbeInterval, so that members that start together do not probe
	// in lockstep.
	FirstProbe time.Duration

	// Deprecated: Shared has no effect.
	Shared *Descriptions

	Rand  *rand.Rand       // the only source of randomness
	Trace func(TraceEvent) // may be nil
}

// Timing holds the protocol's intervals and timeouts. A zero interval disables the
// corresponding task.
type Timing struct {
	ProbeInterval     time.Duration // the protocol period T' (swim 3.1), which normally has one probe
	ProbeTimeout      time.Duration // how long to wait for an ack before probing indirectly
	GossipInterval    time.Duration // how often to send updates that were not piggybacked on probes
	GossipToDead      time.Duration // how long a dead member still receives gossip, so that it can refute
	PushPullInterval  time.Duration // how often to exchange full state, in a pool of up to 32 members
	ReconnectInterval time.Duration // how often to try to reach a failed member
	ReclaimAfter      time.Duration // how long a failed member's name stays reserved
	ReapAfter         time.Duration // how long a failed or departed member is retained
	LeaveTimeout      time.Duration // how long Leave waits for the departure to be gossiped
	TCPTimeout        time.Duration // how long an exchange over a stream may take
}

// Scale sets how many members or messages each task uses, and how those numbers grow
// with the size of the pool.
type Scale struct {
	IndirectChecks   int // k of swim 3.1: how many members are asked to ping the target
	SuspicionMult    int // alpha of lifeguard IV-B: shortest suspicion = alpha * log10(n) * ProbeInterval
	SuspicionMaxMult int // beta of lifeguard IV-B: longest suspicion = beta * shortest
	RetransmitMult   int // lambda of swim 4.1: an update is sent lambda * log10(n+1) times
	GossipFanout     int // how many members to gossip to per interval
	AwarenessMax     int // the local health multiplier stays in 0..AwarenessMax
	PacketSize       int // the largest datagram to send, in bytes
}

// Disable turns off parts of the protocol, so that their effect can be measured.
// Disabling the three Lifeguard components leaves SWIM as described in the 2002 paper.
type Disable struct {
	Health      bool // lifeguard IV-A: nacks and the local health multiplier
	Suspicion   bool // lifeguard IV-B: a suspicion starts long, and confirmations shorten it
	Buddy       bool // lifeguard IV-C: notifying a suspect in pings and before its suspicion expires
	StreamProbe bool // memberlist's fallback probe over a stream after an unacked ping
	Coordinates bool // network coordinates, which acks carry
}

// DefaultLAN returns the configuration for members in one datacenter.
func DefaultLAN() Config {
	return Config{
		Timing: Timing{
			ProbeInterval:     time.Second,
			ProbeTimeout:      500 * time.Millisecond,
			GossipInterval:    200 * time.Millisecond,
			GossipToDead:      30 * time.Second,
			PushPullInterval:  30 * time.Second,
			ReconnectInterval: 30 * time.Second,
			ReclaimAfter:      10 * time.Second,
			ReapAfter:         72 * time.Hour,
			LeaveTimeout:      5 * time.Second,
			TCPTimeout:        10 * time.Second,
		},
		Scale: Scale{
			IndirectChecks:   3,
			SuspicionMult:    4,
			SuspicionMaxMult: 6,
			RetransmitMult:   4,
			GossipFanout:     3,
			AwarenessMax:     8,
			PacketSize:       1400,
		},
	}
}

// DefaultWAN returns the configuration for members in different datacenters.
func DefaultWAN() Config {
	c := DefaultLAN()
	c.ProbeInterval = 5 * time.Second
	c.ProbeTimeout = 3 * time.Second
	c.GossipInterval = 500 * time.Millisecond
	c.GossipToDead = 60 * time.Second
	c.PushPullInterval = 60 * time.Second
	c.TCPTimeout = 30 * time.Second
	c.SuspicionMult = 6
	c.GossipFanout = 4
	return c
}

// validate returns an error if the configuration is invalid.
func (c *Config) validate() error {
	var reason string
	switch {
	case c.Name == "" || len(c.Name) > MaxName:
		reason = fmt.Sprintf("name of %d bytes is invalid; must be 1 to %d bytes", len(c.Name), MaxName)
	case c.ID == "" || len(c.ID) > MaxID:
		reason = fmt.Sprintf("ID of %d bytes is invalid; must be 1 to %d bytes", len(c.ID), MaxID)
	case len(c.Label) > MaxLabel:
		reason = fmt.Sprintf("label of %d bytes exceeds the limit of %d", len(c.Label), MaxLabel)
	case !c.Addr.IsValid() || c.Addr.Port() == 0 || c.Addr.Addr().IsUnspecified():
		reason = fmt.Sprintf("address %v is not reachable by other members", c.Addr)
	case c.Incarnation > maxIncarnation:
		reason = fmt.Sprintf("incarnation %d exceeds the limit of %d", c.Incarnation, uint64(maxIncarnation))
	case c.Rand == nil:
		reason = "no source of randomness"
	case c.ProbeTimeout <= 0 || c.ProbeInterval <= c.ProbeTimeout:
		reason = fmt.Sprintf("probe timeout %v must be positive and less than the probe interval %v",
			c.ProbeTimeout, c.ProbeInterval)
	case c.TCPTimeout <= 0 || c.ReapAfter <= 0 || c.LeaveTimeout <= 0:
		reason = "TCPTimeout, ReapAfter and LeaveTimeout must be positive"
	case c.SuspicionMult < 1 || c.SuspicionMaxMult < 1 || c.RetransmitMult < 1:
		reason = "multipliers must be at least 1"
	case c.PacketSize < MinPacket || c.PacketSize > MaxPacket:
		reason = fmt.Sprintf("packet size %d must be between %d and %d bytes", c.PacketSize, MinPacket, MaxPacket)
	default:
		return nil
	}
	return errors.New("swim: configure: " + reason)
}
