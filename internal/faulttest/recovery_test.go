package faulttest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/agent"
)

// This file covers common mistakes during a quorum recovery. As long as the servers can
// reach each other, no mistake may lose a write or stop a server.

// recoverTwice runs the recovery command on two survivors. An operator might do this by
// analogy with peers.json, which must be written on every survivor.
func recoverTwice(in *incident) {
	if !in.toleratesFailure() {
		return
	}
	servers := in.loseQuorum()
	for _, n := range servers[:2] {
		in.recoverAsSoleVoter(n)
	}
	for _, n := range servers[:2] {
		in.operator.restart(n)
		in.sleep(pick(in.rng, 0, time.Second))
	}
	in.runWorkloads()
	in.expectOneHistory(servers[:2]...)
	in.replaceServers(servers[2:]...)
}

// expectOneHistory checks that each server sees the writes made through the others.
func (in *incident) expectOneHistory(servers ...*node) {
	for _, writer := range servers {
		in.awaitLeader(writer)
		key := "kv/history-" + in.random.UUID()
		u := in.asserting(linearizable)
		u.viaAgent(writer).within(recoveryTimeout, func() { u.viaAgent(writer).put(key, "x") })
		for _, n := range servers {
			u.viaAgent(n).get(key + "?raw&consistent").wantBody("x")
		}
	}
}

// peersFileOnOneServer gives a crashed server an unnecessary peers.json that lists all
// servers.
func peersFileOnOneServer(in *incident) {
	in.applyNeedlessRepair(func(n *node) { in.writePeersFile(n, in.dc.servers) })
}

// recoverNeedlessly runs the recovery command on a server whose peers still have a
// leader.
func recoverNeedlessly(in *incident) { in.applyNeedlessRepair(in.recoverAsSoleVoter) }

func (in *incident) applyNeedlessRepair(repair func(*node)) {
	if !in.toleratesFailure() {
		return
	}
	n := in.pickVictim(in.dc.servers)
	in.crash(n)
	in.runWorkloads()
	repair(n)
	in.operator.restart(n)
	in.runWorkloads()
	in.expectOneHistory(in.dc.servers...)
	in.expectFile(n, "peers.json.ignored")
}

func (in *incident) expectFile(n *node, name string) {
	u := in.asserting(documented)
	u.within(time.Second, func() {
		if _, err := n.readData("raft/" + name); err != nil {
			u.failf("%v", err)
		}
	})
}

// loseQuorumWithLaggard powers off all servers. The first server that it returns has
// missed the given number of writes to key.
func (in *incident) loseQuorumWithLaggard(writes int) (servers []*node, key string) {
	laggard, key := in.pickVictim(in.dc.servers), "kv/late-"+in.random.UUID()
	in.crash(laggard)
	for range writes {
		in.asserting(recovers).within(recoveryTimeout, func() { in.withoutThinkTime().put(key, "x") })
	}
	return append([]*node{laggard}, without(in.loseQuorum(), laggard)...), key
}

// recoverLaggard first recovers the survivor with the older log, and then the one with
// the newer log.
func recoverLaggard(in *incident) {
	if !in.toleratesFailure() {
		return
	}
	servers, key := in.loseQuorumWithLaggard(1)
	in.recoverAsSoleVoter(servers[0])
	servers[1].start()
	servers[0].start()
	in.sleep(20 * time.Second)
	if len(servers) > 3 { // with only three servers, these two would form a majority and elect a leader
		if r := in.viaAgent(servers[0]).send("GET", "status/leader", nil); r.body != `""`+"\n" && r.body != `""` {
			in.asserting(durable).failf("%v; want no leader because %s has a newer log", r, servers[1])
		}
		servers[1].stop()
		in.sleep(30 * time.Second)
		in.recoverAsSoleVoter(servers[1])
		servers[1].start()
	}
	in.expectOneHistory(servers[:2]...)
	in.viaAgent(servers[0]).asserting(durable).get(key + "?raw").wantBody("x")
	in.replaceServers(servers[2:]...)
}

// peersFileWithLaggard follows Consul's peers.json procedure. One survivor lags so far
// behind that it needs a snapshot.
func peersFileWithLaggard(in *incident) {
	servers, key := in.loseQuorumWithLaggard(2000)
	for _, n := range servers[:2] {
		in.writePeersFile(n, servers[:2])
		n.start()
		in.sleep(pick(in.rng, 0, 30*time.Second))
	}
	in.expectOneHistory(servers[:2]...)
	in.viaAgent(servers[0]).asserting(durable).get(key + "?raw").wantBody("x")
	in.expectFile(servers[0], "peers.json.applied")
	in.expectFile(servers[1], "peers.json.applied")
}

// peersFileWithWipedServers writes a peers.json that lists all servers, although two of
// them have lost their logs.
func peersFileWithWipedServers(in *incident) {
	servers := in.loseQuorum()
	in.writePeersFile(servers[0], servers)
	for _, n := range servers[1:] {
		panicOnError(n.removeData("raft"))
	}
	in.operator.restartAll()
	in.expectOneHistory(servers...)
	in.operator.awaitHealth()
}

// reviveOldServers restarts the servers that were presumed lost in a recovery. At first
// they can reach the client agents, but not the recovered server.
func reviveOldServers(in *incident) {
	if !in.toleratesFailure() {
		return
	}
	in.allowExits()
	servers := in.loseQuorum()
	in.recoverAsSoleVoter(servers[0])
	in.operator.restart(servers[0])
	in.awaitLeader(servers[0])
	in.runWorkloads()
	heal := in.partition(servers[:1], servers[1:], pick[uint16](in.rng, 0, 8300))
	for _, n := range servers[1:] {
		in.operator.restart(n)
	}
	in.sleep(pick(in.rng, 0, 3*time.Second, 10*time.Second))
	heal()
	in.runWorkloads()
	in.sleep(45 * time.Second) // let gossip reconnect, so that each old server rejoins or exits
	in.replaceServers(without(servers, running(servers)...)...)
}

// divergeOldServers lets the old servers accept writes while they are partitioned from
// all other nodes. That cannot be prevented, but the writes must not be lost silently.
func divergeOldServers(in *incident) {
	servers := in.loseQuorum()
	in.recoverAsSoleVoter(servers[0])
	servers[0].start()
	in.awaitLeader(servers[0])
	heal := in.partition(servers[1:], without(in.nodes, servers[1:]...), 0)
	for _, n := range servers[1:] {
		n.start()
	}
	in.expectDivergence(servers[0], servers[1:], heal)
}

// recoverTwicePartitioned recovers two servers that cannot reach each other. The later
// recovery wins.
func recoverTwicePartitioned(in *incident) {
	servers := in.loseQuorum()
	heal := in.partition(servers[1:2], without(in.nodes, servers[1]), 0)
	for _, n := range []*node{servers[1], servers[0]} {
		in.recoverAsSoleVoter(n)
		n.start()
		in.awaitLeader(n)
	}
	in.expectDivergence(servers[0], servers[1:2], heal)
}

// expectDivergence writes to both sides of a partition and then heals it. The losing
// servers must exit, retain their writes on disk, and reject requests even if they
// restart in isolation.
func (in *incident) expectDivergence(winner *node, losers []*node, heal func()) {
	in.allowExits()
	in.awaitLeader(losers[0])
	in.viaAgent(winner).put("kv/side", "winner")
	for i := range 20 { // the longer log must not win
		in.viaAgent(losers[0]).put("kv/side", fmt.Sprint("loser-", i))
	}
	heal()
	u := in.asserting(durable)
	for _, n := range losers {
		u.within(recoveryTimeout, func() {
			if text, _ := n.exitError.Load().(string); n.isRunning() || !strings.Contains(text, "run 'rm -r "+n.path("data", "raft")) {
				u.failf("%s is still running, or exited without recovery instructions: %q", n, text)
			}
		})
		r := must(agent.OpenRecovery(n.path("data"), n.mount()))
		var saved bytes.Buffer
		panicOnError(r.Save(&saved))
		r.Close()
		if !bytes.Contains(gunzip(saved.Bytes()), []byte("loser-19")) {
			u.failf("the data saved from %s lacks its last write", n)
		}
	}
	heal = in.partition(losers, without(in.nodes, losers...), 0)
	for _, n := range losers {
		n.start()
	}
	in.sleep(5 * time.Second)
	for _, mode := range []string{"stale", "consistent"} {
		if r := u.viaAgent(losers[0]).send("GET", "kv/side?raw&"+mode, nil); !r.failed() {
			u.failf("%v; want an error from a server that missed a recovery", r)
		}
	}
	heal()
	in.replaceServers(without(in.dc.servers, winner)...)
	in.operator.restartAll()
	in.operator.awaitHealth()
	for _, n := range in.dc.nodes {
		u.viaAgent(n).get("kv/side?raw").wantBody("winner")
	}
}

// reviveWithWitness starts the old servers while the recovered server is down. The only
// running agents that know about the recovery are the witnesses, which have recorded it
// on disk. A second recovery then supersedes the first.
func reviveWithWitness(in *incident, witnesses []*node) {
	in.allowExits()
	servers := in.loseQuorum()
	in.recoverAsSoleVoter(servers[0])
	servers[0].start()
	in.awaitLeader(servers[0])
	in.sleep(2 * time.Second)
	in.powerOff(running(in.nodes)...)
	for _, n := range slices.Concat(witnesses, servers[1:]) {
		n.start()
	}
	u := in.asserting(singleLockHolder)
	for _, n := range []*node{servers[1], witnesses[0], servers[2]} {
		if r := u.viaAgent(n).copyWith(func(v *user) { v.dc = in.dc }).send("PUT", "kv/lock", "old"); !r.failed() {
			u.failf("%v; want an error from servers that missed a recovery", r)
		}
	}
	servers[1].stop()
	in.writePeersFile(servers[1], servers[1:])
	servers[1].start()
	in.awaitLeader(servers[1])
	in.viaAgent(servers[1]).put("kv/side", "second")
	servers[0].start()
	u = u.asserting(durable)
	u.within(recoveryTimeout, func() {
		if servers[0].isRunning() {
			u.failf("%s is still running with the history of the first recovery", servers[0])
		}
	})
	for _, n := range slices.Concat(witnesses, servers[1:]) {
		u.within(time.Minute, func() {
			u.viaAgent(n).copyWith(func(v *user) { v.dc = in.dc }).do("GET", "kv/side?raw", nil).wantBody("second")
		})
	}
}
