package faulttest

import (
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/miekg/dns"

	"praetor/internal/agent"
)

// syncTimeout is the longest a change on an agent may take to reach the catalog.
const syncTimeout = 20 * time.Second

// retry calls f until its assertions hold, for at most syncTimeout. A procedure may
// disrupt the cluster briefly, but it must make progress.
func (in *incident) retry(f func()) { in.within(syncTimeout, f) }

// toleratesFailure reports whether the datacenter can survive the loss of a server.
func (in *incident) toleratesFailure() bool { return len(in.dc.servers) >= 3 }

// pickExpendable returns a node whose disk can be wiped without the datacenter losing
// any data.
func (in *incident) pickExpendable() *node {
	if !in.toleratesFailure() {
		return pick(in.rng, without(in.dc.nodes, in.dc.servers...)...)
	}
	return in.pickVictim(in.dc.nodes)
}

func (n *node) nodeID() string {
	return strings.TrimSpace(string(must(n.readData("node-id"))))
}

func replaceDisk(in *incident) {
	n := in.pickExpendable()
	id := n.nodeID()
	in.crash(n)
	in.expectAvailable(n)
	n.wipe()
	keepID := in.rng.IntN(2) == 0
	in.logAction("  wipe %s; keep its node ID: %t", n, keepID)
	if keepID {
		n.config["node_id"] = id
	}
	in.sleep(pick(in.rng, 0, 15*time.Second))
}

func leaveAndRejoin(in *incident) {
	n := in.pickExpendable()
	in.logAction("  %s leaves", n)
	n.wipeCount.Add(1) // leaving deregisters its services, which workloads do not expect
	in.viaAgent(n).put("agent/leave", nil)
	n.stop()
	remaining := in.viaAgent(in.pickRunning(in.dc.nodes))
	in.retry(func() {
		remaining.get("health/node/"+n.name+"?filter=Status==passing+and+CheckID==serfHealth").wantField("#", 0)
	})
	in.retry(func() { remaining.get("status/peers").wantField("#", len(without(in.dc.servers, n))) })
	in.expectAvailable(n)
}

func transferLeadership(in *incident) {
	if !in.toleratesFailure() {
		return
	}
	target := pick(in.rng, without(in.dc.servers, in.leader)...)
	in.logAction("  from %s to %s", in.leader, target)
	in.put("operator/raft/transfer-leader?id="+target.nodeID(), nil)
	in.retry(func() { in.get("status/leader").wantBody(fmt.Sprintf(`"%v:8300"`, target.addr)) })
}

// nodeMaintenance checks that maintenance mode hides a node's services and persists
// across a restart.
func nodeMaintenance(in *incident) {
	n, service := in.pickRunning(in.dc.nodes), "maintained-"+in.random.UUID()
	u := in.viaAgent(n)
	u.put("agent/service/register", object{"Name": service})
	in.retry(func() { in.get("health/service/"+service+"?passing").wantField("#", 1) })
	in.logAction("  %s", n)
	u.put("agent/maintenance?enable=true", nil)
	if in.rng.IntN(2) == 0 {
		in.crash(n)
		in.operator.restart(n)
	}
	in.retry(func() { u.get("agent/health/service/id/" + service).wantStatus(503) })
	in.retry(func() { in.dig(service+".service", dns.TypeA).wantStatus(404) })
	u.put("agent/maintenance?enable=false", nil)
	if in.rng.IntN(2) == 0 {
		in.crash(n)
		in.operator.restart(n)
	}
	in.within(recoveryTimeout, func() { in.dig(service+".service", dns.TypeA).wantBody(n.addr.String()) })
}

func (in *incident) reload(n *node) {
	n.saveConfig()
	in.retry(func() { in.viaAgent(n).put("agent/reload", nil) })
}

// reloadConfiguration adds, changes and removes a service in an agent's configuration
// file.
func reloadConfiguration(in *incident) {
	n, service := in.pickRunning(in.dc.nodes), "file-"+in.random.UUID()
	in.logAction("  %s", n)
	for port := 1; port <= 2; port++ {
		n.config["service"] = object{"name": service, "port": port, "check": object{"ttl": "10m"}}
		n.config["node_meta"] = object{"version": fmt.Sprint(service, port)}
		in.reload(n)
		in.retry(func() {
			r := in.get("health/service/" + service)
			r.wantField("*.Service.Port", port).wantField("*.Node.Meta.version", fmt.Sprint(service, port))
		})
	}
	n.writeFile([]byte("{broken"), "agent.json")
	if r := in.viaAgent(n).send("PUT", "agent/reload", nil); r.status == 200 {
		in.failf("%v; want an error for an invalid configuration file", r)
	}
	in.viaAgent(n).get("agent/service/"+service).wantField("Port", 2)
	delete(n.config, "service")
	in.reload(n)
	in.retry(func() { in.get("catalog/service/"+service).wantField("#", 0) })
	in.viaAgent(n).get("agent/checks?filter=ServiceID==`"+service+"`").wantField("#", 0)
}

// restoreBackup saves a snapshot, changes the state, and restores the snapshot.
func restoreBackup(in *incident) {
	key := "kv/backup-" + in.random.UUID()
	in.put(key, "old")
	in.put(key+"-leader", "former holder")
	in.allowRollback(func() {
		in.sleep(time.Second) // let in-flight writes finish
		backup := in.get("snapshot" + pick(in.rng, "", "?stale")).wantOK().body
		in.put(key, "new")
		in.put(key+"/added", "")
		index := in.get(key).index()
		holder := in.externalSession(object{})
		locks := []string{key + "-leader", key + "-new-lock"} // only the first key exists in the backup
		for _, lock := range locks {
			in.put(lock+"?acquire="+holder, "holder").wantBody("true")
		}

		for _, offset := range []int{len(backup) / 2, len(backup) - 6} { // in the state, and in the final checksum
			corrupted := []byte(backup)
			corrupted[offset] ^= 1
			in.do("PUT", "snapshot", string(corrupted)).wantStatus(400)
		}
		in.do("PUT", "snapshot", backup[:len(backup)-30]).wantStatus(400)
		in.get(key + "?raw").wantBody("new")

		watcher, watchResult := in.fork(), make(chan *response, 1)
		go func() {
			defer close(watchResult)
			attempt(func() { watchResult <- watcher.send("GET", fmt.Sprint(key, "?raw&wait=30s&index=", index), nil) })
		}()
		in.sleep(time.Second)
		in.logAction("  restore")
		in.put("snapshot", backup)
		restored := time.Now()
		in.get(key + "?raw").wantBody("old")
		in.get(key + "/added").wantStatus(404)
		for _, lock := range locks {
			in.get(lock).wantField("0.Session", holder)
			in.get(lock + "?raw").wantBody("holder")
		}
		in.put("session/destroy/"+holder, nil)
		if r := <-watchResult; r != nil &&
			(r.requireDefinite().wantBody("old").index() <= index || r.received.After(restored.Add(5*time.Second))) {
			in.failf("%v; want a prompt response with an index above %d", r, index)
		}
		in.sleep(2 * time.Second) // wait for the other datacenter to replicate the tokens
	})
}

// loseQuorum powers off all servers and returns them in random order. Every server has
// all the writes that the test verifies, so any of them can be the survivor.
func (in *incident) loseQuorum() []*node {
	in.allowRollback(func() {
		in.sleep(time.Second)
		in.powerOff(in.dc.servers...)
	})
	return shuffled(in.rng, in.dc.servers)
}

// recoverAsSoleVoter runs the equivalent of 'praetor operator raft recover' on n.
func (in *incident) recoverAsSoleVoter(n *node) {
	in.logAction("  run 'operator raft recover' on %s", n)
	r, err := agent.OpenRecovery(n.path("data"), n.mount())
	if err == nil {
		defer r.Close()
		err = r.MakeSoleVoter()
	}
	if err != nil {
		in.asserting(recovers).failf("recover %s: %v", n, err)
	}
}

func (in *incident) writePeersFile(n *node, peers []*node) {
	in.logAction("  give %s a peers.json with %v", n, peers)
	var list []object
	for _, p := range peers {
		list = append(list, object{"id": p.nodeID(), "address": p.addr.String() + ":8300"})
	}
	n.writeData("raft/peers.json", must(json.Marshal(list)))
}

// awaitLeader waits until the datacenter accepts writes through n.
func (in *incident) awaitLeader(n *node) {
	u := in.viaAgent(n).asserting(recovers)
	u.within(recoveryTimeout, func() { u.put("kv/ready", in.now().String()) })
}

// replaceServers stops and wipes servers, so that they join as new servers when they
// next start.
func (in *incident) replaceServers(servers ...*node) {
	in.logAction("  wipe %v", servers)
	for _, n := range servers {
		n.stop()
		n.wipe()
		delete(n.config, "bootstrap_expect")
	}
}

// recoverQuorum follows the manual's procedure: the surviving servers form the cluster,
// and new servers join it.
func recoverQuorum(in *incident) {
	if !in.toleratesFailure() {
		return
	}
	servers, survivors := in.loseQuorum(), 1
	if in.rng.IntN(2) == 0 {
		in.recoverAsSoleVoter(servers[0])
	} else {
		survivors += in.rng.IntN(2)
		for _, n := range servers[:survivors] {
			in.writePeersFile(n, servers[:survivors])
		}
	}
	for _, n := range servers[:survivors] {
		in.operator.restart(n)
	}
	in.awaitLeader(servers[0])
	in.replaceServers(servers[survivors:]...)
}

func leaveWAN(in *incident) {
	if in.hasACLs() && in.dc != in.dcs[0] { // without the primary, the operator's token may stop working
		in.user = in.inDC(in.dcs[0])
	}
	n, other := in.pickRunning(in.dc.servers), in.otherDC()
	in.logAction("  at %s", n)
	in.viaAgent(n).put("agent/leave-wan", nil)
	for _, s := range in.dc.servers {
		in.within(time.Minute, func() { in.viaAgent(s).get("catalog/datacenters").wantField("*", in.dc.name) })
	}
	if n = in.pickRunning(in.dc.servers); in.rng.IntN(2) == 0 {
		in.crash(n)
		in.operator.restart(n)
		in.awaitLeader(n)
		in.sleep(5 * time.Second)
		in.viaAgent(n).get("catalog/datacenters").wantField("*", in.dc.name)
	}
	in.logAction("  rejoin at %s", n)
	in.retry(func() {
		in.viaAgent(n).put(fmt.Sprintf("agent/join/%v?wan=true", in.pickRunning(other.servers).addr), nil)
	})
}
