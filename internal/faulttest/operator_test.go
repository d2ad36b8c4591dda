package faulttest

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
)

// An operator is the user who sets up the cluster, injects faults and starts the other
// users.
type operator struct {
	*user
	activeUsers sync.WaitGroup // tracks running workloads
	lastID      int
	guests      []*node // agents that are not part of the cluster
}

// episodesPerRun is the number of random episodes in a run, excluding the extra
// procedure and the upheaval that randomPlan adds.
const episodesPerRun = 3

// runPlan executes a complete run: setup, the episodes in plan, and the final audit.
func (o *operator) runPlan(plan []episode) {
	o.setUp()
	goroutines := goroutinesByFunction()
	done := make(chan struct{})
	observers := o.startObservers(done)
	launcher := o.fork()
	o.activeUsers.Go(func() { launcher.runWorkload(func(u *user) { o.launchWorkloads(u, done) }) })
	o.activeUsers.Go(func() { o.newUser(firstVisitorID).runWorkload(func(u *user) { o.launchVisitors(u, done) }) })
	finishWorkloads := sync.OnceFunc(func() {
		o.sleep(5 * time.Second)
		close(done)
		o.activeUsers.Wait()
		observers.judge()
		o.expectNoLeaks(goroutines)
	})
	for _, e := range plan {
		if e.quiet {
			finishWorkloads()
			for _, n := range o.nodes {
				n.configure() // with the current keys and tokens, in case the agent loses its own copies
			}
		}
		o.sleep(randomDuration(o.rng, 3*time.Second, 6*time.Second))
		observers.during(e, func() { o.runEpisode(e) })
	}
	finishWorkloads()
	o.activeUsers.Wait()
	o.logAction("all workloads have finished; verifying %d postconditions", len(o.postconditions))
	for _, p := range o.postconditions {
		o.audit(p)
	}
}

// launch starts a new user that runs the workload fn.
func (o *operator) launch(fn func(*user)) {
	var id int
	o.locked(func() { o.lastID++; id = o.lastID })
	o.launchAs(id, fn)
}

func (o *operator) launchAs(id int, fn func(*user)) {
	u := o.newUser(id)
	u.abandonOnRollback()
	o.activeUsers.Go(func() { u.runWorkload(fn) })
}

// launchWorkloads launches workloads in random order until done is closed. Slow
// workloads start only in the first round, so that they do not prolong the run.
func (o *operator) launchWorkloads(u *user, done chan struct{}) {
	for round := 0; ; round++ {
		for _, w := range shuffled(u.rng, workloads) {
			if w.requires != nil && !w.requires(o.layout) || w.slow && (round > 0 || u.rng.IntN(2) == 0) {
				continue
			}
			o.launch(w.fn)
			select {
			case <-done:
				return
			default:
				// The maximum pause is 300ms in the first round and 4s in later rounds.
				u.sleep(randomDuration(u.rng, 0, min(time.Duration(round)*4*time.Second+300*time.Millisecond, 4*time.Second)))
			}
		}
	}
}

// firstVisitorID separates the IDs of visitors, and thus their random numbers, from
// those of other users.
const firstVisitorID = 1_000_000

// launchVisitors launches one of visitors every few seconds until done is closed.
func (o *operator) launchVisitors(u *user, done chan struct{}) {
	for id := firstVisitorID + 1; ; id++ {
		o.launchAs(id, pick(u.rng, visitors...))
		select {
		case <-done:
			return
		default:
			u.sleep(randomDuration(u.rng, 0, 10*time.Second))
		}
	}
}

// setUp starts all agents, and creates their tokens and the baseline.
func (o *operator) setUp() {
	for _, n := range shuffled(o.rng, o.nodes) {
		n.start()
		o.sleep(randomDuration(o.rng, time.Millisecond, 200*time.Millisecond))
	}
	for _, n := range o.dcs[0].nodes {
		u := o.viaAgent(n).asserting(recovers)
		u.within(30*time.Second, func() { u.put("kv/ready", "") })
	}
	if o.hasACLs() {
		for _, purpose := range []string{"default", "dns", "files", "replication"} {
			o.createAgentToken(purpose, o.agentSecret(purpose))
		}
		for _, n := range o.nodes {
			if !n.server {
				o.createAgentToken(n.name, o.agentSecret(n.name))
			}
		}
	}
	for _, dc := range o.dcs {
		u := o.inDC(dc).asserting(recovers)
		u.within(30*time.Second, func() { u.put("operator/autopilot/configuration", object{"ServerStabilizationTime": "2s"}) })
	}
	o.awaitHealth()
	for _, dc := range o.dcs {
		writeBaseline(o.inDC(dc))
	}
	o.sleep(time.Second)
	o.markStable()
}

// ACL rules for the agents' DNS token and default token.
const (
	dnsRules = `node_prefix "" { policy = "read" } node_prefix "private-" { policy = "deny" } query_prefix "" { policy = "read" }
		service_prefix "" { policy = "read" } service_prefix "private-" { policy = "deny" } `
	defaultRules = `key_prefix "public-" { policy = "write" } service_prefix "public-" { policy = "write" } `
)

// createAgentToken creates an agent token with the given secret. purpose is either a
// kind of token or a node name.
func (o *operator) createAgentToken(purpose, secret string) {
	u := o.inDC(o.dcs[0])
	token := object{"AccessorID": accessorOf(secret), "SecretID": secret}
	switch i := slices.IndexFunc(o.nodes, func(n *node) bool { return n.name == purpose }); {
	case i >= 0:
		token["NodeIdentities"] = []object{{"NodeName": purpose, "Datacenter": o.nodes[i].dc.name}}
	case purpose == "dns":
		token["Policies"] = u.createPolicy(secret, dnsRules)
	case purpose == "default" && o.seed%2 == 0:
		token["Policies"] = u.createPolicy(secret, defaultRules+dnsRules)
	case purpose == "default":
		token["Policies"] = u.createPolicy(secret, defaultRules)
	case purpose == "files":
		token["Policies"] = u.createPolicy(secret, `service_prefix "file-" { policy = "write" }`)
	default:
		token["Policies"] = u.createPolicy(secret, `acl = "write"`)
	}
	u.put("acl/token", token)
}

// accessorOf derives a token's accessor ID from its secret.
func accessorOf(secret string) string { return "acce5505" + secret[8:] }

// runEpisode injects the faults of e, heals them, and waits for the cluster to recover.
func (o *operator) runEpisode(e episode) {
	o.markUnstable()
	var heals []func()
	for i, f := range e.faults {
		o.locked(func() { o.injected = append(o.injected, f.name) })
		dc := o.dcs[0]
		if o.rng.IntN(3) == 0 {
			dc = o.dcs[len(o.dcs)-1]
		}
		inc := &incident{operator: o, user: o.inDC(dc), onlyFault: len(e.faults) == 1}
		inc.leader = inc.findLeader()
		fns := []func(*user){linearizableRegister, insertOnce, freshReads, deleteOnce}
		if e.quiet {
			fns = nil
		} else if i == 0 && e.duration > 0 {
			fns = append(fns, lockContention, cacheAge, flappingCheck)
			if o.hasACLs() {
				fns = append(fns, revocation)
			}
		}
		for _, fn := range fns {
			o.launch(func(u *user) { fn(u.inDC(dc)) })
		}
		// Wait briefly, so that the workloads' first requests are in flight when the
		// fault is injected.
		o.sleep(randomDuration(o.rng, 0, 3*time.Millisecond+8*o.LANDelay))
		o.logAction("%s in %s:", f.name, dc.name)
		f.inject(inc)
		heals = append(heals, inc.healFuncs...)
		o.launch(readBaseline)
		o.sleep(e.duration / time.Duration(len(e.faults)))
	}
	if len(heals) > 0 {
		o.logAction("heal")
	}
	for _, heal := range shuffled(o.rng, heals) {
		heal()
	}
	healedAt := time.Now()
	o.restartAll()
	o.awaitHealth()
	if len(heals) > 0 {
		o.sleep(time.Until(healedAt.Add(brokenConnWindow)))
	}
	o.markStable()
}

// brokenConnWindow is how long after a fault an agent may still try to use a connection
// that the fault broke.
const brokenConnWindow = 11 * time.Second

// restartAll starts all stopped agents, with random delays between them.
func (o *operator) restartAll() {
	for _, n := range shuffled(o.rng, o.nodes) {
		if !n.isRunning() {
			o.restart(n)
			o.sleep(pick(o.rng, 0, 50*time.Millisecond, 3*time.Second))
		}
	}
}

// restart starts an agent and immediately launches workloads that read from the
// cluster.
func (o *operator) restart(n *node) {
	o.logAction("start %s", n)
	n.start()
	o.launch(func(u *user) { readBaseline(u.viaAgent(n)) })
	o.launch(auditRandomPostconditions)
}

func (o *operator) markStable() {
	o.logAction("the cluster is healthy")
	o.locked(func() { o.stableSince = time.Now() })
	for _, n := range o.nodes {
		n.mayExit.Store(false)
	}
}

// recoveryTimeout is the longest a cluster may take to become healthy. The slowest step
// is gossip, which tries to reconnect to a failed member about every 30 s.
const recoveryTimeout = 3 * time.Minute

// awaitHealth waits until every server is a voter, every agent sees all others as
// alive, and every agent can reach every datacenter and resolve tokens.
func (o *operator) awaitHealth() {
	u := o.asserting(recovers)
	deadline := time.Now().Add(recoveryTimeout)
	await := func(f func()) { u.within(max(time.Until(deadline), 20*time.Second), f) }
	for _, dc := range o.dcs {
		await(func() {
			r := u.inDC(dc).do("GET", "operator/autopilot/health", nil)
			r.wantField("Servers.*.Voter", repeatWord("true", len(dc.servers)))
		})
		for _, n := range dc.nodes {
			await(func() {
				// Status 1 means alive.
				u.viaAgent(n).do("GET", "agent/members", nil).wantField("*.Status", repeatWord("1", len(dc.nodes)))
			})
		}
		await(func() {
			r := u.inDC(dc).do("GET", "health/state/passing?filter=CheckID==serfHealth+and+Node+matches+`^[cs][0-9]`", nil)
			r.wantField("#", len(dc.nodes))
		})
	}
	for _, n := range o.nodes {
		if o.hasACLs() && n.server && n.dc != o.dcs[0] {
			await(func() {
				r := u.viaAgent(n).do("GET", "acl/replication", nil)
				if lastSuccess, _ := time.Parse(time.RFC3339, r.field("LastSuccess")); time.Since(lastSuccess) > tokenTTL/2 {
					u.failf("%v; want a recent LastSuccess", r)
				}
			})
		}
		for _, dc := range o.dcs {
			await(func() {
				u.viaAgent(n).copyWith(func(v *user) { v.dc = dc }).do("GET", "operator/raft/configuration", nil).wantOK()
			})
		}
	}
}

func repeatWord(word string, n int) string { return strings.TrimSpace(strings.Repeat(word+" ", n)) }

// An incident is one injection of a fault into one datacenter.
type incident struct {
	*user
	operator  *operator
	leader    *node // leader when the fault began, or a random server if there was none
	onlyFault bool  // the cluster was healthy, and no other fault overlaps this one
	healFuncs []func()
}

func (in *incident) findLeader() *node {
	for _, n := range running(in.dc.servers) {
		if r := in.viaAgent(n).send("GET", "status/leader", nil); strings.Contains(r.body, n.addr.String()+":") {
			return n
		}
	}
	return pick(in.rng, in.dc.servers...)
}

// pickVictim returns the leader half of the time, and a random candidate otherwise.
func (in *incident) pickVictim(candidates []*node) *node {
	return pick(in.rng, in.leader, pick(in.rng, candidates...))
}

// Time limits for requests to succeed again after one server fails. Agents wait longer
// for an unresponsive follower than for a replaced leader, because the follower may
// only be paused.
const (
	leaderFailoverTimeout    = 2 * time.Second
	nonLeaderFailoverTimeout = 6 * time.Second
)

// expectAvailable checks that the other agents can still use the datacenter during a
// fault that affects only the given node.
func (in *incident) expectAvailable(affected *node) {
	if !in.onlyFault || affected.server && len(in.dc.servers) < 3 {
		return
	}
	agents := without(in.nodes, affected)
	in.asserting(available).concurrently(len(agents), func(u *user, i int) {
		u.via = agents[i]
		timeout, key := nonLeaderFailoverTimeout, fmt.Sprint("kv/probe/", u.via)
		if affected == in.leader && u.via.dc == u.dc {
			timeout = leaderFailoverTimeout
		}
		u.within(timeout, func() { u.put(key, u.now().String()) })
		u.within(timeout, func() { u.do("GET", key, nil).wantOK() })
		u.within(timeout, func() { u.sendDNS("baseline.service", dns.TypeA).requireDefinite().wantOK() })
	})
}

// expectStaleReads checks that a server without a leader still serves stale reads.
func (in *incident) expectStaleReads(n *node) {
	// With down_policy deny, or in a secondary datacenter, the server may be unable to
	// resolve the token.
	if !in.onlyFault || !n.server || in.DownPolicy == "deny" || in.hasACLs() && in.dc != in.dcs[0] {
		return
	}
	u := in.viaAgent(n).asserting(available)
	u.within(nonLeaderFailoverTimeout, func() {
		u.do("GET", "kv/"+baselineKey+"?raw&stale", nil).wantBody(in.dc.name)
		u.do("GET", "health/service/baseline?stale", nil).wantField("#", 1)
		u.sendDNS("baseline.service", dns.TypeA).requireDefinite().wantBody(baselineAddress)
	})
}
