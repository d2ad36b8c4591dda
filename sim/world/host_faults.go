package world

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"praetor/internal/server"
	"praetor/raft"
	"praetor/sim/disk"
	"praetor/sim/fault"
	"praetor/sim/scenario"
)

// This file implements the steps that inject faults into machines and their agents. To
// add one, add an entry to hostActions and a field to hostFaults.

// hostActions maps the verbs of host faults to their actions.
var hostActions = map[string]func(*runner, scenario.Step) error{
	"crash":   eachHost(fault.Crash, wasRunning((*host).crash)),
	"kill":    eachHost(fault.Kill, wasRunning(func(h *host) { h.kill("killed") })),
	"restart": eachHost(fault.Restart, (*host).restart),
	"bounce":  eachHost(fault.Bounce, (*host).bounce),
	"pause":   (*runner).pause,
	"resume":  (*runner).resume,
	"cpu":     (*runner).setCPU,
	"clock":   (*runner).setClock,
	"timing":  (*runner).setTiming,
	"binary":  (*runner).setProgram,
	"rekey":   (*runner).setGossipKey,
	"move":    (*runner).move,
	"replace": eachHost(fault.Replace, (*host).replace),

	"disk":   (*runner).setDisk,
	"wipe":   (*runner).wipe,
	"backup": (*runner).backup,
	"rewind": eachHost(fault.Rewind, (*host).restoreDiskBackup),
	"rot":    (*runner).flipDiskBit,
	"doom":   (*runner).setCrashPoint,
}

// hostFaults holds faults that outlive the agent's process. The zero value is a
// healthy host, and the "recover" step restores it.
type hostFaults struct {
	program program
	key     gossipKey
	skew    skew // clock error
}

// clearFaults removes all faults from a host and starts its agent.
func (h *host) clearFaults() {
	h.faults.survivors, h.faults.survivorsCause = disk.KeepRandom, nil
	h.faults.failNextSync, h.faults.crashPoints, h.faults.rates = nil, nil, [fault.LastDiskRate + 1]fault.PPM{}
	h.storage.minSync, h.storage.jitter, h.storage.slowCause = healthySync, healthyJitter, nil
	h.hostFaults = hostFaults{}
	h.resume()
	h.setEventCost(0, nil)
	h.autoRestart = true
	h.boot()
}

func (r *runner) pause(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	duration, err := st.Duration("for", 0)
	kind, clock := fault.Pause, st.Named["clock"]
	switch clock {
	case "":
	case "stands", "set":
		kind = fault.Suspend
	default:
		return fmt.Errorf("usage: %s", st.Usage())
	}
	for _, h := range hs {
		inj := r.inject(kind)
		inj.fire()
		h.pause(inj, duration)
		if kind == fault.Suspend {
			h.suspend(clock == "set")
		}
	}
	return err
}

func (r *runner) resume(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	for _, h := range hs {
		h.resume()
	}
	return err
}

func (r *runner) setCPU(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	cost, err := st.Duration("cost", -1)
	if err != nil || cost < 0 || cost > time.Second {
		return fmt.Errorf("cost=%s: must be a duration of at most 1s", st.Named["cost"])
	}
	for _, h := range hs {
		h.setEventCost(cost, r.injectIf(cost > 0, fault.SlowCPU))
	}
	return nil
}

// bounce kills the agent and immediately restarts it.
func (h *host) bounce() bool {
	if h.proc == nil {
		return false
	}
	h.kill("bounced")
	return h.restart()
}

func (r *runner) move(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	inj := r.inject(fault.Move)
	for _, h := range hs {
		if h.move(inj) {
			inj.fire()
		}
	}
	if err == nil && !inj.fired {
		r.logNoOp(st, hs)
	}
	return err
}

// replace gives a stopped host an empty disk and a new ID. If it kept its old ID, the
// server could contradict its earlier votes and acknowledgments, which Raft does not
// tolerate.
func (h *host) replace() bool {
	if !h.wipe() {
		return false
	}
	h.idChanges++
	h.id = raft.NodeID(fmt.Sprintf("%s-%d", h.name, h.idChanges))
	// The replacement must join the existing cluster, not bootstrap a new one.
	h.spec.bootstrapExpect = 0
	return true
}

// backup saves a copy of each selected host's disk.
func (r *runner) backup(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	for _, h := range hs {
		h.backup = h.disk.Copy()
	}
	return err
}

// wipe erases the disks of stopped servers. A server that returns with its old ID has
// forgotten its votes and acknowledgments. The cluster survives as long as a majority
// still has its state. In a random scenario, other servers may have lost their state
// too, so "if=out" wipes only servers that were removed from the cluster.
func (r *runner) wipe(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	inj := r.inject(fault.Wipe)
	for _, h := range hs {
		if st.Named["if"] == "out" && !(h.removedWhileDown && h.safeToWipe()) {
			continue
		}
		inj.fire()
		if h.wipe() {
			inj.recordEffect()
		}
	}
	if err == nil && !inj.effective {
		r.logNoOp(st, hs)
	}
	return err
}

// safeToWipe reports whether a removed server can safely lose its disk, meaning that
// its vote cannot decide an election. This holds if every other server either knows
// about the removal or is behind by only that change. Any majority of the old n voters
// and any majority of the remaining n-1 then share a server that still remembers its
// votes.
//
// With an even older configuration, the majorities need not share such a server. In
// random seed 1017158, two of the original three servers elected a second leader: one
// had an empty disk, and the other had been removed long before.
func (h *host) safeToWipe() bool {
	var latest server.Status
	others := slices.DeleteFunc(slices.Clone(h.world.hosts), func(o *host) bool {
		return o == h || o.group != h.group || o.left || o.spec.client
	})
	for _, o := range others {
		st := o.status()
		if o.proc == nil || st == nil {
			return false // its on-disk configuration is unknown
		}
		if st.ConfigIndex > latest.ConfigIndex {
			latest = *st
		}
	}
	for _, o := range others {
		c := o.status().Config
		if !c.IsVoter(h.id) {
			continue
		}
		c.Voters = slices.DeleteFunc(slices.Clone(c.Voters), func(v raft.Peer) bool { return v.ID == h.id })
		if !sameVoters(c, latest.Config) {
			return false
		}
	}
	return true
}

func sameVoters(a, b raft.Configuration) bool {
	return len(a.Voters) == len(b.Voters) && !slices.ContainsFunc(a.Voters, func(v raft.Peer) bool {
		return !b.IsVoter(v.ID)
	})
}

func (r *runner) setProgram(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	version, ok := map[string]protocolVersion{
		"older": versionOlder, "newer": versionNewer, "same": versionCurrent,
	}[st.Named["speaks"]]
	if !ok {
		return fmt.Errorf("usage: %s", st.Usage())
	}
	kind := fault.OldProgram
	if version == versionNewer {
		kind = fault.NewProgram
	}
	inj := r.injectIf(version != versionCurrent, kind)
	r.recordImpairments()
	for _, h := range hs {
		h.program = program{version, inj}
	}
	return nil
}

// setClock changes hosts' clocks. Drift and offset take effect when the agent next
// starts; a jump takes effect immediately.
func (r *runner) setClock(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	offset, err := st.Duration("offset", 0)
	if err != nil {
		return err
	}
	jump, err := st.Duration("jump", 0)
	if err != nil || jump < 0 {
		return fmt.Errorf("jump=%s: must be a non-negative duration, because a monotonic clock never goes back",
			st.Named["jump"])
	}
	drift, hasDrift := st.Named["drift"]
	n, err := strconv.ParseInt(drift, 10, 64)
	if hasDrift && (err != nil || n < -fault.Million/2 || n > fault.Million) {
		return fmt.Errorf("drift=%q: must be from -500000 to 1000000 parts per million", drift)
	}
	for _, h := range hs {
		if hasDrift {
			h.skew.drift, h.skew.driftCause = fault.PPM(n), r.inject(fault.Drift)
		}
		if offset != 0 {
			h.skew.offset, h.skew.offsetCause = offset, r.inject(fault.Offset)
		}
		if jump > 0 {
			h.jumpClock(jump, r.inject(fault.Jump))
		}
	}
	return nil
}

// jumpClock moves the clock of a running agent forward.
func (h *host) jumpClock(by time.Duration, inj *injection) {
	if h.proc == nil {
		return
	}
	inj.fire()
	h.impairedAt = h.world.now
	before := h.proc.now()
	h.proc.jumpClock(by)
	if h.proc.now() == before+by {
		inj.recordEffect()
	}
}
