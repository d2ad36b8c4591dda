package faulttest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"
)

// writeKeys writes count keys under prefix, and gives them time to reach every running
// server.
func (in *incident) writeKeys(prefix string, count int) {
	u := in.withoutThinkTime().withLocalAgents().asserting(recovers)
	for i := range count {
		u.within(recoveryTimeout, func() { u.put(fmt.Sprint("kv/", prefix, i), strings.Repeat(prefix, 10)) })
	}
	in.sleep(time.Second)
}

// leaveBehind sometimes crashes the largest minority of the servers, sparing the given
// nodes. It returns the servers that it has crashed.
func (in *incident) leaveBehind(spared ...*node) []*node {
	candidates := shuffled(in.rng, without(in.dc.servers, spared...))
	laggards := candidates[:min(len(candidates), in.rng.IntN(2)*(len(in.dc.servers)/2))]
	for _, n := range laggards {
		in.crash(n)
	}
	return laggards
}

// startFirst starts some agents, which may have time to form a quorum and accept a write
// before the others start. It returns once all serve and have had time to notice that
// their states differ.
func (in *incident) startFirst(first []*node, writes int) {
	in.start(first...)
	if in.rng.IntN(4) > 0 {
		in.sleep(15 * time.Second)
		in.viaAgent(first[0]).send("PUT", "kv/early", "")
	}
	in.restoreService(in.dc.nodes...)
	in.writeKeys("later/", writes)
	in.sleep(divergenceTimeout + compareInterval)
	in.followAdvice(in.dc.nodes...)
}

// expectKeys checks that all agents list the same keys under prefix, and returns their
// number.
func (in *incident) expectKeys(prefix string) int {
	var want string
	for i, n := range in.dc.nodes {
		r := in.viaAgent(n).asserting(sameState).get("kv/" + prefix + "?keys&consistent")
		if i == 0 {
			want = r.body
		} else if r.body != want {
			r.failf("%v; %s returned %.200q", r, in.dc.nodes[0], want)
		}
	}
	return strings.Count(want, prefix)
}

// restoreCopies replaces the data directories of some agents with earlier copies. The
// writes since the copy may be lost only if a majority of the servers lacks them.
func restoreCopies(in *incident) {
	in.allowExits()
	servers := shuffled(in.rng, in.dc.servers)
	majority := servers[:len(servers)/2+1]
	victims := pick(in.rng, servers[:1], majority, majority, servers, in.dc.nodes, in.dc.nodes[len(servers):])
	in.powerOff(pick(in.rng, nil, victims, servers, servers)...) // otherwise the copy is a disk snapshot
	in.logAction("  copy the data directories of %v", victims)
	var copies []*drive
	for _, n := range victims {
		copies = append(copies, n.drive.clone())
	}
	in.start(in.dc.nodes...)
	in.followAdvice(in.dc.nodes...)
	behind, writes := slices.Concat(victims, in.leaveBehind(victims...)), 1+in.rng.IntN(60)
	in.writeKeys("since-copy/", writes)
	in.powerOff(running(pick(in.rng, nil, servers, servers))...)
	in.powerOff(running(victims)...)
	in.logAction("  restore the copies")
	for i, n := range victims {
		n.restoreDrive(copies[i])
	}
	in.startFirst(behind, writes+20)
	if got := in.expectKeys("since-copy/"); got != writes && len(without(servers, behind...)) >= len(majority) {
		in.asserting(durable).failf("%d of %d keys remain, although a majority of the servers had them", got, writes)
	}
}

// truncateFile cuts one file in an agent's data directory short, as an interrupted copy
// would. Other servers may be lagging, or be down until the rest serve again. Writes may
// be lost only by a recovery of a server that has no peers.
func truncateFile(in *incident) {
	in.allowExits()
	n, writes := in.pickVictim(in.dc.nodes), 1+in.rng.IntN(100)
	laggards := in.leaveBehind(n)
	in.writeKeys("before-cut/", writes)
	var down []*node
	if len(laggards) == 0 {
		down = in.leaveBehind(n)
	}
	in.powerOff(running(pick(in.rng, nil, in.dc.servers))...)
	in.powerOff(running([]*node{n})...)

	alone, files := n.server && !in.toleratesFailure(), n.listData()
	segments := slices.DeleteFunc(slices.Clone(files), func(name string) bool { return !strings.HasSuffix(name, ".wal") })
	if alone { // nothing could replace its history, or the ID that the history belongs to
		files = slices.DeleteFunc(files, func(name string) bool { return strings.HasPrefix(name, "raft/") || name == "node-id" })
	}
	name := pick(in.rng, files...)
	if len(segments) > 0 && in.rng.IntN(2) == 0 {
		name = slices.Max(segments)
	}
	used := len(bytes.TrimRight(must(n.readData(name)), "\x00")) // segments are preallocated
	size := in.rng.IntN(max(used, 1))
	if alone && slices.Contains(segments, name) { // keep the header, and the writes of the workloads
		size = max(size, min(used, 512), used-100*writes)
	}
	in.logAction("  truncate %s on %s from %d to %d bytes", name, n, used, size)
	n.truncateData(name, size)
	n.wipeCount.Add(1) // the file may have held one of its services

	if in.start(n); n.isRunning() && len(down) > 0 {
		in.restoreService(without(in.dc.nodes, down...)...)
	}
	in.startFirst(append(laggards, n), 20)
	recovered := slices.ContainsFunc(n.listData(), func(name string) bool { return strings.HasPrefix(name, "raft/peers.json") })
	if got := in.expectKeys("before-cut/"); got != writes && !(alone && recovered) {
		in.asserting(durable).failf("%d of %d keys remain", got, writes)
	}
}
