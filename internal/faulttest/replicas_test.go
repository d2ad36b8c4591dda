package faulttest

import (
	"fmt"
	"time"

	"praetor/internal/state"
	"praetor/raft"
)

const (
	// divergenceTimeout is how long a server whose state differs from its peers' may
	// follow a leader before it must stop serving.
	divergenceTimeout = 10 * time.Second
	compareInterval   = 5 * time.Second
)

// A replica is what compareReplicas knows about one run of a server.
type replica struct {
	view   *state.View
	hash   uint64 // of view; 0 until it is needed
	leader raft.NodeID
}

func (r *replica) update(view *state.View, leader raft.NodeID) {
	if view != r.view {
		r.view, r.hash = view, 0
	}
	r.leader = leader
}

func (r *replica) stateHash() uint64 {
	if r.hash == 0 {
		r.hash = r.view.Hash()
	}
	return r.hash
}

// compareReplicas compares the states of the datacenter's servers until the run ends.
// It compares only servers that follow the same leader, because the two sides of a
// partition cannot know that they differ.
func (c *cluster) compareReplicas(dc *datacenter) {
	replicas := make([]replica, len(dc.servers))
	differSince := map[[2]*process]time.Time{}
	for tick := time.Tick(compareInterval); ; {
		select {
		case <-tick:
		case <-c.ctx.Done():
			return
		}
		processes := make([]*process, len(dc.servers))
		for i, n := range dc.servers {
			if processes[i] = n.process.Load(); processes[i] == nil {
				replicas[i] = replica{}
				continue
			}
			replicas[i].update(processes[i].agent.Replica())
			for j := range i {
				a, b, pair := &replicas[j], &replicas[i], [2]*process{processes[j], processes[i]}
				switch since, differed := differSince[pair]; {
				case a.view == nil || b.view == nil || a.leader == "" || a.leader != b.leader:
					delete(differSince, pair)
				case a.view.Index != b.view.Index:
				case a.stateHash() == b.stateHash():
					delete(differSince, pair)
				case !differed:
					differSince[pair] = time.Now()
				case time.Since(since) >= divergenceTimeout:
					c.report(violation{sameState,
						fmt.Sprintf("%s and %s differ at index %d, and have both served for %v since they first differed",
							dc.servers[j], n, a.view.Index, time.Since(since))}, nil)
				}
			}
		}
	}
}
