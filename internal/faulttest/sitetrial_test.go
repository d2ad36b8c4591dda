package faulttest

import (
	"slices"
	"strings"
	"time"

	"praetor/internal/lib/network/memnet"
)

// A trial is one siteFailure in progress, with the costs that it justifies.
type trial struct {
	*incident
	site   *site
	meter  *meter
	victim *node // the server that fails
	silent bool  // its peers can detect the failure only by a timeout

	failovers   int           // how many times a server has failed or stopped
	elections   int           // how many leaders had to be replaced
	moves       int           // how many blocking queries had to go to another server
	doubts      []period      // a write that is pending during one of these may fail
	readTimeout time.Duration // how long a read or a DNS query may take
}

type period struct{ from, to time.Time }

// survive injects f into dc, and checks what it costs. The blocking queries are older than
// rpc_hold_timeout before and after.
func (s *site) survive(f siteFailure, dc *datacenter) {
	t := &trial{incident: &incident{operator: s.operator, user: s.inDC(dc)}, site: s, readTimeout: leaderFailoverTimeout}
	t.logAction("%s in %s:", f.name, dc.name)
	t.chooseVictim(f.victim)
	t.meter = s.newMeter()
	f.inject(t)
	outage, rest := time.Second, queryAge
	if t.silent {
		outage, rest = outage+moveTimeout, brokenConnWindow
	}
	t.sleep(outage)
	s.wakeWatchers()
	woken := time.Now()
	for _, heal := range t.healFuncs {
		heal()
	}
	t.meter.unreachable = nil
	for _, n := range dc.servers {
		n.start()
	}
	t.awaitServers()
	t.sleep(time.Until(woken.Add(rest)))
	t.judge()
}

// chooseVictim selects the server with the most blocking queries, and gives it a role.
func (t *trial) chooseVictim(r role) {
	t.leader, t.victim = t.findLeader(), t.site.newMeter().busiest(t.dc.servers)
	switch {
	case r == asLeader && t.leader != t.victim:
		t.leader = t.victim
	case r == asFollower && t.leader == t.victim:
		t.leader = pick(t.rng, without(t.dc.servers, t.victim)...)
	default:
		return
	}
	t.put("operator/raft/transfer-leader?id="+t.leader.nodeID(), nil)
	t.sleep(time.Second)
}

// lose prepares for the loss of the victim, which must follow at once.
func (t *trial) lose() {
	t.meter.read()
	waiting := t.meter.waitingAt(t.victim)
	t.failovers++
	t.moves += waiting
	t.elections += toInt(t.victim == t.leader)
	t.logAction("  %s holds %d blocking queries", t.victim, waiting)
	t.site.burst()
}

// loseSilently is like lose, for a failure that peers can detect only by a timeout.
func (t *trial) loseSilently() {
	t.lose()
	t.silent = true
	t.doubtWrites(moveTimeout)
}

// doubtWrites lets writes fail that are in flight now, or are sent within d.
func (t *trial) doubtWrites(d time.Duration) {
	t.doubts = append(t.doubts, period{time.Now(), time.Now().Add(d)})
}

func (t *trial) stop() {
	t.lose()
	t.victim.stop()
}

// restartTwice follows the manual's upgrade procedure twice. No watcher is woken in
// between, so a query visits several servers.
func (t *trial) restartTwice() {
	for _, n := range slices.Concat(t.dc.servers, shuffled(t.rng, t.dc.servers)) {
		t.leader, t.victim = t.findLeader(), n
		t.stop()
		t.sleep(randomDuration(t.rng, 0, time.Second))
		n.start()
		t.awaitServers()
	}
}

func (t *trial) kill() {
	t.lose()
	// Peers learn of it after the delay of one packet, perhaps to another datacenter.
	t.doubtWrites(time.Millisecond + 2*t.LANDelay + 2*t.WANDelay)
	t.victim.kill()
}

func (t *trial) cutPower() {
	t.loseSilently()
	t.victim.powerOff(t.rng)
}

func (t *trial) pause() {
	t.loseSilently()
	resume := t.victim.process.Load().host.Pause()
	defer resume()
	t.sleep(3 * time.Second)
}

func (t *trial) isolate() {
	t.loseSilently()
	t.meter.unreachable = t.victim
	t.healFuncs = append(t.healFuncs,
		t.net.AddRule(memnet.Rule{From: t.victim.addr, Loss: 1}), t.net.AddRule(memnet.Rule{To: t.victim.addr, Loss: 1}))
}

// depose leaves the leader reachable for client agents, but not for its followers.
func (t *trial) depose() {
	t.loseSilently()
	t.partition([]*node{t.victim}, without(t.dc.servers, t.victim), 0)
}

func (t *trial) transfer() {
	t.elections++
	t.site.burst()
	transferLeadership(t.incident)
}

// withoutLeader keeps the servers from electing a leader for a few seconds, which is less
// than rpc_hold_timeout. It calls meanwhile when they all know that they have none.
func (t *trial) withoutLeader(meanwhile func()) {
	t.loseSilently()
	t.elections = 1
	for _, n := range without(t.dc.servers, t.victim) {
		t.moves += t.meter.waitingAt(n)
	}
	heal := t.impair(t.dc.servers, t.dc.servers, memnet.Rule{Port: 8300, Loss: 1})
	defer heal()
	t.sleep(1500 * time.Millisecond)
	meanwhile()
	t.sleep(time.Second)
	t.readTimeout += 3500 * time.Millisecond // TCP resends a lost segment a second after the outage
}

func (t *trial) suspendQuorum() { t.withoutLeader(func() {}) }

// killDuringElection makes old queries move while every server rejects them.
func (t *trial) killDuringElection() {
	t.withoutLeader(func() {
		t.meter.read()
		t.failovers++
		t.moves += t.meter.waitingAt(t.victim) // they move again when there is a leader
		t.victim.kill()
	})
}

// massFailureTimeout is how long the last of many failed agents may stay healthy.
const massFailureTimeout = 30 * time.Second

// killMostClients kills two thirds of the client agents at once.
func (t *trial) killMostClients() {
	clients := shuffled(t.rng, without(t.dc.nodes, t.dc.servers...))
	var names []string
	for _, n := range clients[:len(clients)*2/3] {
		n.kill()
		names = append(names, n.name)
	}
	slices.Sort(names)
	for _, w := range t.site.watchers {
		// A server counts a query that it relays to another datacenter only when it ends.
		t.meter.sent -= int64(toInt(w.dc != w.via.dc && !w.via.isRunning()))
	}
	start, u := time.Now(), t.viaAgent(t.leader).asserting(detectsFailures)
	u.within(massFailureTimeout, func() {
		u.do("GET", "health/state/critical", nil).wantField("#", len(names)).wantField("*.Node", strings.Join(names, " "))
	})
	t.logAction("  all %d are critical after %v", len(names), time.Since(start).Round(time.Second))
}

// awaitServers waits until all servers of the datacenter are healthy voters.
func (t *trial) awaitServers() {
	t.sleep(time.Second)
	for _, n := range t.dc.servers {
		u := t.viaAgent(n).asserting(recovers)
		u.within(recoveryTimeout, func() {
			r := u.do("GET", "operator/autopilot/health", nil)
			r.wantField("Healthy", true).wantField("Servers.*.Voter", repeatWord("true", len(t.dc.servers)))
		})
	}
}
