package fault

import (
	"math/rand/v2"
)

// Kind is a kind of fault. There are two sorts. A rate strikes with a
// configured probability at every opportunity, such as the loss of a packet.
// The other faults are injected by a step of the scenario, such as a crash.
type Kind uint8

const (
	// Rates of the network.
	Loss Kind = iota
	Burst
	Duplicate
	Reorder
	Tail
	Flip
	Garble
	Reset

	// Rates of disks.
	EIO
	Full
	SyncRate
	Stall

	// Rates of clients.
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

	// Changes of the cluster's members.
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

	Kinds
)

// NetworkRates is the number of network rates, which are the first kinds.
const NetworkRates = Reset + 1

// The rates of disks follow them.
const (
	FirstDiskRate = EIO
	LastDiskRate  = Stall
)

// description describes a fault.
type description struct {
	name        string
	rate        bool // it strikes with a probability; else a step injects it
	needsEffect bool // it must have an effect once it has fired; a rate, once it has fired often
	effect      string
}

// descriptions describes all kinds. Each text says what counts as an effect of
// the fault.
var descriptions = [Kinds]description{
	Loss:      {"loss", true, true, "a packet is lost that would have arrived"},
	Burst:     {"burst", true, true, "two packets or more are lost in a row"},
	Duplicate: {"duplicate", true, true, "a datagram arrives a second time"},
	Reorder:   {"reorder", true, false, "a datagram that was held back arrives behind one that was sent later"},
	Tail:      {"tail", true, true, "a packet takes 20 ms to 2.56 s longer, each doubling half as likely"},
	Flip:      {"flip", true, true, "a bit is wrong in a packet: gossip refuses it, TCP sends it again"},
	Garble:    {"garble", true, true, "a message is damaged so that TCP does not see it: the server refuses it, and the connection"},
	Reset:     {"reset", true, true, "a connection is reset"},

	EIO:      {"eio", true, true, "an operation on a disk fails, and the server stops"},
	Full:     {"full", true, true, "a disk has no room, and the server stops"},
	SyncRate: {"fsync", true, true, "a sync fails, and the server stops"},
	Stall:    {"stall", true, true, "an operation on a disk takes up to 100 ms longer"},

	GiveUp:      {"give-up", true, false, "a client that is short of patience does not wait for the answer"},
	Retry:       {"retry", true, false, "a client asks once more for a write with no known end"},
	OldIndex:    {"old-index", true, false, "a client names an index that is not the last it was told"},
	ClientCrash: {"client-crash", true, true, "a client forgets all that it knows"},

	Delay:    {"delay", false, false, "a packet takes longer than it can on a LAN"},
	SlowLink: {"slow-link", false, false, "a packet waits more than a millisecond for a link's bandwidth"},
	Lose:     {"lose", false, false, "the packet that was named is lost"},
	Double:   {"double", false, false, "the packet that was named arrives twice"},
	Late:     {"late", false, false, "the packet that was named takes longer"},
	Clog:     {"clog", false, false, "something arrives only when a link moves again, with all that came after it"},
	Cut:      {"cut", false, false, "a cut link stops something"},
	OneWay:   {"cut-oneway", false, false, "a link that is cut one way stops something"},
	Isolate:  {"isolate", false, false, "the cut around a host stops something"},
	Halves:   {"halves", false, false, "the cut between two halves stops something"},
	Ring:     {"ring", false, false, "a host cannot reach one that is not its neighbour"},
	Bridge:   {"bridge", false, false, "two halves cannot reach each other, but one host reaches both"},

	Crash:      {"crash", false, false, "an agent that ran loses its power"},
	Kill:       {"kill", false, false, "an agent that ran is killed"},
	Restart:    {"restart", false, false, "an agent that was down starts"},
	Bounce:     {"bounce", false, false, "an agent that ran is killed, and starts again at once"},
	Pause:      {"pause", false, false, "an event waits for an agent that stands still"},
	Suspend:    {"suspend", false, false, "an event waits for an agent that stands still, and whose clock does"},
	SlowCPU:    {"slow-cpu", false, false, "an event waits for the CPU"},
	Offset:     {"clock-offset", false, true, "a clock shows another time when its agent starts"},
	Drift:      {"clock-drift", false, true, "a clock shows another time than has passed"},
	Jump:       {"clock-jump", false, false, "a running clock leaps ahead"},
	Wipe:       {"wipe", false, false, "an agent loses a disk that was not empty"},
	Rewind:     {"rewind", false, false, "an agent finds an older state of its disk"},
	Replace:    {"replace", false, false, "a server with a new ID and an empty disk takes the place of one"},
	Move:       {"move", false, false, "an agent starts at another address"},
	OldProgram: {"old-binary", false, false, "gossip is refused because its version is too old"},
	NewProgram: {"new-binary", false, false, "gossip has a section that is not known yet, which is skipped"},

	Timing: {"timing", false, false, "an agent runs with other times than the others"},
	Key:    {"gossip-key", false, false, "gossip is not understood because it is encrypted with another key"},

	SlowDisk:  {"slow-disk", false, false, "a sync takes longer than it would have"},
	SyncFails: {"sync-fails", false, false, "a sync fails"},

	Rot:             {"rot", false, false, "a bit on a disk is wrong: the log names it, and the server stays down"},
	CrashOpening:    {"crash-open", false, false, "power fails while a server opens its log"},
	CrashSaving:     {"crash-save", false, false, "power fails while a server saves a snapshot"},
	CrashInstalling: {"crash-install", false, false, "power fails while a server stores the leader's snapshot"},
	CrashCompacting: {"crash-compact", false, false, "power fails while a server shortens its log"},
	UnsyncedLost:    {"unsynced-lost", false, true, "a crash takes something that was not synced"},
	UnsyncedTorn:    {"unsynced-torn", false, true, "a crash leaves a part of a write that was not synced"},
	UnsyncedKept:    {"unsynced-kept", false, true, "a crash leaves something that was not synced, whatever became of what came before"},

	Join:       {"join", false, false, "an agent begins to join"},
	Leave:      {"leave", false, false, "an agent that ran leaves"},
	ForceLeave: {"force-leave", false, false, "an operator has said good-bye for an agent that failed"},
	Resign:     {"resign", false, false, "a server that ran hands over and stops"},
	Demote:     {"demote", false, false, "an operator has taken a server out of the cluster"},
	Transfer:   {"transfer", false, false, "an operator has handed the leadership over"},

	Dark:     {"dark", false, false, "the cut around a datacenter stops something"},
	Apart:    {"apart", false, false, "a cut between two datacenters stops something"},
	Firewall: {"firewall", false, false, "a firewall between two datacenters drops a packet of gossip, or a connection for requests"},
}

// String returns the kind's name.
func (f Kind) String() string { return descriptions[f].name }

// IsRate reports whether the kind strikes with a probability.
func (f Kind) IsRate() bool { return descriptions[f].rate }

// PPM is a number of parts per million: a probability, or the drift of a clock.
type PPM int64

// Million is 100 % in PPM.
const Million = 1_000_000

// Chance returns true with probability p. It always draws exactly one number,
// so a change of p does not change what is drawn later.
func Chance(r *rand.Rand, p PPM) bool { return r.Int64N(Million) < int64(p) }
