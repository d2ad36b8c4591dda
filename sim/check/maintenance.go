package check

import (
	"errors"
	"slices"
	"time"

	"praetor/catalog"
	"praetor/internal/agenttags"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/raft"
	"praetor/sim/history"
	"praetor/swim"
)

var (
	ruleVotersConverge = NewRule("the voters converge to the running servers", "Consul, autopilot",
		"A running server becomes a voter, at its current address, after the stabilization time; a server that has left is not a voter.")
	ruleCompacts = NewRule("servers take snapshots regularly", "raft 7",
		"A server takes a snapshot when enough entries have accumulated, even after a failed snapshot.")
	ruleServes = NewRule("a healthy cluster serves every request", "praetor, client responses",
		"While a server has the same leader and there are no faults, no request times out on that server.")
)

// maintenanceChecker checks the servers' background work.
type maintenanceChecker struct {
	World
	disks  *diskChecker
	agents perAgent[maintenanceState]
}

// maintenanceState is one server's recent maintenance activity.
type maintenanceState struct {
	snapshotIndex uint64 // index of the last snapshot that it started or booted from
	term          raft.Term
	leader        raft.NodeID
	since         time.Duration                 // when the term or leader last changed
	learners      map[raft.NodeID]time.Duration // leader only: when each learner was added, on its clock
	configIndex   raft.Index
}

// Started records the index of the server's snapshot.
func (c *maintenanceChecker) Started(a Agent, stored raft.Stored, _ *state.View) {
	c.agents.of(a).snapshotIndex = uint64(stored.Snapshot.Index)
}

// Saves records the index of a new snapshot.
func (c *maintenanceChecker) Saves(a Agent, t *server.SnapshotTask) {
	c.agents.of(a).snapshotIndex = t.View.Index
}

// After records the leader and checks that a learner is promoted only after the
// stabilization time. With fewer than three voters, promotion need not wait.
func (c *maintenanceChecker) After(a Agent, st *server.Status) {
	m := c.agents.of(a)
	if st.Term != m.term || st.Leader != m.leader {
		*m = maintenanceState{
			snapshotIndex: m.snapshotIndex, term: st.Term, leader: st.Leader,
			since: c.Now(), learners: map[raft.NodeID]time.Duration{},
		}
	}
	if !st.Leading || st.ConfigIndex == m.configIndex {
		return
	}
	m.configIndex = st.ConfigIndex
	for _, p := range st.Config.Voters {
		since, wasLearner := m.learners[p.ID]
		if wait := a.Server().View().AutopilotConfig().ServerStabilizationTime; wasLearner &&
			len(st.Config.Voters) > 3 && a.Now()-since < wait {
			c.Fail(ruleVotersConverge, []string{a.Host().Name(), string(p.ID)},
				"%s is promoted to voter after %v, want at least %v", p.ID, a.Now()-since, wait)
		}
		delete(m.learners, p.ID)
	}
	for _, p := range st.Config.Learners {
		if _, wasLearner := m.learners[p.ID]; !wasLearner {
			m.learners[p.ID] = a.Now()
		}
	}
}

// boundServe is how long a server may take to reach its leader again after a fault.
const boundServe = 5 * time.Second

// Answered checks a write that failed because there was no leader.
func (c *maintenanceChecker) Answered(op *history.Op, a Agent) {
	if a == nil || a.Server() == nil || op.Datacenter != "" || !errors.Is(op.Err, state.ErrNoLeader) {
		return
	}
	m := c.agents.of(a)
	if stableFor := c.Now() - max(m.since, c.Disturbed()); m.leader != "" && stableFor > boundServe &&
		c.Clear() && a.Host().Well(op.Begin) {
		c.Fail(ruleServes, hostNames(a.Host()), "%v, although %s has been leader for %v without a fault",
			op, m.leader, stableFor)
	}
}

// Quiet checks the snapshots of all servers and the voters of each leader.
func (c *maintenanceChecker) Quiet() {
	for _, a := range runningServers(c) {
		h, st := a.Host(), a.Server().Status()
		last := max(c.agents.of(a).snapshotIndex, uint64(c.disks.forAgent(a).written.base))
		// Allow two snapshot intervals, and make no demand while a backup is being
		// restored.
		if every := uint64(h.SnapshotEvery()); every > 0 && st.Applied > last+2*every+2 &&
			a.Server().View().Backup == nil && !c.Early(ruleCompacts, BoundLeader) {
			c.Fail(ruleCompacts, hostNames(h), "%s has applied index %d, but its last snapshot is at %d",
				h.Name(), raft.Index(st.Applied), raft.Index(last))
		}
		if st.Leading {
			c.checkVoters(a, st)
		}
	}
}

func (c *maintenanceChecker) checkVoters(leader Agent, st *server.Status) {
	for _, h := range c.Hosts() {
		m, known := leader.Member(h.Name())
		p, inConfig := st.Config.Peer(h.ID())
		problem := ""
		switch a := h.Agent(); {
		case h.Group() != leader.Host().Group() || !known || m.ID != string(h.ID()):
		case inConfig && m.State.Gone():
			problem = "has left"
		case a == nil || a.Server() == nil || m.State != swim.Alive || h.Demoted():
		case c.disks.clusterOf(a) != 0 && c.disks.clusterOf(a) != st.Cluster:
		case !st.Config.IsVoter(h.ID()):
			problem = "is running"
		case p.Addr != agenttags.ParseAgent(m).Addr.String():
			problem = "is at " + m.Addr.Addr().String()
		case !slices.ContainsFunc(first(leader.Server().View().Catalog.Instances(catalog.ServersService, nil)),
			func(i catalog.Instance) bool { return i.Node.Node == h.Name() }):
			problem = "is not an instance of the consul service"
		}
		if problem != "" && !c.Early(ruleVotersConverge, BoundCatalog) {
			c.Fail(ruleVotersConverge, hostNames(leader.Host(), h), "%s %s, but the configuration has the %s",
				h.Name(), problem, st.Config)
		}
	}
}

func first[A, B any](a A, _ B) A { return a }

// checkRemoved checks that a server that is allowed to shut down is either absent from
// the committed configuration or its only voter.
func (c *logChecker) checkRemoved(a Agent) {
	for _, e := range slices.Backward(*c.clusters.of(c.disks.clusterOf(a))) {
		if config, err := raft.DecodeConfiguration(e.Data); e.Kind == raft.EntryConfig && err == nil {
			if config.IsVoter(a.Host().ID()) && len(config.Voters) > 1 {
				c.Fail(ruleVotersConverge, hostNames(a.Host()),
					"%s is told that it was removed, but the configuration has the %s", a.Host().Name(), config)
			}
			return
		}
	}
}
