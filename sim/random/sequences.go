package random

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// faultSequence is a series of faults that targets a weak spot in a protocol. The times and
// the affected servers are random.
type faultSequence struct {
	focuses        []Focus // the focuses that use it, besides All
	generate       func(r *randomScenario, t time.Duration) (end time.Duration)
	needsSnapshots bool // useful only if snapshots are frequent
}

var faultSequences = []faultSequence{
	{[]Focus{Raft, KV, Locks}, (*randomScenario).crashNewLeaders, false},
	{[]Focus{Raft}, (*randomScenario).figure8, false},
	{[]Focus{Raft, KV, Locks}, (*randomScenario).leaderInMinority, false},
	{[]Focus{Raft, KV, Locks}, (*randomScenario).delayLeaderMessages, false},
	{[]Focus{Raft}, (*randomScenario).crashAfterVote, false},
	{[]Focus{Raft, KV}, (*randomScenario).slowDisks, false},
	{[]Focus{KV, Locks}, (*randomScenario).expireLeases, false},
	{[]Focus{Raft, KV, Locks}, (*randomScenario).restartVotersDuringLease, false},
	{[]Focus{KV, Locks}, (*randomScenario).voteAtLeaseExpiry, false},
	{[]Focus{Raft, KV}, (*randomScenario).lagFollower, true},
	{[]Focus{Raft, SWIM, Catalog}, (*randomScenario).partitionLinks, false},
	{[]Focus{Raft, Catalog, Locks}, (*randomScenario).changeMembership, false},
	{[]Focus{Raft, KV, Locks}, (*randomScenario).transferDuringPartition, false},
	{[]Focus{KV}, (*randomScenario).unconfirmedTransfers, false},
	{[]Focus{Raft}, (*randomScenario).crashDuringStartup, false},
	{[]Focus{SWIM, Catalog, Locks}, (*randomScenario).flapServer, false},
	{[]Focus{Raft}, (*randomScenario).divergeLogs, false},
	{[]Focus{KV, Locks}, (*randomScenario).pauseLeaders, false},
	{[]Focus{Raft, KV}, (*randomScenario).duplicateChunks, true},
	{[]Focus{Raft, KV, Locks}, (*randomScenario).faultFreeTransfers, false},
	{[]Focus{Raft, Catalog}, (*randomScenario).rejoinWithEmptyDisk, false},
}

// addSequences adds fault sequences, one after another, until the fault period ends.
func (r *randomScenario) addSequences() {
	var eligible []faultSequence
	for _, seq := range faultSequences {
		matches := r.focus == All || r.focus == Stores && slices.Contains(seq.focuses, KV) ||
			slices.Contains(seq.focuses, r.focus)
		if matches && (!seq.needsSnapshots || strings.Contains(r.serverArgs, "snapshot=")) {
			eligible = append(eligible, seq)
		}
	}
	seq := pick(r, eligible...)
	for t := faultsBegin; t < faultsEnd; {
		t = seq.generate(r, t)
		if r.rand.IntN(4) == 0 {
			seq = pick(r, eligible...)
		}
	}
}

// crashNewLeaders repeatedly stops each new leader soon after its election, so that its
// entries reach only some servers.
func (r *randomScenario) crashNewLeaders(t time.Duration) time.Duration {
	delay := r.randomDuration(100*time.Microsecond, 100*time.Millisecond)
	verb := pick(r, "crash", "kill", "isolate")
	for range 2 + r.rand.IntN(4) {
		r.at(t, `when any leads, after %v: %s it`, delay, verb)
		t += r.randomDuration(300*time.Millisecond, 2*time.Second)
		r.at(t, "%s", pick(r, "restart all", "restart longest"))
		if verb == "isolate" || r.coinFlip() {
			r.at(t, "heal")
		}
	}
	return t
}

// figure8 reproduces figure 8 of the Raft paper. Two successive leaders each append an
// entry that no other server receives, and crash. Then the first returns, becomes
// leader again, replicates its old entry, and crashes as soon as it has committed
// something. If it committed the old entry by counting replicas, the second leader can
// now return and overwrite a committed entry.
func (r *randomScenario) figure8(t time.Duration) time.Duration {
	gap := r.randomDuration(800*time.Millisecond, 2*time.Second)
	crashDelay := r.randomDuration(5*time.Millisecond, 100*time.Millisecond)
	r.at(t, "crash leader")
	for _, event := range []string{"leads", "leads", "leads, it commits"} {
		r.at(t, "when any %s: isolate it", event)
		r.at(t, "when any %s, after %v: crash it", event, crashDelay)
		t += gap
		r.at(t, "heal")
		r.at(t, "restart longest")
	}
	t += gap
	r.at(t, "restart all")
	return t + gap
}

// leaderInMinority partitions the leader into a minority. It appends entries that
// cannot be committed while the other servers elect a new leader.
func (r *randomScenario) leaderInMinority(t time.Duration) time.Duration {
	if r.coinFlip() {
		r.at(t, "when any steps-down, after %v: %s it",
			r.randomDuration(time.Millisecond, 100*time.Millisecond), pick(r, "crash", "kill"))
	}
	if r.coinFlip() {
		r.at(t, "isolate leader")
	} else {
		r.at(t, "isolate leader,%s", r.randomServer())
	}
	t += r.randomDuration(100*time.Millisecond, 3*time.Second)
	if r.coinFlip() {
		r.at(t, "%s leader", pick(r, "crash", "kill"))
		t += r.randomDuration(time.Millisecond, time.Second)
	}
	r.at(t, "heal")
	r.at(t, "restart all")
	return t + r.randomDuration(10*time.Millisecond, 2*time.Second)
}

// delayLeaderMessages delays a leader's messages until another server has become leader.
func (r *randomScenario) delayLeaderMessages(t time.Duration) time.Duration {
	for range 1 + r.rand.IntN(r.servers-1) {
		r.at(t, "cut leader -> %s", r.randomServer())
		t += r.randomDuration(time.Millisecond, 500*time.Millisecond)
	}
	if r.coinFlip() {
		r.at(t, "isolate leader")
	}
	t += r.randomDuration(200*time.Millisecond, 4*time.Second)
	for range r.rand.IntN(3) {
		r.at(t, "heal %s %s", r.randomTarget(), r.randomTarget())
		t += r.randomDuration(time.Millisecond, 200*time.Millisecond)
	}
	r.at(t, "heal")
	return t + r.randomDuration(10*time.Millisecond, time.Second)
}

// crashAfterVote crashes servers right after they vote and restarts them immediately,
// while other candidates are still requesting votes.
func (r *randomScenario) crashAfterVote(t time.Duration) time.Duration {
	downtime := r.randomDuration(time.Millisecond, 50*time.Millisecond)
	for range 2 + r.rand.IntN(5) {
		delay := r.randomDuration(50*time.Microsecond, 20*time.Millisecond)
		r.at(t, "when any votes, after %v: crash it", delay)
		r.at(t, "when any votes, after %v: restart it", delay+downtime)
		r.at(t, "%s", pick(r, "kill leader", "crash leader", "isolate leader"))
		t += r.randomDuration(300*time.Millisecond, 1500*time.Millisecond)
		r.at(t, "heal")
		r.at(t, "restart all")
	}
	return t
}

// slowDisks makes syncs slow, and cuts the power between an append and its sync.
func (r *randomScenario) slowDisks(t time.Duration) time.Duration {
	r.at(t, "disk %s sync=%v", pick(r, "all", "leader", r.randomServer(), "leader,"+r.randomServer()),
		r.randomDuration(2*time.Millisecond, 400*time.Millisecond))
	for range 1 + r.rand.IntN(3) {
		t += r.randomDuration(50*time.Millisecond, time.Second)
		r.at(t, "when any appends, after %v: crash it", r.randomDuration(100*time.Microsecond, 100*time.Millisecond))
		t += r.randomDuration(100*time.Millisecond, 2*time.Second)
		r.at(t, "restart all")
	}
	r.at(t, "disk all sync=200us jitter=300us")
	return t + r.randomDuration(10*time.Millisecond, time.Second)
}

// expireLeases repeatedly isolates the leader while clients read and write one key as
// fast as possible. If a lease lasts slightly too long, the old leader serves reads
// while the new one accepts writes. The acknowledgments that extend a lease may be in
// flight for longer than the lease lasts.
func (r *randomScenario) expireLeases(t time.Duration) time.Duration {
	r.at(t, "clients 3 keys=1 think=5ms")
	for range 4 + r.rand.IntN(4) {
		t += r.randomDuration(200*time.Millisecond, time.Second)
		if r.coinFlip() {
			r.at(t, "cut all -> leader")
			r.at(t+r.randomDuration(time.Millisecond, 50*time.Millisecond), "cut leader -> all")
			t += r.randomDuration(100*time.Millisecond, 300*time.Millisecond)
			r.at(t, "heal all -> leader")
		} else {
			r.at(t, "%s", pick(r, "isolate leader", "isolate leader", "cut leader -> all", "cut all -> leader"))
		}
		t += r.randomDuration(400*time.Millisecond, 1500*time.Millisecond)
		r.at(t, "heal")
	}
	return t
}

// restartVotersDuringLease isolates a leader while its lease is valid. Another server,
// long out of contact with the leader, keeps requesting votes from the servers that
// granted the lease. Those servers must not vote before the lease expires, even if
// their clocks are fast or they have restarted. Clients are stopped, because otherwise
// the candidate's log would be too old to win.
func (r *randomScenario) restartVotersDuringLease(t time.Duration) time.Duration {
	r.at(t, "stop")
	for range 2 + r.rand.IntN(3) {
		order := r.rand.Perm(r.servers)
		leader, candidate, voters := order[0]+1, order[1]+1, order[2:]
		r.at(t, "transfer n%d", leader)
		t += r.randomDuration(100*time.Millisecond, 500*time.Millisecond)
		r.at(t, "cut n%d n%d", leader, candidate)
		t += r.randomDuration(300*time.Millisecond, 800*time.Millisecond)
		r.at(t, "isolate n%d", leader)
		if !r.hasClockDrift || r.coinFlip() {
			for _, v := range voters {
				r.at(t, "kill n%d", v+1)
			}
		}
		t += r.randomDuration(time.Millisecond, 50*time.Millisecond)
		r.at(t, "restart all")
		t += r.randomDuration(300*time.Millisecond, 2*time.Second)
		r.at(t, "heal")
		t += r.randomDuration(100*time.Millisecond, 500*time.Millisecond)
	}
	r.at(t, "clients 3 keys=1 think=5ms")
	return t
}

// partitionLinks partitions links one at a time and heals them in a different order.
func (r *randomScenario) partitionLinks(t time.Duration) time.Duration {
	arrow := pick(r, "", "-> ")
	var links []string
	for range 2 + r.rand.IntN(2*r.servers) {
		links = append(links, fmt.Sprintf("%s %s%s", r.randomTarget(), arrow, r.randomServer()))
		r.at(t, "cut %s", links[len(links)-1])
		t += r.randomDuration(10*time.Millisecond, time.Second)
	}
	r.rand.Shuffle(len(links), func(i, j int) { links[i], links[j] = links[j], links[i] })
	for _, link := range links {
		r.at(t, "heal %s", link)
		t += r.randomDuration(10*time.Millisecond, time.Second)
	}
	r.at(t, "heal")
	return t
}

// changeMembership adds and removes servers, and stops leaders during the change.
func (r *randomScenario) changeMembership(t time.Duration) time.Duration {
	if r.membershipChanges == 0 {
		r.membershipChanges = 1
		r.at(t, "server n%d joins all%s", r.servers+1, r.serverArgs)
	} else if r.membershipChanges == 1 {
		r.membershipChanges = 2
		r.at(t, "leave %s", r.randomTarget())
	}
	for range 1 + r.rand.IntN(3) {
		r.at(t, `when any says "uses the configuration", after %v: %s %s`,
			r.randomDuration(50*time.Microsecond, 100*time.Millisecond), pick(r,
				"crash", "isolate"), pick(r, "it", "leader"))
		t += r.randomDuration(300*time.Millisecond, 3*time.Second)
		r.at(t, "heal")
		r.at(t, "restart all")
	}
	return t
}

// transferDuringPartition makes a leader transfer leadership while it is partitioned
// from some servers.
func (r *randomScenario) transferDuringPartition(t time.Duration) time.Duration {
	if r.coinFlip() {
		r.at(t, "cut leader %s%s", pick(r, "", "-> "), r.randomServer())
		t += r.randomDuration(time.Millisecond, 300*time.Millisecond)
	}
	r.at(t, "resign leader")
	if r.coinFlip() {
		r.at(t, "when any leads, after %v: %s it",
			r.randomDuration(100*time.Microsecond, 100*time.Millisecond), pick(r, "crash", "isolate"))
	}
	t += r.randomDuration(100*time.Millisecond, 2*time.Second)
	r.at(t, "heal")
	r.at(t, "restart all")
	return t + r.randomDuration(10*time.Millisecond, time.Second)
}

// faultFreeTransfers transfers leadership without other faults, sometimes to a paused
// server, so that no other fault can mask a dropped request.
func (r *randomScenario) faultFreeTransfers(t time.Duration) time.Duration {
	for range 2 + r.rand.IntN(4) {
		n := r.randomServer()
		if r.coinFlip() {
			r.at(t, "pause %s for %v", n, r.randomDuration(300*time.Millisecond, time.Second))
		}
		r.at(t, "transfer %s", n)
		t += r.randomDuration(100*time.Millisecond, 2*time.Second)
	}
	return t + 8*time.Second
}

// unconfirmedTransfers makes leaders transfer leadership without learning that the
// transfer succeeded. As soon as a leader has told its successor to campaign, messages
// to the old leader are blocked or delayed. Clients keep reading and writing one key.
func (r *randomScenario) unconfirmedTransfers(t time.Duration) time.Duration {
	r.at(t, "clients 3 keys=1 think=5ms")
	for range 2 + r.rand.IntN(4) {
		step := pick(r, "cut all -> it", "cut all -> it", fmt.Sprintf("clog all -> it for %v",
			r.randomDuration(10*time.Millisecond, 200*time.Millisecond)))
		r.at(t, `when any says "transfers the leadership", after %v: %s`,
			r.randomDuration(50*time.Microsecond, 2*time.Millisecond), step)
		t += r.randomDuration(50*time.Millisecond, 500*time.Millisecond)
		r.at(t, "resign leader")
		t += r.randomDuration(500*time.Millisecond, 2*time.Second)
		r.at(t, "heal")
		r.at(t, "restart all")
		t += r.randomDuration(100*time.Millisecond, time.Second)
	}
	return t
}

// crashDuringStartup crashes servers again while they are starting.
func (r *randomScenario) crashDuringStartup(t time.Duration) time.Duration {
	r.at(t, "crash %s", pick(r, "all", r.randomTarget()))
	for range 1 + r.rand.IntN(4) {
		r.at(t, "when any starts, after %v: crash it", r.randomDuration(50*time.Microsecond, 300*time.Millisecond))
		t += r.randomDuration(time.Millisecond, 500*time.Millisecond)
		r.at(t, "restart all")
	}
	t += r.randomDuration(10*time.Millisecond, 2*time.Second)
	r.at(t, "restart all")
	return t
}

// flapServer isolates a server and lets it return, sometimes before and sometimes
// after the others declare it failed.
func (r *randomScenario) flapServer(t time.Duration) time.Duration {
	n := pick(r, r.randomServer(), "leader", "all")
	for range 2 + r.rand.IntN(4) {
		r.at(t, pick(r, "isolate %s", "cut %s -> all", "cut all -> %s", "kill %s"), n)
		t += r.randomDuration(200*time.Millisecond, 8*time.Second)
		r.at(t, "heal")
		r.at(t, "restart all")
		t += r.randomDuration(200*time.Millisecond, 4*time.Second)
	}
	return t
}

// divergeLogs gives a leader log entries that no other server has. By the time the old
// leader returns, the new leader has lost its connection to the old one. The new leader
// therefore starts comparing the two logs well before the point where they diverge.
func (r *randomScenario) divergeLogs(t time.Duration) time.Duration {
	r.at(t, "clients 2 keys=2 think=20ms")
	r.at(t, "isolate leader")
	r.at(t, "when any steps-down, after %v: %s it",
		r.randomDuration(time.Millisecond, 20*time.Millisecond), pick(r, "crash", "kill"))
	t += r.randomDuration(800*time.Millisecond, 3*time.Second)
	if r.coinFlip() {
		r.at(t, "network reset=%d%%", 1+r.rand.IntN(20))
	}
	r.at(t, "heal")
	r.at(t, "restart all")
	t += r.randomDuration(100*time.Millisecond, 2*time.Second)
	r.at(t, "network reset=0%%")
	return t
}

// pauseLeaders pauses leaders for about the duration of their lease, while clients read
// and write one key.
func (r *randomScenario) pauseLeaders(t time.Duration) time.Duration {
	r.at(t, "clients 3 keys=1 think=10ms")
	for range 2 + r.rand.IntN(6) {
		r.at(t, "pause leader for %v", r.randomDuration(100*time.Millisecond, 2*time.Second))
		t += r.randomDuration(300*time.Millisecond, 3*time.Second)
	}
	return t
}

// rejoinWithEmptyDisk wipes the disk of a server, which then returns with its old name
// and ID, as happens if its configuration file sets them. The server has lost its votes
// and log, so an operator must remove it from the cluster while it is down. "wipe
// if=out" does nothing until the removal is committed, or while a server that knows
// only an older configuration could still return.
//
// The operator's command may be in flight for ten seconds and wait on a server for
// seven more. If it arrived after the fault period, it could remove a server from the
// recovered quorum. This sequence is therefore used only if at least 18 seconds of the
// period remain.
func (r *randomScenario) rejoinWithEmptyDisk(t time.Duration) time.Duration {
	if t > faultsEnd-18*time.Second || r.membershipChanges > 1 {
		// a server that has left does not return, and the quorum might be lost
		return r.crashDuringStartup(t)
	}
	r.membershipChanges += 2 // no other server joins, leaves or loses its disk
	n := r.randomServer()
	r.at(t, "%s %s", pick(r, "crash", "kill"), n)
	t += r.randomDuration(10*time.Millisecond, time.Second)
	r.at(t, "demote %s", n)
	if r.coinFlip() {
		r.at(t, "when any leads, after %v: crash it", r.randomDuration(100*time.Microsecond, 100*time.Millisecond))
	}
	t += r.randomDuration(2*time.Second, 4*time.Second)
	r.at(t, "wipe %s if=out", n)
	r.at(t, "restart %s", n)
	t += r.randomDuration(10*time.Millisecond, 2*time.Second)
	r.at(t, "restart all")
	return t + r.randomDuration(time.Second, 4*time.Second)
}
