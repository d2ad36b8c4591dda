package faulttest

import (
	"math/rand/v2"
	"slices"
	"time"

	"praetor/internal/lib/network/memnet"
)

// A fault is an outage or an operator action that is injected into a cluster.
type fault struct {
	name     string
	inject   func(*incident)
	requires func(layout) bool // nil if the fault applies to every layout
}

// outages are faults that may overlap. Any agents that they stop are restarted
// afterward.
var outages = []fault{
	{"isolate a node", isolateNode, nil},
	{"partition a server from its peers", isolateServer, nil},
	{"partition the nodes in two", splitNetwork, nil},
	{"block one port", blockPort, nil},
	{"degrade the network", degradeNetwork, nil},
	{"partition the datacenters", partitionWAN, hasTwoDatacenters},
	{"crash a node", crashNode, nil},
	{"restart a node", restartNode, nil},
	{"cause a datacenter-wide power failure", powerOffDatacenter, nil},
	{"degrade a disk", degradeDisk, nil},
}

// linkOutages join some of the episodes that consist of several outages.
var linkOutages = []fault{
	{"cut connections to the server port", cutConnections, nil},
	{"limit a node's bandwidth", limitBandwidth, nil},
}

// requestFaults assert how long requests take and what they leave behind, so each needs
// a cluster without workloads. Consecutive seeds take turns running them.
var requestFaults = []fault{
	{"abandon UI streams", abandonStreams, nil},
	{"cut responses short", cutResponses, nil},
	{"transfer large values over a slow link", transferSlowly, nil},
	{"stop reading responses", stopReading, nil},
	{"change services during an outage", changeDuringOutage, nil},
	{"fail a server under aged blocking queries", failUnderWatchers, nil},
}

// procedures are operator actions that the manual describes. Each starts with a healthy
// cluster.
var procedures = []fault{
	{"replace a disk", replaceDisk, nil},
	{"leave and rejoin the cluster", leaveAndRejoin, nil},
	{"transfer leadership", transferLeadership, nil},
	{"put a node into maintenance", nodeMaintenance, nil},
	{"reload", reloadConfiguration, nil},
	{"restart an agent before a TTL check reports", restartBeforeReport, nil},
	{"restore a backup", restoreBackup, nil},
	{"recover from quorum loss", recoverQuorum, nil},
	{"restart one server after a power failure", restartAlone, nil},
	{"rotate the gossip key", rotateKey, usesEncryption},
	{"rotate the agents' tokens", rotateTokens, layout.hasACLs},
	{"rotate the CA", rotateCertificates, usesTLS},
	{"rotate the gossip key while an agent is down", rotateKeyWithAgentDown, usesEncryption},
	{"remove a CA with open connections", removeCAInUse, usesTLS},
	{"let a certificate expire with open connections", expireCertificateInUse, usesTLS},
	{"delete a token after an outage", deleteTokenAfterOutage, layout.hasACLs},
	{"leave and rejoin the WAN", leaveWAN, hasTwoDatacenters},
	{"rebuild a datacenter and accept it", rebuildDatacenter, hasTwoDatacenters},
}

// mistakes are operator actions that the manual advises against.
var mistakes = []fault{
	{"recover on two servers", recoverTwice, nil},
	{"start the old servers after a recovery", reviveOldServers, nil},
	{"recover a server of a healthy cluster", recoverNeedlessly, nil},
	{"recover the survivor with the older log", recoverLaggard, nil},
	{"give peers.json to one server", peersFileOnOneServer, nil},
	{"start a second cluster with a copied configuration", copyDatacenter, hasTwoDatacenters},
	{"remove a server that the quorum needs", removeNeededServer, nil},
	{"start an agent with weaker ACL settings", startWeakerAgent, layout.hasACLs},
	{"start an agent without credentials", startUnauthorizedAgent, usesEncryption},
}

// upheavals are mistakes and procedures that may discard writes, rename servers or change
// the security settings. Most workloads cannot tolerate that, so every run ends with one
// upheaval after its workloads have finished. Their postconditions must survive it.
var upheavals = []fault{
	{"start a stray agent with other security settings", strayWithOtherSettings, nil},
	{"admit a stray agent from another cluster", strayFromOtherCluster, nil},
	{"admit a stray agent from a recovery drill", strayFromDrill, nil},
	{"roll data directories back to a copy", restoreCopies, nil},
	{"roll data directories back to a copy", restoreCopies, nil}, // it has the most variants
	{"truncate a file", truncateFile, nil},
	{"toggle security settings", toggleSecurity, nil},
	{"restart servers without their ACL settings", forgetACLSettings, layout.hasACLs},
	{"rebuild all servers from a backup", rebuildServers, nil},
	{"lose the recovered server too", recoverAgain, nil},
}

func hasTwoDatacenters(l layout) bool { return len(l.Servers) > 1 }
func usesEncryption(l layout) bool    { return l.Encryption != "none" }
func usesTLS(l layout) bool           { return l.Encryption == "certificates" }

// An episode is a single fault, or several overlapping outages.
type episode struct {
	faults   []fault
	duration time.Duration // time until the faults are healed
	quiet    bool          // the episode begins after all workloads have finished
}

func randomPlan(rng *rand.Rand, l layout) (plan []episode) {
	pickFault := func(candidates []fault) fault {
		return pick(rng, slices.DeleteFunc(slices.Clone(candidates), func(f fault) bool { return f.requires != nil && !f.requires(l) })...)
	}
	for range episodesPerRun {
		e := episode{duration: pick(rng, time.Second, 4*time.Second, 10*time.Second, 20*time.Second)}
		switch n := rng.IntN(10); {
		case n < 3:
			e.faults = []fault{pickFault(outages)}
		case n < 5:
			e.faults = []fault{pickFault(outages), pickFault(outages), pickFault(outages)}
		case n < 9:
			e.faults, e.duration = []fault{pickFault(procedures)}, 0
		default:
			e.faults, e.duration = []fault{pickFault(mistakes)}, 0
		}
		plan = append(plan, e)
	}
	// Add an extra procedure: procedures are quick, and each covers code that no other
	// fault reaches.
	plan = slices.Insert(plan, rng.IntN(len(plan)), episode{faults: []fault{pickFault(procedures)}})
	return append(plan, episode{faults: []fault{pickFault(upheavals)}, quiet: true})
}

// addLinkOutages adds one of linkOutages to each episode of overlapping outages.
func addLinkOutages(rng *rand.Rand, plan []episode) {
	for i, e := range plan {
		if len(e.faults) > 1 {
			plan[i].faults = append(e.faults, pick(rng, linkOutages...))
		}
	}
}

// impair applies rule to all packets sent by a node in from to a node in to, until heal
// is called or the episode ends.
func (in *incident) impair(from, to []*node, rule memnet.Rule) (heal func()) {
	var removers []func()
	for _, a := range from {
		for _, b := range to {
			rule.From, rule.To = a.addr, b.addr
			removers = append(removers, in.net.AddRule(rule))
		}
	}
	heal = func() {
		for _, remove := range removers {
			remove()
		}
	}
	in.healFuncs = append(in.healFuncs, heal)
	return heal
}

// partition drops packets between a and b in both directions. It affects only the given
// port, or all ports if port is 0.
func (in *incident) partition(a, b []*node, port uint16) (heal func()) {
	in.logAction("  drop packets between %v and %v%s", a, b, portSuffix(port))
	healForward, healReverse := in.impair(a, b, memnet.Rule{Port: port, Loss: 1}), in.impair(b, a, memnet.Rule{Port: port, Loss: 1})
	return func() { healForward(); healReverse() }
}

// partitionRandomly is like partition, but sometimes drops packets in only one
// direction.
func (in *incident) partitionRandomly(a, b []*node, port uint16) {
	switch in.rng.IntN(4) {
	case 0:
		a, b = b, a
		fallthrough
	case 1:
		in.logAction("  drop packets from %v to %v%s", a, b, portSuffix(port))
		in.impair(a, b, memnet.Rule{Port: port, Loss: 1})
	default:
		in.partition(a, b, port)
	}
}

func portSuffix(port uint16) string {
	return map[uint16]string{8300: " on the server port", 8301: " on the LAN gossip port", 8302: " on the WAN gossip port"}[port]
}

func isolateNode(in *incident) {
	n := in.pickVictim(in.dc.nodes)
	in.partitionRandomly([]*node{n}, without(in.nodes, n), 0)
	in.expectAvailable(n)
	in.expectStaleReads(n)
}

// isolateServer partitions a server from the other servers. Client agents can still
// reach it, but it has no leader.
func isolateServer(in *incident) {
	n := in.pickVictim(in.dc.servers)
	in.partition([]*node{n}, without(in.dc.servers, n), pick[uint16](in.rng, 0, 8300))
	in.expectAvailable(n)
	in.expectStaleReads(n)
}

func splitNetwork(in *incident) {
	nodes := shuffled(in.rng, in.nodes)
	split := 1 + in.rng.IntN(len(nodes)-1)
	in.partitionRandomly(nodes[:split], nodes[split:], 0)
}

func blockPort(in *incident) {
	n, port := in.pickVictim(in.dc.nodes), pick[uint16](in.rng, 8300, 8300, 8301, 8302)
	in.partitionRandomly([]*node{n}, without(in.nodes, n), port)
}

func degradeNetwork(in *incident) {
	nodes := pick(in.rng, in.nodes, []*node{in.pickVictim(in.dc.nodes)})
	rule := memnet.Rule{Loss: pick(in.rng, 0, 0.05, 0.25), Jitter: pick(in.rng, 10*time.Millisecond, 100*time.Millisecond, time.Second)}
	in.logAction("  packets to %v: loss %v, jitter %v", nodes, rule.Loss, rule.Jitter)
	in.impair(in.nodes, nodes, rule)
}

func cutConnections(in *incident) {
	n := in.pickVictim(in.dc.nodes)
	rule := memnet.Rule{FromPort: 8300, CutAfter: 1 + in.rng.IntN(pick(in.rng, 5_000, 100_000))}
	in.logAction("  cut the connections of %s to servers after %d bytes", n, rule.CutAfter)
	in.impair(in.nodes, []*node{n}, rule)
}

func limitBandwidth(in *incident) {
	n, bandwidth := in.pickVictim(in.dc.nodes), pick(in.rng, slowestLink, 5*slowestLink)
	in.logAction("  limit %s to %d bytes per second", n, bandwidth)
	in.healFuncs = append(in.healFuncs,
		in.net.AddRule(memnet.Rule{To: n.addr, Port: 8300, Bandwidth: bandwidth}),
		in.net.AddRule(memnet.Rule{To: n.addr, FromPort: 8300, Bandwidth: bandwidth}))
}

func partitionWAN(in *incident) { in.partitionRandomly(in.dcs[0].nodes, in.dcs[1].nodes, 0) }

// crash stops an agent abruptly, by either killing it or powering off its machine.
func (in *incident) crash(n *node) {
	if in.rng.IntN(2) == 0 {
		in.logAction("  kill %s", n)
		n.kill()
	} else {
		in.powerOff(n)
	}
	// Even an empty heal function makes runEpisode wait for broken connections to time
	// out.
	in.healFuncs = append(in.healFuncs, func() {})
}

func (in *incident) powerOff(nodes ...*node) {
	if len(nodes) > 0 {
		in.logAction("  power off %v", nodes)
	}
	for _, n := range nodes {
		n.powerOff(in.rng)
	}
	// See crash for why the heal function is empty.
	in.healFuncs = append(in.healFuncs, func() {})
}

func crashNode(in *incident) {
	n := in.pickVictim(in.dc.nodes)
	in.crash(n)
	in.expectAvailable(n)
}

func restartNode(in *incident) {
	n := in.pickVictim(in.dc.nodes)
	in.logAction("  stop %s", n)
	n.stop()
	in.expectAvailable(n)
	in.operator.restart(n)
}

func powerOffDatacenter(in *incident) { in.powerOff(pick(in.rng, in.dc.servers, in.dc.nodes)...) }

func degradeDisk(in *incident) {
	n := in.pickVictim(in.dc.servers)
	delay, failing := pick(in.rng, 30*time.Millisecond, 2*time.Second), in.rng.IntN(3) == 0
	in.logAction("  syncs on %s take %v; failing: %t", n, delay, failing)
	if failing {
		n.mayExit.Store(true)
	}
	n.drive.degrade(delay, failing)
	in.healFuncs = append(in.healFuncs, func() {
		n.drive.degrade(normalSyncDelay, false)
		if failing {
			n.powerOff(in.rng) // data lost by the failed sync is still in the page cache
		}
	})
}
