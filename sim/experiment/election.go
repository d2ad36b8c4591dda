package experiment

import (
	"fmt"
	"math/rand/v2"
	"time"

	"praetor/raft"
	"praetor/sim/kernel"
)

// An election holds the parameters of a Raft election experiment. The cluster has five
// servers. Its leader, n1, sends a final heartbeat and crashes. The other servers are
// bare Raft cores with random network and disk delays.
type election struct {
	minTimeout, maxTimeout time.Duration // the range of the election timeouts
	failed                 int           // number of servers that are down, including n1
	behind                 int           // number of survivors whose log is missing the last entry
	network, disk          delay
	delayHeartbeat         bool          // apply the network delay to the final heartbeat
	maxCrashDelay          time.Duration // maximum time from n1's final heartbeat to its crash
}

// A delay is a uniformly distributed duration.
type delay struct{ low, high time.Duration }

// sample returns a random delay. Uniform takes a lower bound and a width.
func (d delay) sample(rnd *rand.Rand) time.Duration { return kernel.Uniform(rnd, d.low, d.high-d.low) }

// A result is the outcome of one trial. Times are relative to the crash.
type result struct {
	electedAt time.Duration // when a new leader was elected
	allKnowAt time.Duration // when all survivors knew the new leader
	terms     int           // number of elections needed
}

// trialTimeout ends a trial that has not elected a leader.
const trialTimeout = 10 * time.Second

// A trial is one election in progress.
type trial struct {
	election
	rnd       *rand.Rand
	queue     kernel.Queue
	now       time.Duration
	servers   map[raft.NodeID]*survivor
	order     []raft.NodeID // IDs of the survivors
	electedAt time.Duration
	leader    *survivor // the latest winner, or nil
}

// A survivor is a server that is still running.
type survivor struct {
	id         raft.NodeID
	core       *raft.Raft
	diskFreeAt time.Duration // when its last write finishes
}

// run runs one trial.
func (e election) run(rnd *rand.Rand) result {
	t := &trial{election: e, rnd: rnd, servers: map[raft.NodeID]*survivor{}}
	crashAt := kernel.Uniform(rnd, 0, e.maxCrashDelay)
	for i := e.failed; i < 5; i++ {
		t.startServer(i, i >= 5-e.behind)
	}
	for t.now < trialTimeout {
		ev := t.queue.Take()
		t.now = ev.At
		ev.Do()
		if t.allKnowLeader() {
			return result{
				electedAt: t.electedAt - crashAt, allKnowAt: t.now - crashAt, terms: int(t.leader.core.Term()) - 1,
			}
		}
	}
	return result{electedAt: trialTimeout, allKnowAt: trialTimeout}
}

// startServer starts server n<i+1> and delivers n1's final heartbeat to it.
func (t *trial) startServer(i int, behind bool) {
	id := raft.NodeID(fmt.Sprintf("n%d", i+1))
	s := &survivor{id: id, core: t.newCore(id, behind)}
	t.servers[id], t.order = s, append(t.order, id)
	var latency time.Duration
	if t.delayHeartbeat {
		latency = t.network.sample(t.rnd)
	}
	t.queue.Add(latency, func() {
		s.core.Receive(t.now, raft.Message{From: "n1", To: id, Cluster: 1, Term: 1, Body: raft.Heartbeat{Round: 1}})
		t.applyEffects(s)
	})
}

// newCore returns a Raft core for a server that was following n1 in term 1. If behind
// is set, its log lacks the last entry.
func (t *trial) newCore(id raft.NodeID, behind bool) *raft.Raft {
	stored := raft.Stored{
		Hard:     raft.HardState{Cluster: 1, Term: 1},
		Snapshot: raft.SnapshotMeta{Index: 1, Term: 1, Config: fiveServers},
	}
	if !behind {
		stored.Entries = []raft.Entry{{Index: 2, Term: 1}}
	}
	core, err := raft.New(0, raft.Config{
		ID:                 id,
		ElectionTimeoutMin: t.minTimeout,
		ElectionTimeoutMax: t.maxTimeout,
		HeartbeatInterval:  t.minTimeout / 2,
		DisablePreVote:     true,
		DisableCheckQuorum: true,
		Rand:               rand.New(rand.NewPCG(t.rnd.Uint64(), t.rnd.Uint64())),
	}, stored)
	if err != nil {
		panic(err) // the configuration above is valid
	}
	return core
}

var fiveServers = raft.Configuration{Voters: []raft.Peer{{ID: "n1"}, {ID: "n2"}, {ID: "n3"}, {ID: "n4"}, {ID: "n5"}}}

// applyEffects applies a server's pending effects and schedules its next tick.
func (t *trial) applyEffects(s *survivor) {
	for s.core.HasEffects() {
		e := s.core.Effects()
		for _, m := range e.Messages {
			to, ok := t.servers[m.To]
			if !ok {
				continue // it is down
			}
			t.queue.Add(t.now+t.network.sample(t.rnd), func() {
				to.core.Receive(t.now, m)
				t.applyEffects(to)
			})
		}
		if e.Write != nil {
			t.write(s, e.Write.ID)
		}
	}
	if s.core.Role() == raft.Leader && t.leader != s {
		t.leader, t.electedAt = s, t.now
	}
	t.queue.Add(max(t.now, s.core.Deadline()), func() {
		if t.now >= s.core.Deadline() {
			s.core.Tick(t.now)
			t.applyEffects(s)
		}
	})
}

// write reports a write as durable once the disk has finished it and all earlier
// writes.
func (t *trial) write(s *survivor, id raft.WriteID) {
	s.diskFreeAt = max(t.now, s.diskFreeAt) + t.disk.sample(t.rnd)
	t.queue.Add(s.diskFreeAt, func() {
		s.core.Persisted(t.now, id)
		t.applyEffects(s)
	})
}

// allKnowLeader reports whether all survivors know the new leader.
func (t *trial) allKnowLeader() bool {
	if t.leader == nil {
		return false
	}
	for _, id := range t.order {
		if t.servers[id].core.Leader() != t.leader.id {
			return false
		}
	}
	return true
}
