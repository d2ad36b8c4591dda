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
func (p *runner) addServers(st scenario.Step) error {
	n, err := strconv.Atoi(st.Args[0])
	if err != nil || n < 1 || n > 100 {
		return fmt.Errorf("%q is not a number from 1 to 100", st.Args[0])
	}
	s, err := specOf(st)
	if err != nil {
		return err
	}
	if _, hasExpect := st.Named["expect"]; !hasExpect && !s.bootstrap {
		s.expect = n
	}
	var hs []*host
	for range n {
		hs = append(hs, p.newHost(fmt.Sprintf("n%d", len(p.hosts)+1), s))
	}
	for _, h := range hs {
		h.spec.joins = slices.DeleteFunc(slices.Clone(hs), func(o *host) bool { return o == h })
		p.after(kernel.Uniform(kernel.Stream(p.seed, "boot "+h.name), 0, bootSpread), h.boot)
	}
	return nil
}

// addServer adds and starts one server.
func (p *runner) addServer(st scenario.Step) error {
	s, err := specOf(st)
	if err != nil {
		return err
	}
	if word, ok := st.Named["joins"]; ok {
		d := p.inject(fault.Join)
		d.fire()
		d.effect()
		if s.joins, err = p.hostsOf(word); err != nil {
			return err
		}
	}
	if p.hostNamed(st.Args[0]) != nil {
		return fmt.Errorf("host %s already exists", st.Args[0])
	}
	p.newHost(st.Args[0], s).boot()
	return nil
}

func (p *runner) newHost(name string, s spec) *host {
	h := p.addHost(name, s)
	h.group, h.pool = p.group, p.group
	return h
}

func specOf(st scenario.Step) (s spec, err error) {
	s.bootstrap = st.Named["bootstrap"] == "1"
	if s.expect, err = st.Number("expect"); err != nil {
		return s, err
	}
	if s.append, err = st.Number("append"); err != nil {
		return s, err
	}
	s.snapshot, err = st.Number("snapshot")
	return s, err
}

// selectGroup makes later steps apply to the given group, which is a separate cluster.
func (p *runner) selectGroup(st scenario.Step) (err error) {
	p.group, err = strconv.Atoi(st.Args[0])
	return err
}

// resign shuts a server down gracefully, transferring leadership first.
func (h *host) resign() {
	h.autoRestart = false
	if h.proc != nil && h.proc.server != nil {
		h.resigning = true
		h.proc.server.PrepareShutdown(h.proc.now())
		h.proc.applyEffects()
	}
}

// join makes one agent join another, which merges their gossip pools.
func (p *runner) join(st scenario.Step) error {
	a, err := p.oneRunningHost(st.Args[0])
	if err != nil {
		return err
	}
	b, err := p.oneRunningHost(st.Args[1])
	if err != nil {
		return err
	}
	d := p.inject(fault.Join)
	d.fire()
	d.effect()
	oldPool := a.pool
	for _, h := range p.hosts {
		if h.pool == oldPool {
			h.pool = b.pool
		}
	}
	a.proc.core.Join(a.proc.now(), b.gossip)
	a.proc.applyEffects()
	return nil
}

// setDisk changes the speed of disks or injects faults into them.
func (p *runner) setDisk(st scenario.Step) error {
	hs, err := p.hostsOf(st.Args[0])
	if err != nil {
		return err
	}
	for _, h := range hs {
		if h.storage.sync, err = st.Duration("sync", h.storage.sync); err != nil {
			return err
		}
		if h.storage.jitter, err = st.Duration("jitter", h.storage.jitter); err != nil {
			return err
		}
		h.storage.slow = nil
		if h.storage.sync+h.storage.jitter > healthySync+healthyJitter {
			h.storage.slow = p.inject(fault.SlowDisk)
			h.storage.slow.fire()
		}
		if err := p.setDiskFaults(h, st); err != nil {
			return err
		}
	}
	return nil
}

// setDiskFaults configures the faults of a disk.
func (p *runner) setDiskFaults(h *host, st scenario.Step) (err error) {
	f := &h.faults
	switch st.Named["fail"] {
	case "":
	case "none":
		f.sync, f.crashPoints, f.rates = nil, nil, [fault.LastDiskRate + 1]fault.PPM{}
	case "sync":
		f.sync = p.inject(fault.SyncFails)
	default:
		return fmt.Errorf("fail=%s: unknown fault; want sync or none", st.Named["fail"])
	}
	if word, ok := st.Named["crash"]; ok {
		if err := h.setCrashMode(p, word); err != nil {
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

// rotDisk flips a bit on each disk.
func (p *runner) rotDisk(st scenario.Step) error {
	hs, err := p.hostsOf(st.Args[0])
	flip := (*disk.Disk).Rot
	switch st.Named["at"] {
	case "end":
		flip = (*disk.Disk).Litter
	case "snapshot":
		flip = (*disk.Disk).RotSnapshot
	}
	for _, h := range hs {
		h.corruptDisk(p.inject(fault.Rot), flip)
	}
	if err == nil {
		p.logNoOp(st, hs)
	}
	return err
}

// setCrashPoint schedules a power failure during a dangerous operation, such as saving
// a snapshot.
func (p *runner) setCrashPoint(st scenario.Step) error {
	hs, err := p.hostsOf(st.Args[0])
	if err != nil {
		return err
	}
	kind, ok := map[string]fault.Kind{
		"open": fault.CrashOpening, "save": fault.CrashSaving, "install": fault.CrashInstalling, "compact": fault.CrashCompacting,
	}[st.Named["at"]]
	if !ok {
		return fmt.Errorf("usage: %s", st.Usage())
	}
	for _, h := range hs {
		h.addCrashPoint(diskStage(st.Named["at"]), p.inject(kind))
	}
	return nil
}

// A restore is a backup restore in progress. To clients, it looks as if one writer had
// deleted every key and written the backup's keys, all at one index. The simulator
// therefore builds the backup from such writes, with new values, and the checkers need
// no special case.
type restore struct{ writes []*history.Op }

// restoreChunkSize is the number of backup bytes per log entry.
const restoreChunkSize = 64

// restoreRetry is the delay before a rejected restore is retried.
const restoreRetry = 50 * time.Millisecond

// restore simulates an operator restoring a backup that contains the given keys.
func (p *runner) restore(st scenario.Step) error {
	if st.Named["via"] == "" && len(p.runningServersIn(p.group)) == 0 {
		p.logf("operator", "cannot restore a backup: no server is running")
		return nil
	}
	via, err := p.via(st)
	if via == nil || err != nil {
		return err
	}
	p.restores++
	number := p.restores
	r := &restore{}
	write := func(a history.Ask) *history.Op {
		op := &history.Op{Ask: a, Client: "operator", Via: via.name, Group: via.group, Begin: p.now}
		p.check.Begun(op)
		r.writes = append(r.writes, op)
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
	p.check.Restores(r.writes, cmds[len(cmds)-1])
	p.logf("operator", "restores a backup with %s", st.Args[0])
	p.sendRestore(via, r, cmds)
	return nil
}

// sendRestore submits the commands of a restore one at a time.
func (p *runner) sendRestore(via *host, r *restore, cmds [][]byte) {
	if via.proc == nil {
		p.finishRestore(via, r, history.Reply{Outcome: history.Refused})
		return
	}
	via.proc.submit(cmds[0], func(resp server.Response) {
		reply := history.Reply{Outcome: outcomeOf(history.Put, resp), Index: resp.Result.Index, Err: resp.Err}
		switch {
		case len(cmds) == 1 && reply.Outcome == history.Refused && resp.Err == nil && resp.Result.Err == "": // the leader is still loading the backup
			p.after(restoreRetry, func() { p.sendRestore(via, r, cmds) })
		case len(cmds) == 1:
			p.finishRestore(via, r, reply)
		case reply.Outcome == history.Acked:
			p.after(0, func() { p.sendRestore(via, r, cmds[1:]) })
		default:
			reply.Outcome = history.Refused // the last command was never sent
			p.finishRestore(via, r, reply)
		}
	})
}

func (p *runner) finishRestore(via *host, r *restore, reply history.Reply) {
	p.logf("operator", "restore finished: %v at index %d", reply.Outcome, reply.Index)
	for _, op := range r.writes {
		p.finishOp(op, via, reply, func(*history.Op) {})
	}
}
