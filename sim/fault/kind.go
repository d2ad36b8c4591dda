package fault

import (
	"math/rand/v2"
)

// Kind is a kind of fault. A probabilistic fault, called a rate, fires with a
// configured probability at every opportunity; packet loss is an example. Any other
// fault, such as a crash, is injected by a scenario step.
type Kind uint8

// The fault kinds. The descriptions table below defines each one.
const (
	// Network rates.
	Loss Kind = iota
	Burst
	Duplicate
	Reorder
	Tail
	Flip
	Garble
	Reset

	// Disk rates.
	EIO
	Full
	SyncRate
	Stall

	// Client rates.
	GiveUp
	Retry
	OldIndex
	ClientCrash

	// Injected into the network.
	Delay
	SlowLink
	Lose
	Double
	Late
	Clog
	Cut
	OneWay
	Isolate
	Halves
	Ring
	Bridge

	// Injected into agents and their machines.
	Crash
	Kill
	Restart
	Bounce
	Pause
	Suspend
	SlowCPU
	Offset
	Drift
	Jump
	Wipe
	Rewind
	Replace
	Move
	OldProgram
	NewProgram
	Timing
	Key

	// Injected into disks.
	SlowDisk
	SyncFails
	Rot
	CrashOpening
	CrashSaving
	CrashInstalling
	CrashCompacting
	UnsyncedLost
	UnsyncedTorn
	UnsyncedKept

	// Membership changes.
	Join
	Leave
	ForceLeave
	Resign
	Demote
	Transfer

	// Injected between datacenters.
	Dark
	Apart
	Firewall

	Kinds // the number of kinds
)

// NetworkRates is the number of network rates, which are the first kinds.
const NetworkRates = Reset + 1

// The disk rates follow the network rates.
const (
	FirstDiskRate = EIO
	LastDiskRate  = Stall
)

// description describes a fault.
type description struct {
	name        string
	isRate      bool // fires with a probability instead of from a step
	needsEffect bool // must have an effect once fired (for a rate, once fired many times)
	effect      string
}

// descriptions describes every kind, including what counts as an effect of the fault.
var descriptions = [Kinds]description{
	Loss:      {"loss", true, true, "a packet that would have arrived is lost"},
	Burst:     {"burst", true, true, "two or more consecutive packets are lost"},
	Duplicate: {"duplicate", true, true, "a datagram arrives a second time"},
	Reorder:   {"reorder", true, false, "a delayed datagram arrives after one that was sent later"},
	Tail:      {"tail", true, true, "a packet is delayed by 20 ms to 2.56 s, with each doubling half as likely"},
	Flip:      {"flip", true, true, "a bit in a packet is flipped: gossip rejects the packet, and TCP retransmits it"},
	Garble:    {"garble", true, true, "a message is corrupted without TCP noticing: the server rejects it and closes the connection"},
	Reset:     {"reset", true, true, "a connection is reset"},

	EIO:      {"eio", true, true, "a disk operation fails, and the server stops"},
	Full:     {"full", true, true, "a disk is full, and the server stops"},
	SyncRate: {"fsync", true, true, "a sync fails, and the server stops"},
	Stall:    {"stall", true, true, "a disk operation takes up to 100 ms longer"},

	GiveUp:      {"give-up", true, false, "a client with a short timeout stops waiting for the response"},
	Retry:       {"retry", true, false, "a client retries a write whose outcome is unknown"},
	OldIndex:    {"old-index", true, false, "a client sends an index other than the last one it received"},
	ClientCrash: {"client-crash", true, true, "a client loses all of its state"},

	Delay:    {"delay", false, false, "a packet takes longer than it would on a LAN"},
	SlowLink: {"slow-link", false, false, "a packet waits more than a millisecond for a link's bandwidth"},
	Lose:     {"lose", false, false, "the specified packet is lost"},
	Double:   {"double", false, false, "the specified packet arrives twice"},
	Late:     {"late", false, false, "the specified packet is delayed"},
	Clog:     {"clog", false, false, "traffic queues on a stalled link and arrives when the link resumes"},
	Cut:      {"cut", false, false, "a partitioned link blocks traffic"},
	OneWay:   {"cut-oneway", false, false, "a one-way partition blocks traffic"},
	Isolate:  {"isolate", false, false, "the partition around a host blocks traffic"},
	Halves:   {"halves", false, false, "the partition between two halves blocks traffic"},
	Ring:     {"ring", false, false, "a host cannot reach a host that is not its neighbor"},
	Bridge:   {"bridge", false, false, "two halves cannot reach each other, but one host reaches both"},

	Crash:      {"crash", false, false, "a running agent loses power"},
	Kill:       {"kill", false, false, "a running agent is killed"},
	Restart:    {"restart", false, false, "a stopped agent starts"},
	Bounce:     {"bounce", false, false, "a running agent is killed and restarts immediately"},
	Pause:      {"pause", false, false, "an event waits for a paused agent"},
	Suspend:    {"suspend", false, false, "an event waits for a paused agent whose clock is also stopped"},
	SlowCPU:    {"slow-cpu", false, false, "an event waits for the CPU"},
	Offset:     {"clock-offset", false, true, "a clock has an offset when its agent starts"},
	Drift:      {"clock-drift", false, true, "a clock runs fast or slow"},
	Jump:       {"clock-jump", false, false, "a running clock jumps forward"},
	Wipe:       {"wipe", false, false, "an agent loses a disk that was not empty"},
	Rewind:     {"rewind", false, false, "an agent's disk is rolled back to an older state"},
	Replace:    {"replace", false, false, "a server is replaced by one with a new ID and an empty disk"},
	Move:       {"move", false, false, "an agent starts at another address"},
	OldProgram: {"old-binary", false, false, "a gossip message is rejected because its version is too old"},
	NewProgram: {"new-binary", false, false, "an unknown section in a gossip message is skipped"},

	Timing: {"timing", false, false, "an agent runs with different timing settings from the others"},
	Key:    {"gossip-key", false, false, "a gossip message cannot be decrypted because it uses another key"},

	SlowDisk:  {"slow-disk", false, false, "a sync takes longer than it would have"},
	SyncFails: {"sync-fails", false, false, "a sync fails"},

	Rot: {
		"rot", false, false, "a bit on a disk is flipped: the log reports the corruption, and the server stays down",
	},
	CrashOpening:    {"crash-open", false, false, "power fails while a server opens its log"},
	CrashSaving:     {"crash-save", false, false, "power fails while a server saves a snapshot"},
	CrashInstalling: {"crash-install", false, false, "power fails while a server stores the leader's snapshot"},
	CrashCompacting: {"crash-compact", false, false, "power fails while a server compacts its log"},
	UnsyncedLost:    {"unsynced-lost", false, true, "a crash loses an unsynced write"},
	UnsyncedTorn:    {"unsynced-torn", false, true, "a crash leaves part of an unsynced write"},
	UnsyncedKept: {"unsynced-kept", false, true,
		"a crash keeps an unsynced write, whether or not earlier writes survive"},

	Join:       {"join", false, false, "an agent starts joining"},
	Leave:      {"leave", false, false, "a running agent leaves"},
	ForceLeave: {"force-leave", false, false, "an operator forces a failed agent to leave"},
	Resign:     {"resign", false, false, "a running server hands over its duties and stops"},
	Demote:     {"demote", false, false, "an operator removes a server from the cluster"},
	Transfer:   {"transfer", false, false, "an operator transfers leadership"},

	Dark:  {"dark", false, false, "the partition around a datacenter blocks traffic"},
	Apart: {"apart", false, false, "a partition between two datacenters blocks traffic"},
	Firewall: {
		"firewall", false, false, "a firewall between two datacenters drops a gossip packet or an RPC connection",
	},
}

// String returns the kind's name.
func (k Kind) String() string { return descriptions[k].name }

// IsRate reports whether the kind fires with a probability.
func (k Kind) IsRate() bool { return descriptions[k].isRate }

// PPM is a number of parts per million: a probability, or the drift of a clock.
type PPM int64

// Million is 100% in PPM.
const Million = 1_000_000

// Chance returns true with probability p. It always consumes exactly one random number,
// so changing p does not affect later random choices.
func Chance(r *rand.Rand, p PPM) bool { return r.Int64N(Million) < int64(p) }
