package world

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/sim/disk"
	"praetor/sim/fault"
	"praetor/sim/history"
	"praetor/sim/kernel"
	"praetor/sim/model"
	"praetor/sim/scenario"
)

// bootSpread is the window within which the hosts created by one step start.
const bootSpread = 20 * time.Millisecond

// addServers adds and starts a number of servers that are configured to join each
// other.
func (r *runner) addServers(st scenario.Step) error {
	n, err := strconv.Atoi(st.Args[0])
	if err != nil || n < 1 || n > 100 {
		return fmt.Errorf("%q is not a number from 1 to 100", st.Args[0])
	}
	s, err := parseSpec(st)
	if err != nil {
		return err
	}
	if _, hasExpect := st.Named["expect"]; !hasExpect && !s.bootstrap {
		s.bootstrapExpect = n
	}
	var hs []*host
	for range n {
		hs = append(hs, r.newHost(fmt.Sprintf("n%d", len(r.hosts)+1), s))
	}
	for _, h := range hs {
		h.spec.joins = slices.DeleteFunc(slices.Clone(hs), func(o *host) bool { return o == h })
		r.after(kernel.Uniform(kernel.Stream(r.seed, "boot "+h.name), 0, bootSpread), h.boot)
	}
	return nil
}

// addServer adds and starts one server.
func (r *runner) addServer(st scenario.Step) error {
	s, err := parseSpec(st)
	if err != nil {
		return err
	}
	if word, ok := st.Named["joins"]; ok {
		inj := r.inject(fault.Join)
		inj.fire()
		inj.recordEffect()
		if s.joins, err = r.selectHosts(word); err != nil {
			return err
		}
	}
	if r.hostNamed(st.Args[0]) != nil {
		return fmt.Errorf("host %s already exists", st.Args[0])
	}
	r.newHost(st.Args[0], s).boot()
	return nil
}

func (r *runner) newHost(name string, s spec) *host {
	h := r.addHost(name, s)
	h.group, h.gossipPool = r.group, r.group
	return h
}

func parseSpec(st scenario.Step) (s spec, err error) {
	s.bootstrap = st.Named["bootstrap"] == "1"
	if s.bootstrapExpect, err = st.Number("expect"); err != nil {
		return s, err
	}
	if s.maxAppendBytes, err = st.Number("append"); err != nil {
		return s, err
	}
	s.snapshotEntries, err = st.Number("snapshot")
	return s, err
}

// selectGroup makes later steps apply to the given group, which is a separate cluster.
func (r *runner) selectGroup(st scenario.Step) (err error) {
	r.group, err = strconv.Atoi(st.Args[0])
	return err
}

// shutDown shuts a server down gracefully, transferring leadership first.
func (h *host) shutDown() {
	h.autoRestart = false
	if h.proc != nil && h.proc.server != nil {
		h.shuttingDown = true
		h.proc.server.PrepareShutdown(h.proc.now())
		h.proc.applyEffects()
	}
}

// join makes one agent join another, which merges their gossip pools.
func (r *runner) join(st scenario.Step) error {
	a, err := r.oneRunningHost(st.Args[0])
	if err != nil {
		return err
	}
	b, err := r.oneRunningHost(st.Args[1])
	if err != nil {
		return err
	}
	inj := r.inject(fault.Join)
	inj.fire()
	inj.recordEffect()
	oldPool := a.gossipPool
	for _, h := range r.hosts {
		if h.gossipPool == oldPool {
			h.gossipPool = b.gossipPool
		}
	}
	a.proc.core.Join(a.proc.now(), b.gossip)
	a.proc.applyEffects()
	return nil
}

// setDisk changes the speed of disks or injects faults into them.
func (r *runner) setDisk(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	for _, h := range hs {
		if h.storage.minSync, err = st.Duration("sync", h.storage.minSync); err != nil {
			return err
		}
		if h.storage.jitter, err = st.Duration("jitter", h.storage.jitter); err != nil {
			return err
		}
		h.storage.slowCause = nil
		if h.storage.minSync+h.storage.jitter > healthySync+healthyJitter {
			h.storage.slowCause = r.inject(fault.SlowDisk)
			h.storage.slowCause.fire()
		}
		if err := r.setDiskFaults(h, st); err != nil {
			return err
		}
	}
	return nil
}

// setDiskFaults configures the faults of a disk.
func (r *runner) setDiskFaults(h *host, st scenario.Step) (err error) {
	f := &h.faults
	switch st.Named["fail"] {
	case "":
	case "none":
		f.failNextSync, f.crashPoints, f.rates = nil, nil, [fault.LastDiskRate + 1]fault.PPM{}
	case "sync":
		f.failNextSync = r.inject(fault.SyncFails)
	default:
		return fmt.Errorf("fail=%s: unknown fault; want sync or none", st.Named["fail"])
	}
	if word, ok := st.Named["crash"]; ok {
		if err := h.setCrashMode(r, word); err != nil {
			return err
		}
	}
	for k := fault.FirstDiskRate; k <= fault.LastDiskRate; k++ {
		if s, ok := st.Named[k.String()]; ok {
			if f.rates[k], err = parsePercent(s); err != nil {
				return err
			}
		}
	}
	return nil
}

// flipDiskBit runs the "rot" step, which flips a bit on each selected disk.
func (r *runner) flipDiskBit(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	flip := (*disk.Disk).Rot
	switch st.Named["at"] {
	case "end":
		flip = (*disk.Disk).AppendGarbage
	case "snapshot":
		flip = (*disk.Disk).RotSnapshot
	}
	for _, h := range hs {
		h.corruptDisk(r.inject(fault.Rot), flip)
	}
	if err == nil {
		r.logNoOp(st, hs)
	}
	return err
}

// setCrashPoint schedules a power failure during a dangerous operation, such as saving
// a snapshot.
func (r *runner) setCrashPoint(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	kind, ok := map[string]fault.Kind{
		"open": fault.CrashOpening, "save": fault.CrashSaving, "install": fault.CrashInstalling,
		"compact": fault.CrashCompacting,
	}[st.Named["at"]]
	if !ok {
		return fmt.Errorf("usage: %s", st.Usage())
	}
	for _, h := range hs {
		h.addCrashPoint(diskStage(st.Named["at"]), r.inject(kind))
	}
	return nil
}

// A pendingRestore is a backup restore in progress. To clients, it looks as if one
// writer had deleted every key and written the backup's keys, all at one index. The
// simulator therefore builds the backup from such writes, with new values, and the
// checkers need no special case.
type pendingRestore struct{ writes []*history.Op }

// restoreChunkSize is the number of backup bytes per log entry.
const restoreChunkSize = 64

// restoreRetryDelay is the delay before a rejected restore is retried.
const restoreRetryDelay = 50 * time.Millisecond

// restore simulates an operator restoring a backup that contains the given keys.
func (r *runner) restore(st scenario.Step) error {
	if st.Named["via"] == "" && len(r.runningServersIn(r.group)) == 0 {
		r.logf("operator", "cannot restore a backup: no server is running")
		return nil
	}
	via, err := r.viaServer(st)
	if via == nil || err != nil {
		return err
	}
	r.restores++
	number := r.restores
	pending := &pendingRestore{}
	write := func(req history.Ask) *history.Op {
		op := &history.Op{Ask: req, Client: "operator", Via: via.name, Group: via.group, Begin: r.now}
		r.check.Begun(op)
		pending.writes = append(pending.writes, op)
		return op
	}
	keys := strings.Split(st.Args[0], ",")
	write(history.Ask{Kind: history.DeleteTree}).Spares = keys
	view := &state.View{KV: kv.New(), Catalog: catalog.New()}
	for _, key := range keys {
		op := write(history.Ask{Kind: history.Put, Key: key, Value: fmt.Sprintf("%s-of-backup-%d", key, number)})
		if view, _, _, err = view.Apply(op.Command); err != nil {
			return err
		}
	}
	var saved bytes.Buffer
	if err := state.SaveState(&saved, view); err != nil {
		return err
	}
	cmds := model.Restore(uint64(number), saved.Bytes(), restoreChunkSize)
	r.check.Restores(pending.writes, cmds[len(cmds)-1])
	r.logf("operator", "restores a backup with %s", st.Args[0])
	r.sendRestore(via, pending, cmds)
	return nil
}

// sendRestore submits the commands of a restore one at a time.
func (r *runner) sendRestore(via *host, pending *pendingRestore, cmds [][]byte) {
	if via.proc == nil {
		r.finishRestore(via, pending, history.Reply{Outcome: history.Refused})
		return
	}
	via.proc.submit(cmds[0], func(resp server.Response) {
		reply := history.Reply{Outcome: outcomeOf(history.Put, resp), Index: resp.Result.Index, Err: resp.Err}
		switch {
		case len(cmds) == 1 && reply.Outcome == history.Refused && resp.Err == nil && resp.Result.Err == "":
			// the leader is still loading the backup
			r.after(restoreRetryDelay, func() { r.sendRestore(via, pending, cmds) })
		case len(cmds) == 1:
			r.finishRestore(via, pending, reply)
		case reply.Outcome == history.Acked:
			r.after(0, func() { r.sendRestore(via, pending, cmds[1:]) })
		default:
			reply.Outcome = history.Refused // the last command was never sent
			r.finishRestore(via, pending, reply)
		}
	})
}

func (r *runner) finishRestore(via *host, pending *pendingRestore, reply history.Reply) {
	r.logf("operator", "restore finished: %v at index %d", reply.Outcome, reply.Index)
	for _, op := range pending.writes {
		r.finishOp(op, via, reply, func(*history.Op) {})
	}
}
