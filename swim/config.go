package swim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"
)

// The bounds of the protocol. A message that breaks one is dropped and counted.
const (
	// ProtocolVersion is the newest version of the message format that this
	// code understands, and MinProtocol the oldest. Each member announces its
	// range in [Member]. A member without a version in common is refused.
	ProtocolVersion, MinProtocol = 1, 1
	// MaxName bounds a member's name, MaxID its ID and MaxLabel the group's
	// label, all in bytes.
	MaxName, MaxID, MaxLabel = 128, 64, 64
	// MaxTags bounds the encoded tags of a member, in bytes.
	MaxTags = 512
	// MaxPacket bounds a datagram. MinPacket is the smallest PacketSize in
	// which a ping and the largest update fit together.
	MaxPacket, MinPacket = 16 << 10, 1200
	// MaxStream bounds a message on a stream. The driver must not read more.
	MaxStream = 64 << 20
	// MaxMembers bounds the members that a Pool knows, in all states together.
	MaxMembers = 1 << 16
	// Never is the deadline of a Pool that waits for nothing.
	Never = time.Duration(1<<63 - 1)
)

// Config configures a [Pool]. Start from [DefaultLAN] or [DefaultWAN] and fill
// in Name, ID, Addr and Rand.
type Config struct {
	Name  string            // the name of this member, unique in the group
	ID    string            // a UUID that this node keeps for ever
	Addr  netip.AddrPort    // where the others reach this member, by datagram and by stream
	Tags  map[string]string // what this member tells the others about itself
	Label string            // the name of the group: messages with another label are dropped

	// Incarnation is the first incarnation of this member. It can be 0 even
	// after a restart: a join learns which incarnation the group remembers,
	// and continues above it.
	Incarnation Incarnation

	// Refuse says why the group must not get new members, or returns nil. It is
	// given the newcomers, all of them live, and the members that are known. A member
	// whose description changes is a newcomer again. In a join, the other end comes
	// first, and a refusal fails the join at both ends. It may be nil.
	Refuse func(candidates, members []Member) error

	Timing
	Scale
	Disable Disable

	// FirstProbe is the time from the start to the first protocol period. If
	// it is 0, the first period begins at a random time within ProbeInterval,
	// so that members that start together do not probe together.
	FirstProbe time.Duration

	// Deprecated: Shared has no effect.
	Shared *Descriptions

	Rand  *rand.Rand       // the only source of randomness
	Trace func(TraceEvent) // may be nil
}

// Timing is how long things take. An interval of zero switches its task off.
type Timing struct {
	ProbeInterval     time.Duration // the protocol period T' (swim 3.1): each has one probe
	ProbeTimeout      time.Duration // how long to wait for an ack before others are asked to ping
	GossipInterval    time.Duration // how often to send news that no probe has carried
	GossipToDead      time.Duration // how long a dead member still gets news, so that it can refute
	PushPullInterval  time.Duration // how often to exchange all state, in a group of up to 32
	ReconnectInterval time.Duration // how often to try to reach a failed member
	ReclaimAfter      time.Duration // when another node may take the name of a failed member
	ReapAfter         time.Duration // when a member that failed or left is forgotten
	LeaveTimeout      time.Duration // when a Leave ends even if few members know of it
	TCPTimeout        time.Duration // how long an exchange over a stream may take
}

// Scale is how many members or messages each task takes, and how its limits
// grow with the group.
type Scale struct {
	IndirectChecks   int // k of swim 3.1: how many members are asked to ping the target
	SuspicionMult    int // alpha of lifeguard IV-B: shortest suspicion = alpha * log10(n) * ProbeInterval
	SuspicionMaxMult int // beta of lifeguard IV-B: longest suspicion = beta * shortest
	RetransmitMult   int // lambda of swim 4.1: an update is sent lambda * log10(n+1) times
	GossipFanout     int // how many members get the news in one gossip interval
	AwarenessMax     int // the local health multiplier stays in 0..AwarenessMax
	PacketSize       int // the largest datagram to send, in bytes
}

// Disable switches parts of the protocol off, to measure what each is worth.
// Without the three parts of Lifeguard the protocol is SWIM as in the paper of
// 2002.
type Disable struct {
	Health      bool // lifeguard IV-A: a slow member waits longer for acks; nacks
	Suspicion   bool // lifeguard IV-B: a suspicion starts long, and confirmations shorten it
	Buddy       bool // lifeguard IV-C: a ping tells a suspect of the suspicion; the warning before its end
	StreamProbe bool // memberlist's probe by stream after a ping without an ack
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

// validate returns what is wrong with the configuration, or nil.
func (c *Config) validate() error {
	var reason string
	switch {
	case c.Name == "" || len(c.Name) > MaxName:
		reason = fmt.Sprintf("a name of %d bytes, must have 1 to %d", len(c.Name), MaxName)
	case c.ID == "" || len(c.ID) > MaxID:
		reason = fmt.Sprintf("an ID of %d bytes, must have 1 to %d", len(c.ID), MaxID)
	case len(c.Label) > MaxLabel:
		reason = fmt.Sprintf("a label of %d bytes, may have %d", len(c.Label), MaxLabel)
	case !c.Addr.IsValid() || c.Addr.Port() == 0 || c.Addr.Addr().IsUnspecified():
		reason = fmt.Sprintf("address %v, which nobody can reach", c.Addr)
	case c.Incarnation > maxIncarnation:
		reason = fmt.Sprintf("incarnation %d, may be %d", c.Incarnation, uint64(maxIncarnation))
	case c.Rand == nil:
		reason = "no source of randomness"
	case c.ProbeTimeout <= 0 || c.ProbeInterval <= c.ProbeTimeout:
		reason = fmt.Sprintf("a probe timeout of %v in a probe interval of %v", c.ProbeTimeout, c.ProbeInterval)
	case c.TCPTimeout <= 0 || c.ReapAfter <= 0 || c.LeaveTimeout <= 0:
		reason = "a timeout that is not positive"
	case c.SuspicionMult < 1 || c.SuspicionMaxMult < 1 || c.RetransmitMult < 1:
		reason = "a multiplier below 1"
	case c.PacketSize < MinPacket || c.PacketSize > MaxPacket:
		reason = fmt.Sprintf("packets of %d bytes, must have %d to %d", c.PacketSize, MinPacket, MaxPacket)
	default:
		return nil
	}
	return errors.New("swim: configure: " + reason)
}
