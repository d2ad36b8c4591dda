package server

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/sizes"
	"praetor/internal/state"
	"praetor/kv"
)

// A randomRun sends random requests to a cluster with partitions, slow links and slow loads.
type randomRun struct {
	*serverGroup
	rng     *rand.Rand
	pending []*randomRequest
	writes  []*randomRequest
	acked   uint64 // the highest index of an acknowledged write
}

type randomRequest struct {
	id       RequestID
	node     *node
	at       time.Duration
	key      string // set for a write of a key
	minIndex uint64 // for a read, the index that the View must have reached
}

// Every request gets one response in time, and the response is true: a write takes effect once
// or, after an error that guarantees so, never, and a read sees the acknowledged writes. When
// the faults end, no table has an entry left. checkDerived runs after every event.
func TestRandomRequestsEndCleanly(t *testing.T) {
	for seed := range testdepth.Pick[uint64](4, 12, 24) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := &randomRun{rng: rand.New(rand.NewPCG(seed, 0))}
			r.serverGroup = newGroup(t, 3, func(_ int, c *Config) {
				c.Expect, c.HoldTimeout, c.MaxRequests = 3, time.Duration(1+seed%3)*time.Second, 4<<(seed%4)
				c.Sizes = sizes.Overrides{ApplyBatch: int(seed % 3), ExpiryBatch: 1, TimerSweep: 2, HeldMessages: int(seed % 4)}
				if seed%2 == 1 {
					c.SnapshotEntries, c.SnapshotInterval, c.Raft.KeepEntries, c.Raft.CatchUpBytes = 10, -1, -1, -1
				}
			})
			r.createSession(r.leader(), kv.Session{ID: "first"})
			for range 400 {
				r.randomFault()
				for range r.rng.IntN(3) { // these reach the server in one batch
					r.randomRequest()
				}
				r.pass(time.Duration(r.rng.IntN(80)) * time.Millisecond)
			}
			r.checkOutcomes()
		})
	}
}

func (r *randomRun) heal() {
	r.holdMessages = false
	for _, n := range r.nodes {
		n.noServerPort, n.manualLoads = false, false
	}
}

func (r *randomRun) randomFault() {
	n, other := r.nodes[r.rng.IntN(3)], r.nodes[r.rng.IntN(3)]
	switch r.rng.IntN(60) {
	case 0:
		n.noServerPort = true
	case 1:
		if l := r.find(func(n *node) bool { return n.isLeader() }); l != nil {
			l.noServerPort = true
		}
	case 2, 3, 4:
		r.heal()
	case 5, 6, 7:
		r.holdMessages = true
	case 8:
		n.PeerLost(r.now, other.cfg.ID)
	case 9:
		n.manualLoads = true
	case 10:
		r.held = nil
	}
}

func (r *randomRun) randomRequest() {
	r.nextID++
	q := &randomRequest{id: r.nextID, node: r.nodes[r.rng.IntN(3)], at: r.now}
	r.pending = append(r.pending, q)
	session := fmt.Sprint("s", r.rng.IntN(4))
	submit := func(c kv.Command) { q.node.Submit(r.now, q.id, state.KVCommand(c)) }
	switch roll := r.rng.IntN(40); {
	case roll < 14:
		q.key, r.writes = fmt.Sprint("k", q.id), append(r.writes, q)
		submit(kv.Command{Op: kv.OpSet, Key: q.key})
	case roll < 24:
		q.minIndex = r.acked
		q.node.Barrier(r.now, q.id, []state.ReadMode{state.Default, state.Consistent}[roll%2])
	case roll < 26:
		q.node.Barrier(r.now, q.id, state.Stale)
	case roll < 31:
		q.node.Submit(r.now, q.id, RenewCommand(session))
	case roll < 34:
		create := kv.Session{ID: session, Node: "n1", TTL: time.Second, LockDelay: time.Second, Behavior: kv.BehaviorRelease}
		submit(kv.Command{Op: kv.OpSessionCreate, Create: &create})
	case roll < 36:
		submit(kv.Command{Op: kv.OpAcquire, Key: "lock/" + session, Session: session})
	case roll < 38:
		submit(kv.Command{Op: kv.OpSessionDestroy, Session: session})
	case roll < 39:
		q.node.Submit(r.now, q.id, HealthCommand())
	default:
		q.node.Submit(r.now, q.id, TransferCommand(r.nodes[r.rng.IntN(3)].cfg.ID))
	}
}

// pass delivers the held messages, lets d pass, and checks the responses that have arrived.
func (r *randomRun) pass(d time.Duration) {
	r.deliverHeld()
	r.advance(d)
	var pending []*randomRequest
	for _, q := range r.pending {
		switch resp := r.responses[q.id]; {
		case len(resp) == 0 && r.now >= q.at+q.node.cfg.HoldTimeout:
			r.t.Fatalf("request %d of %v has no response at %v", q.id, q.at, r.now)
		case len(resp) == 0:
			pending = append(pending, q)
		case resp[0].Err == errNotLeader:
			r.t.Fatalf("request %d failed with an internal error", q.id)
		case resp[0].Err != nil:
		case q.node.View().Index < q.minIndex:
			r.t.Fatalf("read %d sees index %d, but %d was acknowledged before", q.id, q.node.View().Index, q.minIndex)
		case q.key != "":
			r.acked = max(r.acked, resp[0].Result.Index)
		}
	}
	r.pending = pending
	for _, n := range r.nodes {
		if n.fatal != nil {
			r.t.Fatalf("%s stopped: %v", n.cfg.Name, n.fatal)
		}
		if len(n.snapshotTasks) > 0 && n.snapshotTasks[0].Meta.Index <= n.log.stored.Snapshot.Index {
			n.SnapshotSaved(r.now, n.snapshotTasks[0].Meta, fmt.Errorf("the leader's snapshot is newer"))
			n.snapshotTasks = nil
		}
		r.saveSnapshots(n)
	}
}

func (r *randomRun) checkOutcomes() {
	r.heal()
	for range 12 {
		r.pass(500 * time.Millisecond)
	}
	l := r.leader()
	for range 20 { // fills the indexes at which deposed leaders have proposed entries
		r.put(l, "last", "")
	}
	r.pass(100 * time.Millisecond)
	for _, q := range r.writes {
		e, _ := l.View().KV.Get(q.key, nil)
		resp := r.wait(q.id)
		unknown := resp.Err == state.ErrTimeout || resp.Err == state.ErrLeadershipLost
		if !unknown && (e != nil) != (resp.Err == nil) || e != nil && e.CreateIndex != e.ModifyIndex {
			r.t.Errorf("write %d got %+v, but its key is %+v", q.id, resp, e)
		}
	}
	for id, responses := range r.responses {
		if len(responses) != 1 {
			r.t.Errorf("request %d has the responses %+v", id, responses)
		}
	}
	for _, n := range r.nodes {
		if err := n.checkIdle(); err != nil {
			r.t.Errorf("%s: %v", n.cfg.Name, err)
		}
		if n.View().Hash() != l.View().Hash() || len(n.View().KV.Timers()) > 0 {
			r.t.Errorf("%s differs from the leader, or still has the timers %v", n.cfg.Name, n.View().KV.Timers())
		}
	}
}
