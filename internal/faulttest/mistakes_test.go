package faulttest

import (
	"time"
)

// After an operator's mistake, an agent may exit with an error that explains what to
// do. The invariants must still hold: a mistake may cost availability, but never
// correctness.

func (in *incident) allowExits() {
	for _, n := range in.dc.nodes {
		n.mayExit.Store(true)
	}
}

// runWorkloads runs user traffic for some time, as would happen before the operator
// notices a mistake.
func (in *incident) runWorkloads() {
	for range 3 {
		for _, fn := range []func(*user){linearizableRegister, insertOnce, lockContention} {
			in.operator.launch(func(u *user) { fn(u.inDC(in.dc)) })
		}
		in.sleep(randomDuration(in.rng, time.Second, 6*time.Second))
	}
}

// copyDatacenter starts new servers with the configuration of the second datacenter,
// which bootstrap a separate cluster with the same name. It then restarts the real
// servers. While they are down, a server of the first datacenter restarts and may lose
// its disk.
func copyDatacenter(in *incident) {
	in.user = in.inDC(in.dcs[1])
	var copies []*node
	for range in.dc.servers {
		copies = append(copies, in.startGuest(in.dc, true, func(n *node) {
			n.config["retry_join"] = []any{append(copies, n)[0].addr}
		}))
	}
	in.sleep(5 * time.Second)
	in.powerOff(in.dc.servers...)
	caller := pick(in.rng, in.dcs[0].servers...)
	if in.crash(caller); in.rng.IntN(2) == 0 {
		in.replaceServers(caller)
	}
	in.operator.restart(caller)
	in.runWorkloads()
	in.expectNoWrites(in.dc)
	in.operator.restartAll()
	in.runWorkloads()
	for _, n := range copies {
		n.kill()
	}
}

// removeNeededServer tries to remove a server that the quorum depends on.
func removeNeededServer(in *incident) {
	if len(in.dc.servers) != 3 {
		return
	}
	servers := shuffled(in.rng, in.dc.servers)
	in.crash(servers[0])
	in.sleep(2 * time.Second)
	in.logAction("  remove %s", servers[1])
	if in.rng.IntN(2) == 0 {
		if in.viaAgent(servers[1]).send("PUT", "agent/leave", nil).status == 200 {
			servers[1].stop() // it exits only after responding, too late to be restarted
		}
	} else {
		in.viaAgent(servers[2]).send("DELETE", "operator/raft/peer?id="+servers[1].nodeID(), nil)
	}
	in.awaitLeader(servers[2])
}
