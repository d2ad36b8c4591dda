package random

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// sequence is a series of faults that targets a weak spot in a protocol. The times and
// the affected servers are random.
type sequence struct {
	focuses        []Focus // the focuses that use it, besides All
	generate       func(r *randomScenario, t time.Duration) (end time.Duration)
	needsSnapshots bool // useful only if snapshots are frequent
}

var sequences = []sequence{
	{[]Focus{Raft, KV, Locks}, (*randomScenario).crashNewLeaders, false},
	{[]Focus{Raft}, (*randomScenario).figure8, false},
	{[]Focus{Raft, KV, Locks}, (*randomScenario).leaderInMinority, false},
	{[]Focus{Raft, KV, Locks}, (*randomScenario).lateMessages, false},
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
	{[]Focus{SWIM, Catalog, Locks}, (*randomScenario).flaps, false},
	{[]Focus{Raft}, (*randomScenario).divergeLogs, false},
	{[]Focus{KV, Locks}, (*randomScenario).pauseLeaders, false},
	{[]Focus{Raft, KV}, (*randomScenario).duplicateChunks, true},
	{[]Focus{Raft, KV, Locks}, (*randomScenario).calmTransfers, false},
	{[]Focus{Raft, Catalog}, (*randomScenario).rejoinWithEmptyDisk, false},
}

// sequences adds consecutive sequences until the fault period ends.
func (r *randomScenario) sequences() {
	var eligible []sequence
	for _, seq := range sequences {
		matches := r.focus == All || r.focus == Stores && slices.Contains(seq.focuses, KV) || slices.Contains(seq.focuses, r.focus)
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
	delay := r.between(100*time.Microsecond, 100*time.Millisecond)
	verb := pick(r, "crash", "kill", "isolate")
	for range 2 + r.rand.IntN(4) {
		r.at(t, `when any leads, after %v: %s it`, delay, verb)
		t += r.between(300*time.Millisecond, 2*time.Second)
		r.at(t, "%s", pick(r, "restart all", "restart longest"))
		if verb == "isolate" || r.coin() {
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
	gap := r.between(800*time.Millisecond, 2*time.Second)
	crashDelay := r.between(5*time.Millisecond, 100*time.Millisecond)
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
	if r.coin() {
		r.at(t, "when any yields, after %v: %s it", r.between(time.Millisecond, 100*time.Millisecond), pick(r, "crash", "kill"))
	}
	if r.coin() {
		r.at(t, "isolate leader")
	} else {
		r.at(t, "isolate leader,%s", r.server())
	}
	t += r.between(100*time.Millisecond, 3*time.Second)
	if r.coin() {
		r.at(t, "%s leader", pick(r, "crash", "kill"))
		t += r.between(time.Millisecond, time.Second)
	}
	r.at(t, "heal")
	r.at(t, "restart all")
	return t + r.between(10*time.Millisecond, 2*time.Second)
}

// lateMessages delays a leader's messages until another server has become leader.
func (r *randomScenario) lateMessages(t time.Duration) time.Duration {
	for range 1 + r.rand.IntN(r.servers-1) {
		r.at(t, "cut leader -> %s", r.server())
		t += r.between(time.Millisecond, 500*time.Millisecond)
	}
	if r.coin() {
		r.at(t, "isolate leader")
	}
	t += r.between(200*time.Millisecond, 4*time.Second)
	for range r.rand.IntN(3) {
		r.at(t, "heal %s %s", r.host(), r.host())
		t += r.between(time.Millisecond, 200*time.Millisecond)
	}
	r.at(t, "heal")
	return t + r.between(10*time.Millisecond, time.Second)
}

// crashAfterVote crashes servers right after they vote and restarts them immediately,
// while other candidates are still requesting votes.
func (r *randomScenario) crashAfterVote(t time.Duration) time.Duration {
	downtime := r.between(time.Millisecond, 50*time.Millisecond)
	for range 2 + r.rand.IntN(5) {
		delay := r.between(50*time.Microsecond, 20*time.Millisecond)
		r.at(t, "when any votes, after %v: crash it", delay)
		r.at(t, "when any votes, after %v: restart it", delay+downtime)
		r.at(t, "%s", pick(r, "kill leader", "crash leader", "isolate leader"))
		t += r.between(300*time.Millisecond, 1500*time.Millisecond)
		r.at(t, "heal")
		r.at(t, "restart all")
	}
	return t
}

// slowDisks makes syncs slow, and cuts the power between an append and its sync.
func (r *randomScenario) slowDisks(t time.Duration) time.Duration {
	r.at(t, "disk %s sync=%v", pick(r, "all", "leader", r.server(), "leader,"+r.server()), r.between(2*time.Millisecond, 400*time.Millisecond))
	for range 1 + r.rand.IntN(3) {
		t += r.between(50*time.Millisecond, time.Second)
		r.at(t, "when any appends, after %v: crash it", r.between(100*time.Microsecond, 100*time.Millisecond))
		t += r.between(100*time.Millisecond, 2*time.Second)
		r.at(t, "restart all")
	}
	r.at(t, "disk all sync=200us jitter=300us")
	return t + r.between(10*time.Millisecond, time.Second)
}

// expireLeases repeatedly isolates the leader while clients read and write one key as
// fast as possible. If a lease lasts slightly too long, the old leader serves reads
// while the new one accepts writes. The acknowledgments that extend a lease may be in
// flight for longer than the lease lasts.
func (r *randomScenario) expireLeases(t time.Duration) time.Duration {
	r.at(t, "clients 3 keys=1 think=5ms")
	for range 4 + r.rand.IntN(4) {
		t += r.between(200*time.Millisecond, time.Second)
		if r.coin() {
			r.at(t, "cut all -> leader")
			r.at(t+r.between(time.Millisecond, 50*time.Millisecond), "cut leader -> all")
			t += r.between(100*time.Millisecond, 300*time.Millisecond)
			r.at(t, "heal all -> leader")
		} else {
			r.at(t, "%s", pick(r, "isolate leader", "isolate leader", "cut leader -> all", "cut all -> leader"))
		}
		t += r.between(400*time.Millisecond, 1500*time.Millisecond)
		r.at(t, "heal")
	}
	return t
}

// restartVotersDuringLease isolates a leader while its lease is valid. Another server,
// long out of contact with the leader, keeps requesting votes from the servers that
// granted the lease. They must not vote before the lease expires, even if their clocks
// are fast or they have restarted. Clients are stopped, because otherwise the
// candidate's log would be too old to win.
func (r *randomScenario) restartVotersDuringLease(t time.Duration) time.Duration {
	r.at(t, "stop")
	for range 2 + r.rand.IntN(3) {
		n := r.rand.Perm(r.servers)
		leader, candidate, voters := n[0]+1, n[1]+1, n[2:]
		r.at(t, "transfer n%d", leader)
		t += r.between(100*time.Millisecond, 500*time.Millisecond)
		r.at(t, "cut n%d n%d", leader, candidate)
		t += r.between(300*time.Millisecond, 800*time.Millisecond)
		r.at(t, "isolate n%d", leader)
		if !r.drifts || r.coin() {
			for _, v := range voters {
				r.at(t, "kill n%d", v+1)
			}
		}
		t += r.between(time.Millisecond, 50*time.Millisecond)
		r.at(t, "restart all")
		t += r.between(300*time.Millisecond, 2*time.Second)
		r.at(t, "heal")
		t += r.between(100*time.Millisecond, 500*time.Millisecond)
	}
	r.at(t, "clients 3 keys=1 think=5ms")
	return t
}

// partitionLinks partitions links one at a time and heals them in a different order.
func (r *randomScenario) partitionLinks(t time.Duration) time.Duration {
	arrow := pick(r, "", "-> ")
	var pairs []string
	for range 2 + r.rand.IntN(2*r.servers) {
		pairs = append(pairs, fmt.Sprintf("%s %s%s", r.host(), arrow, r.server()))
		r.at(t, "cut %s", pairs[len(pairs)-1])
		t += r.between(10*time.Millisecond, time.Second)
	}
	r.rand.Shuffle(len(pairs), func(i, j int) { pairs[i], pairs[j] = pairs[j], pairs[i] })
	for _, p := range pairs {
		r.at(t, "heal %s", p)
		t += r.between(10*time.Millisecond, time.Second)
	}
	r.at(t, "heal")
	return t
}

// changeMembership adds and removes servers, and stops leaders during the change.
func (r *randomScenario) changeMembership(t time.Duration) time.Duration {
	if r.changes == 0 {
		r.changes = 1
		r.at(t, "server n%d joins all%s", r.servers+1, r.serverArgs)
	} else if r.changes == 1 {
		r.changes = 2
		r.at(t, "leave %s", r.host())
	}
	for range 1 + r.rand.IntN(3) {
		r.at(t, `when any says "uses the configuration", after %v: %s %s`,
			r.between(50*time.Microsecond, 100*time.Millisecond), pick(r, "crash", "isolate"), pick(r, "it", "leader"))
		t += r.between(300*time.Millisecond, 3*time.Second)
		r.at(t, "heal")
		r.at(t, "restart all")
	}
	return t
}

// transferDuringPartition makes a leader transfer leadership while it is partitioned
// from some servers.
func (r *randomScenario) transferDuringPartition(t time.Duration) time.Duration {
	if r.coin() {
		r.at(t, "cut leader %s%s", pick(r, "", "-> "), r.server())
		t += r.between(time.Millisecond, 300*time.Millisecond)
	}
	r.at(t, "resign leader")
	if r.coin() {
		r.at(t, "when any leads, after %v: %s it", r.between(100*time.Microsecond, 100*time.Millisecond), pick(r, "crash", "isolate"))
	}
	t += r.between(100*time.Millisecond, 2*time.Second)
	r.at(t, "heal")
	r.at(t, "restart all")
	return t + r.between(10*time.Millisecond, time.Second)
}

// calmTransfers transfers leadership without other faults, sometimes to a paused
// server, so that no other fault can mask a dropped request.
func (r *randomScenario) calmTransfers(t time.Duration) time.Duration {
	for range 2 + r.rand.IntN(4) {
		n := r.server()
		if r.coin() {
			r.at(t, "pause %s for %v", n, r.between(300*time.Millisecond, time.Second))
		}
		r.at(t, "transfer %s", n)
		t += r.between(100*time.Millisecond, 2*time.Second)
	}
	return t + 8*time.Second
}

// unconfirmedTransfers makes leaders transfer leadership without learning that the
// transfer succeeded. As soon as a leader has told its successor to campaign, messages
// to the old leader are blocked or delayed. Clients keep reading and writing one key.
func (r *randomScenario) unconfirmedTransfers(t time.Duration) time.Duration {
	r.at(t, "clients 3 keys=1 think=5ms")
	for range 2 + r.rand.IntN(4) {
		step := pick(r, "cut all -> it", "cut all -> it", fmt.Sprintf("clog all -> it for %v", r.between(10*time.Millisecond, 200*time.Millisecond)))
		r.at(t, `when any says "transfers the leadership", after %v: %s`, r.between(50*time.Microsecond, 2*time.Millisecond), step)
		t += r.between(50*time.Millisecond, 500*time.Millisecond)
		r.at(t, "resign leader")
		t += r.between(500*time.Millisecond, 2*time.Second)
		r.at(t, "heal")
		r.at(t, "restart all")
		t += r.between(100*time.Millisecond, time.Second)
	}
	return t
}

// crashDuringStartup crashes servers again while they are starting.
func (r *randomScenario) crashDuringStartup(t time.Duration) time.Duration {
	r.at(t, "crash %s", pick(r, "all", r.host()))
	for range 1 + r.rand.IntN(4) {
		r.at(t, "when any starts, after %v: crash it", r.between(50*time.Microsecond, 300*time.Millisecond))
		t += r.between(time.Millisecond, 500*time.Millisecond)
		r.at(t, "restart all")
	}
	t += r.between(10*time.Millisecond, 2*time.Second)
	r.at(t, "restart all")
	return t
}

// flaps isolates a server and lets it return, sometimes before and sometimes
// after the others declare it failed.
func (r *randomScenario) flaps(t time.Duration) time.Duration {
	n := pick(r, r.server(), "leader", "all")
	for range 2 + r.rand.IntN(4) {
		r.at(t, pick(r, "isolate %s", "cut %s -> all", "cut all -> %s", "kill %s"), n)
		t += r.between(200*time.Millisecond, 8*time.Second)
		r.at(t, "heal")
		r.at(t, "restart all")
		t += r.between(200*time.Millisecond, 4*time.Second)
	}
	return t
}

// divergeLogs gives a leader log entries that no other server has. When it returns, the
// new leader has lost its connection to it and starts comparing the two logs well
// before the point where they diverge.
func (r *randomScenario) divergeLogs(t time.Duration) time.Duration {
	r.at(t, "clients 2 keys=2 think=20ms")
	r.at(t, "isolate leader")
	r.at(t, "when any yields, after %v: %s it", r.between(time.Millisecond, 20*time.Millisecond), pick(r, "crash", "kill"))
	t += r.between(800*time.Millisecond, 3*time.Second)
	if r.coin() {
		r.at(t, "network reset=%d%%", 1+r.rand.IntN(20))
	}
	r.at(t, "heal")
	r.at(t, "restart all")
	t += r.between(100*time.Millisecond, 2*time.Second)
	r.at(t, "network reset=0%%")
	return t
}

// pauseLeaders pauses leaders for about the duration of their lease, while clients read
// and write one key.
func (r *randomScenario) pauseLeaders(t time.Duration) time.Duration {
	r.at(t, "clients 3 keys=1 think=10ms")
	for range 2 + r.rand.IntN(6) {
		r.at(t, "pause leader for %v", r.between(100*time.Millisecond, 2*time.Second))
		t += r.between(300*time.Millisecond, 3*time.Second)
	}
	return t
}

// rejoinWithEmptyDisk wipes the disk of a server, which then returns with its old name
// and ID, as a configuration file can specify. The server has lost its votes and log,
// so an operator must remove it from the cluster while it is down. "wipe if=out" does
// nothing until the removal is committed, or while a server that knows only an older
// configuration could still return.
//
// The operator's command may be in flight for ten seconds and wait on a server for
// seven more. If it arrived late, it could remove a server from the recovered quorum,
// so this sequence is used only early in the fault period.
func (r *randomScenario) rejoinWithEmptyDisk(t time.Duration) time.Duration {
	if t > faultsEnd-18*time.Second || r.changes > 1 { // a server that has left does not return, and the quorum might be lost
		return r.crashDuringStartup(t)
	}
	r.changes += 2 // no other server joins, leaves or loses its disk
	n := r.server()
	r.at(t, "%s %s", pick(r, "crash", "kill"), n)
	t += r.between(10*time.Millisecond, time.Second)
	r.at(t, "demote %s", n)
	if r.coin() {
		r.at(t, "when any leads, after %v: crash it", r.between(100*time.Microsecond, 100*time.Millisecond))
	}
	t += r.between(2*time.Second, 4*time.Second)
	r.at(t, "wipe %s if=out", n)
	r.at(t, "restart %s", n)
	t += r.between(10*time.Millisecond, 2*time.Second)
	r.at(t, "restart all")
	return t + r.between(time.Second, 4*time.Second)
}
