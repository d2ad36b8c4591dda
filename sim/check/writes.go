package check

import (
	"bytes"

	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
	"praetor/sim/history"
)

var (
	ruleCommitted = NewRule("what is acknowledged is committed", "raft 5.3",
		"The leader answers a client only after the entry is committed, with the index at which it stands.")
	ruleLost = NewRule("what is acknowledged is never lost", "raft 5.4",
		"A committed entry is in the log of every later leader, so an acknowledged write is there for good.")
	ruleOnce = NewRule("a write takes effect once", "raft 8",
		"A request stands in the log at most once, also if its sender is not sure that it arrived.")
	ruleRejected = NewRule("a refused write changes nothing", "praetor, answers to clients",
		"A server says no only to a request that is not in the log and never will be.")
	ruleCondition = NewRule("a condition is judged on the key as it is", "Consul, KV store, cas",
		"A check-and-set writes if, and only if, the key's index is the one that it names when its turn in the log comes.")
	ruleWritten = NewRule("reads see what was written", "raft 8",
		"What a read returns is what some client wrote to that key.")
)

// writes compares what clients were told about their writes with the log:
//
//   - what was acknowledged is in it, at the index that was named, for good;
//   - what was refused never is;
//   - nothing is in it twice.
type writes struct {
	World
	history  *history.History
	disks    *disks
	stores   *stores
	clusters perCluster[keys]       // what the logs make of the keys
	txns     map[string]*history.Op // the transactions, by command
	last     []*history.Op          // of each key, the acknowledged write of the highest index
	restores []restore
}

// restore is a backup that an operator restores. To the clients it is as if one
// writer had deleted every key and put those of the backup, all at one index.
type restore struct {
	ops  []*history.Op
	last []byte // the command that makes it so
}

// keys returns what the log of a server's cluster makes of the keys.
func (c *writes) keys(a Agent) *keys { return c.clusters.of(c.disks.cluster(a)) }

// Begun notes a transaction: its command does not have the number of the write.
func (c *writes) Begun(op *history.Op) {
	if op.Kind == history.Txn {
		if c.txns == nil {
			c.txns = map[string]*history.Op{}
		}
		c.txns[string(op.Command)] = op
	}
}

// expectRestore notes that a command will restore a backup, to the same effect as some
// writes.
func (c *writes) expectRestore(ops []*history.Op, command []byte) {
	c.restores = append(c.restores, restore{ops, command})
}

// Committed takes in what a new entry of the log does to the keys.
func (c *writes) Committed(a Agent, e raft.Entry, v *state.View) {
	if e.Kind != raft.EntryCommand {
		return
	}
	k := c.keys(a)
	c.applyRestore(k, e, v)
	index := uint64(e.Index) + k.indexOffset
	op, cmd := c.find(e.Data)
	switch {
	case op == nil:
	case op.At != 0 && op.Repeats > 0:
		op.Repeats-- // the key has the value already, so nothing changes
	case op.At != 0:
		c.Fail(ruleOnce, []string{op.Via}, "%v: it is in the log at %d and at %d", op, op.At, raft.Index(index))
	case op.Outcome == history.Refused:
		c.Fail(ruleRejected, []string{op.Via}, "%v: it was committed at index %d later", op, raft.Index(index))
	default:
		op.At = index
		op.Changed, op.Met = k.apply(c.Now(), index, cmd)
	}
}

// applyRestore carries out a restore, if the entry is one and the server with the state v
// has restored the backup.
func (c *writes) applyRestore(k *keys, e raft.Entry, v *state.View) {
	for _, r := range c.restores {
		if v.IndexOffset == k.indexOffset || !bytes.Equal(e.Data, r.last) {
			continue
		}
		k.indexOffset = v.IndexOffset
		for _, op := range r.ops {
			op.At = uint64(e.Index) + k.indexOffset
			cmd, _ := kv.DecodeCommand(op.Command[commandHeader:])
			op.Changed, op.Met = k.apply(c.Now(), op.At, cmd)
		}
	}
}

// commandHeader is the length of what stands before the command of a store in an
// entry of the log, in package server.
const commandHeader = 2

// find returns the client's operation that a command in the log comes from.
func (c *writes) find(data []byte) (*history.Op, kv.Command) {
	if len(data) < commandHeader {
		return nil, kv.Command{}
	}
	if op := c.txns[string(data)]; op != nil {
		return op, kv.Command{Op: kv.OpCAS, Key: op.Key, CAS: op.Want}
	}
	cmd, err := kv.DecodeCommand(data[commandHeader:])
	if err != nil {
		return nil, cmd
	}
	op := c.history.Write(int(cmd.Flags))
	if op == nil || !bytes.Equal(op.Command, data) {
		return nil, cmd
	}
	return op, cmd
}

// Answered judges what a client was told.
func (c *writes) Answered(op *history.Op, _ Agent) {
	if !op.Kind.Writes() {
		c.checkRead(op)
		return
	}
	switch op.Outcome {
	case history.Acked, history.Unmet:
		if op.At != op.Index {
			c.Fail(ruleCommitted, []string{op.Via}, "%v: but the log has it at %d", op, op.At)
		}
		if op.Kind.Conditional() && op.Met != (op.Outcome == history.Acked) {
			c.Fail(ruleCondition, []string{op.Via}, "%v: but the log says otherwise", op)
		}
		if op.Told() {
			c.recordAcked(op)
		}
	case history.Refused:
		if op.At != 0 {
			c.Fail(ruleRejected, []string{op.Via}, "%v: but it is committed at index %d", op, op.At)
		}
	}
}

// checkRead checks that some client wrote what a read saw.
func (c *writes) checkRead(op *history.Op) {
	for _, f := range op.Found {
		w := c.history.Write(f.ID)
		if w == nil || w.At != f.Index || w.Key != f.Key || w.Value != f.Value {
			c.Fail(ruleWritten, []string{op.Via}, "%v, which nobody wrote there", op)
		}
	}
}

func (c *writes) recordAcked(op *history.Op) {
	for i, old := range c.last {
		if old.Key == op.Key && old.Group == op.Group {
			if op.Index > old.Index {
				c.last[i] = op
			}
			return
		}
	}
	c.last = append(c.last, op)
}

// Quiet looks for the newest acknowledged write of each key. It is on every server
// that has come as far, or a newer one is, and some server has come as far; the rule
// that all of them do is another. A key that is not there must have been deleted by
// somebody: that an index says so is not enough.
func (c *writes) Quiet() {
	for _, op := range c.last {
		reached := false
		for _, a := range servers(c) {
			if a.Host().Group() == op.Group && a.Server().View().ClientIndex() >= op.Index {
				reached = true
				c.checkPresent(op, a)
			}
		}
		if !reached {
			c.Fail(ruleLost, []string{op.Via}, "%v, but no server has come so far", op)
		}
	}
}

func (c *writes) checkPresent(op *history.Op, a Agent) {
	v, deleted := a.Server().View(), true
	if !c.stores.enabled { // else the end of a session may have deleted it
		deleted = !c.keys(a).timeline(op.Key).at(v.ClientIndex()).exists
	}
	for _, key := range op.Keys() {
		if e, index := v.KV.Get(key, nil); index < op.Index || e == nil && !deleted {
			c.Fail(ruleLost, []string{op.Via, a.Host().Name()}, "%v, but %s, at index %d, has %s", op, a.Host().Name(), v.ClientIndex(), describeEntry(e))
		}
	}
}

func describeEntry(e *kv.Entry) string {
	if e == nil {
		return "nothing"
	}
	return string(e.Value)
}

var (
	ruleAtomic = NewRule("a transaction is all or nothing", "Consul, transactions",
		"All that a transaction does takes effect at one index of the log, or nothing of it; and what one reads is of one moment.")
	ruleReadsOwnWrites = NewRule("a transaction sees what it has done", "Consul, transactions",
		"The operations of a transaction run in their order, and each sees what those before it did.")
)

// transactions judges the transactions that write and read a pair of keys. As long as
// the two are alike, in their values and in their indexes, the pair is one key to all
// other rules. A client that finds them apart has seen a transaction that was not all
// or nothing.
type transactions struct{ World }

// Wrote judges the results of a transaction that has succeeded. The first two are of
// its writes; then it has read what it had just written.
func (c *transactions) Wrote(op *history.Op, results []state.OpResult, index uint64) {
	if len(results) != 4 {
		c.Fail(ruleReadsOwnWrites, []string{op.Via}, "%s: %d results, not 4", op.Request(), len(results))
		return
	}
	for _, res := range results[2:] {
		if e := res.Entry; string(e.Value) != op.Value || e.ModifyIndex != index {
			c.Fail(ruleReadsOwnWrites, []string{op.Via}, "%s, which is at index %d, has read %s=%s@%d", op.Request(), index, e.Key, history.Short(string(e.Value)), e.ModifyIndex)
		}
	}
}

// Read judges what a transaction has read of a pair, and reports whether there are two
// results.
func (c *transactions) Read(op *history.Op, out state.Outcome) bool {
	if len(out.Results) != 2 {
		c.Fail(ruleReadsOwnWrites, []string{op.Via}, "%s: %d results, not 2: %v", op.Request(), len(out.Results), out.Errors)
		return false
	}
	x, y := out.Results[0].Entry, out.Results[1].Entry
	if string(x.Value) != string(y.Value) || x.ModifyIndex != y.ModifyIndex {
		c.Fail(ruleAtomic, []string{op.Via}, "%s finds x=%s@%d y=%s@%d",
			op.Request(), history.Short(string(x.Value)), x.ModifyIndex, history.Short(string(y.Value)), y.ModifyIndex)
	}
	return true
}
