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
	low, high      time.Duration // the range of the election timeouts
	failed         int           // number of servers that are down, including n1
	behind         int           // number of survivors whose log is missing the last entry
	network, disk  delay
	delayHeartbeat bool          // apply the network delay to the final heartbeat
	crash          time.Duration // maximum time from n1's final heartbeat to its crash
}

// A delay is a uniformly distributed duration.
type delay struct{ low, high time.Duration }

func (d delay) sample(rnd *rand.Rand) time.Duration { return kernel.Uniform(rnd, d.low, d.high-d.low) }

// A result is the outcome of one trial. Times are relative to the crash.
type result struct {
	won     time.Duration // when a new leader was elected
	allKnow time.Duration // when all survivors knew the new leader
	terms   int           // number of elections needed
}

// trialTimeout ends a trial that has not elected a leader.
const trialTimeout = 10 * time.Second

// A trial is one election in progress.
type trial struct {
	election
	rnd     *rand.Rand
	queue   kernel.Queue
	now     time.Duration
	servers map[raft.NodeID]*candidate
	order   []raft.NodeID // IDs of the survivors
	won     time.Duration
	leader  *candidate // the latest winner, or nil
}

// A candidate is a surviving server.
type candidate struct {
	id         raft.NodeID
	core       *raft.Raft
	diskFreeAt time.Duration // when its last write finishes
}

// run runs one trial.
func (e election) run(rnd *rand.Rand) result {
	t := &trial{election: e, rnd: rnd, servers: map[raft.NodeID]*candidate{}}
	crash := kernel.Uniform(rnd, 0, e.crash)
	for i := e.failed; i < 5; i++ {
		t.startServer(i, i >= 5-e.behind)
	}
	for t.now < trialTimeout {
		ev := t.queue.Take()
		t.now = ev.At
		ev.Do()
		if t.allKnowLeader() {
			return result{won: t.won - crash, allKnow: t.now - crash, terms: int(t.leader.core.Term()) - 1}
		}
	}
	return result{won: trialTimeout, allKnow: trialTimeout}
}

// startServer starts server n<i+1> and delivers n1's final heartbeat to it.
func (t *trial) startServer(i int, behind bool) {
	id := raft.NodeID(fmt.Sprintf("n%d", i+1))
	c := &candidate{id: id, core: t.newCore(id, behind)}
	t.servers[id], t.order = c, append(t.order, id)
	var latency time.Duration
	if t.delayHeartbeat {
		latency = t.network.sample(t.rnd)
	}
	t.queue.Add(latency, func() {
		c.core.Receive(t.now, raft.Message{From: "n1", To: id, Cluster: 1, Term: 1, Body: raft.Heartbeat{Round: 1}})
		t.applyEffects(c)
	})
}

// newCore returns a Raft core in the state in which the leader of term 1 left it.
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
		ElectionTimeoutMin: t.low,
		ElectionTimeoutMax: t.high,
		HeartbeatInterval:  t.low / 2,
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
func (t *trial) applyEffects(c *candidate) {
	for c.core.HasEffects() {
		e := c.core.Effects()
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
			t.write(c, e.Write.ID)
		}
	}
	if c.core.Role() == raft.Leader && t.leader != c {
		t.leader, t.won = c, t.now
	}
	t.queue.Add(max(t.now, c.core.Deadline()), func() {
		if t.now >= c.core.Deadline() {
			c.core.Tick(t.now)
			t.applyEffects(c)
		}
	})
}

// write reports a write as durable once the disk has finished it and all earlier
// writes.
func (t *trial) write(c *candidate, id raft.WriteID) {
	c.diskFreeAt = max(t.now, c.diskFreeAt) + t.disk.sample(t.rnd)
	t.queue.Add(c.diskFreeAt, func() {
		c.core.Persisted(t.now, id)
		t.applyEffects(c)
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
