package check

import (
	"praetor/internal/server"
	"praetor/raft"
)

var (
	ruleElection = NewRule("election safety", "raft 5.2",
		"At most one leader can be elected in a term, because a majority must vote for it and a server votes once a term.")
	ruleLease = NewRule("nobody else leads while a lease runs", "thesis 6.4.1",
		"A follower that heard a heartbeat votes for nobody else for an election timeout, so no leader can be elected before the lease ends.")
)

// leaders checks who leads which term.
type leaders struct {
	World
	disks    *disks
	clusters perCluster[terms]
	led      perAgent[raft.Term] // in which each server led last
}

// terms are the leaders of one cluster.
type terms struct {
	leaders map[raft.Term]leader
	newest  raft.Term // of those
}

// leader is a server that led a term.
type leader struct {
	host Host
	life int // a server that comes back after a crash leads in a new term only
}

// After looks whether a server leads: "at most one leader can be elected in a given
// term" (raft 5.2).
func (c *leaders) After(a Agent, st *server.Status) {
	if !st.Leading {
		return
	}
	id := c.disks.cluster(a)
	t, led := c.clusters.of(id), c.led.of(a)
	if st.Term < t.newest {
		c.checkLease(t, a, st)
	}
	if st.Term == *led || len(st.Config.Voters) == 1 && c.disks.agent(a).durable.Hard.Term < st.Term {
		// A sole voter leads before its vote is durable, and may lead that term once
		// more after a crash. Until then all that it says waits, and nobody has heard it.
		return
	}
	*led = st.Term
	c.elected(t, st.Term, leader{a.Host(), a.Life()})
	for _, other := range servers(c) {
		if old := other.Server().Status(); other.Host() != a.Host() && old.Leading && c.disks.cluster(other) == id {
			c.checkLease(t, other, old)
		}
	}
}

// checkLease checks that no other leader is elected while the lease of one runs, or
// answers that rest on the lease would be old (thesis 6.4.1).
func (c *leaders) checkLease(t *terms, a Agent, st *server.Status) {
	if a.Asleep() {
		return // it answers nobody
	}
	if st.Term < t.newest && a.Server().Current(a.Now()) {
		newLeader := t.leaders[t.newest].host
		c.Fail(ruleLease, hostNames(a.Host(), newLeader), "%s has a lease of term %d, and %s leads in term %d", a.Host().Name(), st.Term, newLeader.Name(), t.newest)
	}
}

// elected notes who leads a term.
func (c *leaders) elected(t *terms, term raft.Term, l leader) {
	old, known := t.leaders[term]
	if !known {
		if t.leaders == nil {
			t.leaders = map[raft.Term]leader{}
		}
		t.leaders[term], t.newest = l, max(t.newest, term)
		return
	}
	if old != l {
		c.Fail(ruleElection, hostNames(old.host, l.host), "both lead in term %d", term)
	}
}
