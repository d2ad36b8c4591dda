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

// bursts are the longest bursts of events, one of which a run draws.
var bursts = []time.Duration{0, 500 * time.Microsecond, 3 * time.Millisecond, 10 * time.Millisecond}

// Scenario generates a scenario from a seed. It starts a cluster with clients
// and injects faults for twenty seconds. Then a quorum recovers, and later all
// servers.
//
// Each run switches off half of the kinds of faults, because some bugs only
// show when other faults do not hide them (Groce et al., "Swarm Testing", ISSTA
// 2012). Beside random noise there are sequences of faults that aim at a weak
// place of a protocol. Noise would hit that place once in a million runs.
//
// The result is a text like any other scenario: it can be printed, shortened and
// played again.
func Scenario(focus Focus, seed uint64) *scenario.Scenario {
	r := &randomScenario{rand: kernel.Stream(seed, "scenario "+focus.forSeed(seed).String()), focus: focus.forSeed(seed)}
	r.line("# Random faults of seed %d, aimed at %s.", seed, r.focus)
	r.line("strict")
	if d := bursts[kernel.Stream(seed, "bursts "+r.focus.String()).IntN(len(bursts))]; d > 0 {
		r.line("bursts %v", d)
	}
	switch variant := kernel.Stream(seed, "calm "+r.focus.String()).IntN(3); {
	case r.focus == Access:
		r.access()
	case r.focus == Datacenters:
		r.datacenters()
	case r.focus == Routine:
		r.routine()
	case r.focus == Long:
		r.longRun()
	case r.focus == Catalog && variant == 0:
		r.edits()
	case r.focus == SWIM && variant == 0:
		r.churn()
	case r.focus == Raft && kernel.Stream(seed, "overtaken").IntN(16) == 0:
		r.racingSnapshots()
	default:
		r.standardRun(seed)
	}
	s, err := scenario.Parse(focus.scenarioName(), r.text.String())
	if err != nil {
		panic(err) // a bug right here
	}
	return s
}

// standardRun draws the usual run: twenty seconds of many faults at once, and the recovery.
func (r *randomScenario) standardRun(seed uint64) {
	focus := r.focus
	if (focus == All || focus == Raft) && r.rand.IntN(8) == 0 {
		r.startAtMark()
	} else {
		r.cluster(kernel.Stream(seed, "founders "+focus.String()))
		r.shortTimeouts(kernel.Stream(seed, "hasty "+focus.String()))
	}
	r.environment()
	r.line("expect leader within 60s")
	r.networkFaults()
	if r.users(kernel.Stream(seed, "users "+focus.String())) {
		r.clients(seed)
	}
	r.deletions(kernel.Stream(seed, "deletions "+focus.String()))
	r.transactions(kernel.Stream(seed, "transactions "+focus.String()))
	r.watchers(kernel.Stream(seed, "watchers "+focus.String()))
	r.services(kernel.Stream(seed, "services "+focus.String()))
	r.events(kernel.Stream(seed, "events "+focus.String()))
	r.locks(kernel.Stream(seed, "locks "+focus.String()), kernel.Stream(seed, "holders "+focus.String()))
	r.faults(seed)
	r.recovery(seed)
}

// randomScenario is a scenario that is being generated.
type randomScenario struct {
	rand       *rand.Rand
	focus      Focus
	servers    int
	agents     int
	changes    int    // changes of the members so far
	usersOnly  bool   // users restore backups, so there are no clients
	drifts     bool   // clocks run at different speeds
	drift      []int  // the drift of each server's clock in ppm, if drifts is set
	serverArgs string // the arguments of servers, but for expect
	timed      []timedLine
	text       strings.Builder
}

// timedLine is a step with the time at which it runs.
type timedLine struct {
	at   time.Duration
	text string
}

func (r *randomScenario) line(format string, args ...any) {
	fmt.Fprintf(&r.text, format+"\n", args...)
}

// at adds a step at time t, unless the period of the faults is over then.
func (r *randomScenario) at(t time.Duration, format string, args ...any) {
	if t < faultsEnd && !(r.usersOnly && strings.HasPrefix(format, "clients")) {
		r.timed = append(r.timed, timedLine{t.Round(time.Microsecond), fmt.Sprintf(format, args...)})
	}
}

func (r *randomScenario) coin() bool { return r.rand.IntN(2) == 0 }

// pick draws one of the given values.
func pick[T any](r *randomScenario, choices ...T) T { return choices[r.rand.IntN(len(choices))] }

// between draws a duration whose logarithm is spread about evenly, so short
// durations are as likely as long ones.
func (r *randomScenario) between(low, high time.Duration) time.Duration {
	for 2*low < high && r.coin() {
		low *= 2
	}
	return kernel.Uniform(r.rand, low, min(low, high-low)).Round(time.Microsecond)
}

// host draws the name of a server, or "leader".
func (r *randomScenario) host() string {
	if n := r.rand.IntN(r.servers + 1); n > 0 {
		return fmt.Sprintf("n%d", n)
	}
	return "leader"
}

// server draws the name of a server.
func (r *randomScenario) server() string { return fmt.Sprintf("n%d", 1+r.rand.IntN(r.servers)) }

// cluster draws the number of servers and their settings. The settings make
// rare situations common, with frequent snapshots and one entry in each
// message. Sometimes more servers start than are expected, so that several try
// to found the cluster. That is drawn from the stream own.
func (r *randomScenario) cluster(rng *rand.Rand) {
	r.servers = pick(r, 3, 3, 5)
	if r.coin() || r.focus == Stores {
		every := 5 + r.rand.IntN(100)
		if every%3 == 0 && r.focus == Raft {
			every = 2 + every/20 // so that one comes in the middle of everything
		}
		r.serverArgs += fmt.Sprintf(" snapshot=%d", every)
	}
	if r.coin() || r.focus == Raft {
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

// clients draws the number of clients and how often they send requests.
func (r *randomScenario) clients(seed uint64) {
	think := pick(r, 10, 20, 100, 100, 500, 500) * int(time.Millisecond)
	if r.focus == KV {
		think = pick(r, 5, 10, 20) * int(time.Millisecond)
	}
	keys := 1 + r.rand.IntN(3)
	if kernel.Stream(seed, "keys "+r.focus.String()).IntN(6) == 0 {
		keys = 12 // so that k1 begins the names of others
	}
	size := ""
	if rng := kernel.Stream(seed, "sizes "+r.focus.String()); rng.IntN(4) == 0 {
		size = fmt.Sprintf(" size=%d", 1<<(8+rng.IntN(6))) // over several sectors of a disk, some
	}
	r.line("clients %d keys=%d think=%v%s", 1+r.rand.IntN(3), keys, time.Duration(think), size)
}

// users adds programs that send commands of every kind. It reports whether there may be
// other clients, which a restore of the users' backups would confuse.
func (r *randomScenario) users(rng *rand.Rand) (allowClients bool) {
	switch {
	case r.focus == Stores && rng.IntN(2) == 0:
		r.line("users 2 think=300ms restores=1")
		r.usersOnly = true
	case r.focus == Stores:
		r.line("users %d think=%dms", 1+rng.IntN(3), 200*(1+rng.IntN(2)))
		if rng.IntN(2) == 0 {
			r.line("lockers 2 think=300ms ttl=6s")
			r.at(kernel.Uniform(rng, faultsBegin, 10*time.Second), "flood")
		}
	case r.focus != SWIM && rng.IntN(6) == 0:
		r.line("users 1 think=500ms")
	}
	return !r.usersOnly
}

// deletions adds a client that deletes trees of keys, and single keys on a
// condition.
func (r *randomScenario) deletions(rng *rand.Rand) {
	if (r.focus == All || r.focus == KV) && rng.IntN(4) == 0 {
		r.line("clients 1 keys=3 think=50ms mix=put:3,delete-cas:3,delete-tree:1,watch-list:1,list:1")
	}
}

// transactions adds clients that write and read two keys in one transaction.
func (r *randomScenario) transactions(rng *rand.Rand) {
	if (r.focus == All || r.focus == KV) && rng.IntN(4) == 0 {
		think := []int{10, 50, 200}[rng.IntN(3)]
		r.line("clients %d keys=%d think=%dms mix=txn:6,txn-get:2,txn-consistent:2,txn-stale:1", 1+rng.IntN(3), 1+rng.IntN(2), think)
	}
}

// watchers adds clients that wait for changes, each at one server, whatever
// happens to that server.
func (r *randomScenario) watchers(rng *rand.Rand) {
	if r.focus == All && rng.IntN(6) == 0 || r.focus == KV && rng.IntN(3) == 0 {
		r.line("clients %d keys=2 think=20ms mix=stale-watch:8,put:1 stick=1", r.servers)
	}
}

// networkFaults draws the network's faults, which begin once the cluster has a leader.
func (r *randomScenario) networkFaults() {
	for _, rate := range fault.NetworkLimits {
		if r.rand.IntN(rate.OneIn) == 0 {
			r.line("network %v=%d%%", rate.Kind, 1+r.rand.IntN(rate.Percent))
		}
	}
	if r.rand.IntN(8) == 0 {
		r.line("network bandwidth=%d", pick(r, fault.LeastBandwidth, 200_000, 1_000_000))
	}
}

// environment draws the delay of the network and the speed of the clocks, which
// stay the same during the run.
func (r *randomScenario) environment() {
	if r.coin() {
		r.line("network delay=%dms jitter=%dms", r.rand.IntN(10), 1+r.rand.IntN(40))
	}
	if r.coin() {
		r.clocks()
	}
}

// faults draws twenty seconds of noise, of targeted sequences, or of both.
func (r *randomScenario) faults(seed uint64) {
	choice := r.rand.IntN(4)
	if choice < 2 {
		r.noise()
	}
	if choice > 0 {
		r.sequences()
	}
	r.serverFault(kernel.Stream(seed, "damage "+r.focus.String()))
	slices.SortStableFunc(r.timed, func(a, b timedLine) int { return cmp.Compare(a.at, b.at) })
	for _, l := range r.timed {
		r.line("at %v %s", l.at, l.text)
	}
}

// recovery ends the faults, first for a quorum and then for all. Each time the
// cluster must make progress.
func (r *randomScenario) recovery(seed uint64) {
	r.line("at %v recover quorum", r.longFault(kernel.Stream(seed, "long trouble "+r.focus.String()))+time.Second)
	r.line("progress")
	r.line("recover all")
	r.line("progress")
	if strings.Contains(r.text.String(), "fire ") {
		r.line("fire last")
		r.line("fire other") // often with the same Lamport time
	}
	if text := r.text.String(); strings.Contains(text, "demote") || strings.Contains(text, "catalog-deregister a") {
		r.line("quiet 150s") // a removed agent may stay removed for up to two minutes
	} else if strings.Contains(text, "joins all") || strings.Contains(text, "leave ") || strings.Contains(text, "move n") {
		r.line("quiet 90s") // for the leader to bring the voters into line
	} else {
		r.line("quiet 30s")
	}
	r.calmPhase(kernel.Stream(seed, "peace "+r.focus.String()))
	r.agentOutage(kernel.Stream(seed, "absence "+r.focus.String()))
}
