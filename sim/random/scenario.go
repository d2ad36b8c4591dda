package random

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"praetor/sim/fault"
	"praetor/sim/kernel"
	"praetor/sim/scenario"
)

// The period in which faults are injected.
const (
	faultsBegin = 5 * time.Second
	faultsEnd   = 25 * time.Second
)

// burstDurations lists the values for the "bursts" step, which sets how long a server
// may batch events before acting on them. Each run picks one.
var burstDurations = []time.Duration{0, 500 * time.Microsecond, 3 * time.Millisecond, 10 * time.Millisecond}

// Scenario generates a scenario from a seed. It starts a cluster with clients and
// injects faults for twenty seconds. Then a quorum recovers, and later all servers.
//
// Each run disables half of the fault kinds, because some bugs appear only when other
// faults do not mask them (Groce et al., "Swarm Testing", ISSTA 2012). Besides random
// noise, there are fault sequences that target weak spots in a protocol, which noise
// would hit once in a million runs.
//
// The result is ordinary scenario text that can be printed, shrunk and replayed.
func Scenario(focus Focus, seed uint64) *scenario.Scenario {
	r := &randomScenario{
		rand: kernel.Stream(seed, "scenario "+focus.forSeed(seed).String()), focus: focus.forSeed(seed),
	}
	r.line("# Random faults from seed %d (area: %s).", seed, r.focus)
	r.line("strict")
	if d := burstDurations[kernel.Stream(seed, "bursts "+r.focus.String()).IntN(len(burstDurations))]; d > 0 {
		r.line("bursts %v", d)
	}
	switch variant := kernel.Stream(seed, "calm "+r.focus.String()).IntN(3); {
	case r.focus == Access:
		r.tokenRun()
	case r.focus == Datacenters:
		r.datacenterRun()
	case r.focus == Routine:
		r.routineRun()
	case r.focus == Long:
		r.longRun()
	case r.focus == Catalog && variant == 0:
		r.editRun()
	case r.focus == SWIM && variant == 0:
		r.churnRun()
	case r.focus == Raft && kernel.Stream(seed, "overtaken").IntN(16) == 0:
		r.racingSnapshots()
	case r.focus == Raft && kernel.Stream(seed, "leftovers").IntN(3) == 1:
		r.leftoverRun(seed)
	default:
		r.standardRun(seed)
	}
	s, err := scenario.Parse(focus.scenarioName(), r.text.String())
	if err != nil {
		panic(err) // a bug in this package
	}
	return s
}

// standardRun generates the default kind of run: twenty seconds of concurrent faults,
// followed by recovery.
func (r *randomScenario) standardRun(seed uint64) {
	focus := r.focus
	r.addHistory(kernel.Stream(seed, "history"))
	if (focus == All || focus == Raft) && r.rand.IntN(8) == 0 {
		r.startFromCheckpoint()
	} else {
		r.addCluster(kernel.Stream(seed, "founders "+focus.String()))
		r.addShortTimeouts(kernel.Stream(seed, "hasty "+focus.String()))
	}
	r.addEnvironment()
	r.line("expect leader within 60s")
	r.addNetworkFaults()
	if r.addRandomWorkload(kernel.Stream(seed, "users "+focus.String())) {
		r.addClients(seed)
	}
	r.addDeleteClient(kernel.Stream(seed, "deletions "+focus.String()))
	r.addTxnClients(kernel.Stream(seed, "transactions "+focus.String()))
	r.addWatchClients(kernel.Stream(seed, "watchers "+focus.String()))
	r.addServices(kernel.Stream(seed, "services "+focus.String()))
	r.addUserEvents(kernel.Stream(seed, "events "+focus.String()))
	r.addLockClients(kernel.Stream(seed, "locks "+focus.String()), kernel.Stream(seed, "holders "+focus.String()))
	r.addFaults(seed)
	r.addRecovery(seed)
}

// randomScenario is a scenario that is being generated.
type randomScenario struct {
	rand              *rand.Rand
	focus             Focus
	servers           int
	agents            int
	membershipChanges int    // membership changes so far
	restoresBackups   bool   // the randomized workload restores backups, so there are no other clients
	hasClockDrift     bool   // clocks run at different speeds
	driftPPM          []int  // by server; set only if hasClockDrift is set
	serverArgs        string // arguments of the servers step, except expect
	timedLines        []timedLine
	text              strings.Builder
}

// timedLine is a step with the time at which it runs.
type timedLine struct {
	at   time.Duration
	text string
}

func (r *randomScenario) line(format string, args ...any) {
	fmt.Fprintf(&r.text, format+"\n", args...)
}

// at adds a step at time t, unless t is past the fault period.
func (r *randomScenario) at(t time.Duration, format string, args ...any) {
	if t < faultsEnd && !(r.restoresBackups && strings.HasPrefix(format, "clients")) {
		r.timedLines = append(r.timedLines, timedLine{t.Round(time.Microsecond), fmt.Sprintf(format, args...)})
	}
}

func (r *randomScenario) coinFlip() bool { return r.rand.IntN(2) == 0 }

// pick returns one of the given values at random.
func pick[T any](r *randomScenario, choices ...T) T { return choices[r.rand.IntN(len(choices))] }

// randomDuration returns a random duration between low and high. It favors short
// durations: each doubling of the duration is half as likely as the previous one.
func (r *randomScenario) randomDuration(low, high time.Duration) time.Duration {
	for 2*low < high && r.coinFlip() {
		low *= 2
	}
	return kernel.Uniform(r.rand, low, min(low, high-low)).Round(time.Microsecond)
}

// randomTarget returns the name of a random server, or "leader".
func (r *randomScenario) randomTarget() string {
	if n := r.rand.IntN(r.servers + 1); n > 0 {
		return fmt.Sprintf("n%d", n)
	}
	return "leader"
}

// randomServer returns the name of a random server.
func (r *randomScenario) randomServer() string { return fmt.Sprintf("n%d", 1+r.rand.IntN(r.servers)) }

// addCluster picks the number of servers and their settings. Frequent snapshots and one
// entry per message make rare situations common. Sometimes more servers start than the
// bootstrap expects, so that several try to bootstrap the cluster. The decision to
// start an extra server uses rng; all others use r.rand.
func (r *randomScenario) addCluster(rng *rand.Rand) {
	r.servers = pick(r, 3, 3, 5)
	if r.coinFlip() || r.focus == Stores {
		every := 5 + r.rand.IntN(100)
		if every%3 == 0 && r.focus == Raft {
			every = 2 + every/20 // so that snapshots overlap with everything else
		}
		r.serverArgs += fmt.Sprintf(" snapshot=%d", every)
	}
	if r.coinFlip() || r.focus == Raft {
		r.serverArgs += fmt.Sprintf(" append=%d", pick(r, 1, 1, 1, 512))
	}
	if r.rand.IntN(8) == 0 {
		r.line("topology %s", pick(r, "zones", "wan"))
	}
	expect := r.servers
	if expect == 3 && rng.IntN(12) == 0 {
		r.servers = 4
	}
	r.line("servers %d expect=%d%s", r.servers, expect, r.serverArgs)
	if r.focus == SWIM || r.focus == Catalog || r.focus == All && r.rand.IntN(8) == 0 {
		r.agents = 1 + r.rand.IntN(pick(r, 4, 16))
		r.line("agents %d", r.agents)
	}
}

// addClients picks the number of clients and their request rate.
func (r *randomScenario) addClients(seed uint64) {
	think := pick(r, 10, 20, 100, 100, 500, 500) * int(time.Millisecond)
	if r.focus == KV {
		think = pick(r, 5, 10, 20) * int(time.Millisecond)
	}
	keys := 1 + r.rand.IntN(3)
	if kernel.Stream(seed, "keys "+r.focus.String()).IntN(6) == 0 {
		keys = 12 // so that k1 is a prefix of other keys
	}
	size := ""
	if rng := kernel.Stream(seed, "sizes "+r.focus.String()); rng.IntN(4) == 0 {
		size = fmt.Sprintf(" size=%d", 1<<(8+rng.IntN(6))) // some values span several disk sectors
	}
	r.line("clients %d keys=%d think=%v%s", 1+r.rand.IntN(3), keys, time.Duration(think), size)
}

// addRandomWorkload adds the randomized workload (the "users" step), which sends
// commands of every kind. It reports whether other clients may be added. They may not
// if the workload restores backups, which would overwrite their keys.
func (r *randomScenario) addRandomWorkload(rng *rand.Rand) (allowClients bool) {
	switch {
	case r.focus == Stores && rng.IntN(2) == 0:
		r.line("users 2 think=300ms restores=1")
		r.restoresBackups = true
	case r.focus == Stores:
		r.line("users %d think=%dms", 1+rng.IntN(3), 200*(1+rng.IntN(2)))
		if rng.IntN(2) == 0 {
			r.line("lockers 2 think=300ms ttl=6s")
			r.at(kernel.Uniform(rng, faultsBegin, 10*time.Second), "flood")
		}
	case r.focus != SWIM && rng.IntN(6) == 0:
		r.line("users 1 think=500ms")
	}
	return !r.restoresBackups
}

// addHistory makes the randomized workload track, revert and purge keys, usually with
// limits so small that the history is truncated.
func (r *randomScenario) addHistory(rng *rand.Rand) {
	if r.focus == Stores && rng.IntN(3) > 0 {
		r.line("history records=%d bytes=%d age=%ds", 2<<rng.IntN(4), 3000<<rng.IntN(3), 10<<rng.IntN(4))
	}
}

// addDeleteClient adds a client that does tree deletes and conditional deletes.
func (r *randomScenario) addDeleteClient(rng *rand.Rand) {
	if (r.focus == All || r.focus == KV) && rng.IntN(4) == 0 {
		r.line("clients 1 keys=3 think=50ms mix=put:3,delete-cas:3,delete-tree:1,watch-list:1,list:1")
	}
}

// addTxnClients adds clients that write and read two keys in one transaction.
func (r *randomScenario) addTxnClients(rng *rand.Rand) {
	if (r.focus == All || r.focus == KV) && rng.IntN(4) == 0 {
		think := []int{10, 50, 200}[rng.IntN(3)]
		r.line("clients %d keys=%d think=%dms mix=txn:6,txn-get:2,txn-consistent:2,txn-stale:1",
			1+rng.IntN(3), 1+rng.IntN(2), think)
	}
}

// addWatchClients adds clients that run blocking queries. Each stays with one server, whatever
// happens to that server.
func (r *randomScenario) addWatchClients(rng *rand.Rand) {
	if r.focus == All && rng.IntN(6) == 0 || r.focus == KV && rng.IntN(3) == 0 {
		r.line("clients %d keys=2 think=20ms mix=stale-watch:8,put:1 stick=1", r.servers)
	}
}

// addNetworkFaults picks the network fault rates, which apply once the cluster has a
// leader.
func (r *randomScenario) addNetworkFaults() {
	for _, rate := range fault.NetworkLimits {
		if r.rand.IntN(rate.OneIn) == 0 {
			r.line("network %v=%d%%", rate.Kind, 1+r.rand.IntN(rate.Percent))
		}
	}
	if r.rand.IntN(8) == 0 {
		r.line("network bandwidth=%d", pick(r, fault.MinBandwidth, 200_000, 1_000_000))
	}
}

// addEnvironment picks the network delay and the clock speeds, which are constant during
// the run.
func (r *randomScenario) addEnvironment() {
	if r.coinFlip() {
		r.line("network delay=%dms jitter=%dms", r.rand.IntN(10), 1+r.rand.IntN(40))
	}
	if r.coinFlip() {
		r.addClockDrift()
	}
}

// addFaults adds twenty seconds of noise, targeted sequences, or both.
func (r *randomScenario) addFaults(seed uint64) {
	choice := r.rand.IntN(4)
	if choice < 2 {
		r.addNoise()
	}
	if choice > 0 {
		r.addSequences()
	}
	r.addServerFault(kernel.Stream(seed, "damage "+r.focus.String()))
	r.addTimedLines()
}

// addTimedLines adds the steps that were passed to r.at, in time order.
func (r *randomScenario) addTimedLines() {
	slices.SortStableFunc(r.timedLines, func(a, b timedLine) int { return cmp.Compare(a.at, b.at) })
	for _, l := range r.timedLines {
		r.line("at %v %s", l.at, l.text)
	}
}

// addRecovery ends the faults, first for a quorum and then for all hosts. After each
// stage the cluster must make progress.
func (r *randomScenario) addRecovery(seed uint64) {
	r.line("at %v recover quorum", r.addLongFault(kernel.Stream(seed, "long trouble "+r.focus.String()))+time.Second)
	r.line("progress")
	r.line("recover all")
	r.line("progress")
	if strings.Contains(r.text.String(), "fire ") {
		r.line("fire last")
		r.line("fire other") // often with the same Lamport time
	}
	if text := r.text.String(); strings.Contains(text, "demote") || strings.Contains(text, "catalog-deregister a") {
		r.line("quiet 150s") // a removed agent may stay removed for up to two minutes
	} else if strings.Contains(text, "joins all") || strings.Contains(text, "leave ") ||
		strings.Contains(text, "move n") {
		r.line("quiet 90s") // time for the leader to reconcile the voters
	} else {
		r.line("quiet 30s")
	}
	r.addFaultFreePhase(kernel.Stream(seed, "peace "+r.focus.String()))
	r.addAgentOutage(kernel.Stream(seed, "absence "+r.focus.String()))
}
