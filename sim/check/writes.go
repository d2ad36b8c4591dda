package check

import (
	"bytes"

	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
	"praetor/sim/history"
)

var (
	ruleAckedIsCommitted = NewRule("acknowledged writes are committed", "raft 5.3",
		"The leader acknowledges a write only after its entry is committed, and returns that entry's index.")
	ruleAckedNeverLost = NewRule("acknowledged writes are never lost", "raft 5.4",
		"A committed entry is in the log of every later leader, so an acknowledged write is permanent.")
	ruleAtMostOnce = NewRule("a write takes effect at most once", "raft 8",
		"A request appears in the log at most once, even if its sender is unsure whether it arrived.")
	ruleRejectedHasNoEffect = NewRule("a rejected write has no effect", "praetor, client responses",
		"A server rejects a request only if it is not in the log and never will be.")
	ruleCASCondition = NewRule("check-and-set compares the current index", "Consul, KV store, cas",
		"A check-and-set succeeds if and only if the key has the expected index when the entry is applied.")
	ruleReadsWrittenValue = NewRule("reads return only written values", "raft 8",
		"Every value that a read returns was written to that key by some client.")
)

// writeChecker compares the responses to clients' writes with the log:
//
//   - An acknowledged write is in the log permanently, at the returned index.
//   - A rejected write is never in the log.
//   - No write is in the log twice.
type writeChecker struct {
	World
	history   *history.History
	disks     *diskChecker
	stores    *storeChecker
	clusters  perCluster[keyVersions] // key versions derived from each log
	txns      map[string]*history.Op  // transactions, by encoded command
	lastAcked []*history.Op           // for each key, the acknowledged write with the highest index
	restores  []restore
}

// restore is a backup that an operator restores. To clients it looks as if one writer
// had deleted every key and written the backup's keys, all at one index.
type restore struct {
	ops          []*history.Op
	finalCommand []byte // the command that completes the restore
}

// versionsOf returns the key versions of a server's cluster.
func (c *writeChecker) versionsOf(a Agent) *keyVersions { return c.clusters.of(c.disks.clusterOf(a)) }

// Begun indexes a transaction by its encoded command, so that findOp can recognize it
// in the log.
func (c *writeChecker) Begun(op *history.Op) {
	if op.Kind == history.Txn {
		if c.txns == nil {
			c.txns = map[string]*history.Op{}
		}
		c.txns[string(op.Command)] = op
	}
}

// expectRestore records that a command will restore a backup, with the same effect as
// the writes in ops.
func (c *writeChecker) expectRestore(ops []*history.Op, command []byte) {
	c.restores = append(c.restores, restore{ops, command})
}

// Committed applies a newly committed entry to the key versions.
func (c *writeChecker) Committed(a Agent, e raft.Entry, v *state.View) {
	if e.Kind != raft.EntryCommand {
		return
	}
	k := c.versionsOf(a)
	c.applyRestore(k, e, v)
	index := uint64(e.Index) + k.indexOffset
	op, cmd := c.findOp(e.Data)
	switch {
	case op == nil:
	case op.At != 0 && op.Repeats > 0:
		op.Repeats-- // the key already has the value, so nothing changes
	case op.At != 0:
		c.Fail(ruleAtMostOnce, []string{op.Via}, "%v: it is in the log at both index %d and index %d",
			op, op.At, raft.Index(index))
	case op.Outcome == history.Refused:
		c.Fail(ruleRejectedHasNoEffect, []string{op.Via}, "%v: but it was later committed at index %d",
			op, raft.Index(index))
	default:
		op.At = index
		op.Changed, op.Met = k.apply(c.Now(), index, cmd)
	}
}

// applyRestore applies a restore to k if e is the entry that completes the restore and
// the restore took effect in v, the server's resulting state.
func (c *writeChecker) applyRestore(k *keyVersions, e raft.Entry, v *state.View) {
	for _, r := range c.restores {
		if v.IndexOffset == k.indexOffset || !bytes.Equal(e.Data, r.finalCommand) {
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

// commandHeader is the length of the header that package server puts before a store's
// command in a log entry.
const commandHeader = 2

// findOp returns the client operation that produced a command in the log, and the decoded
// command.
func (c *writeChecker) findOp(data []byte) (*history.Op, kv.Command) {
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

// Answered checks the response that a client received.
func (c *writeChecker) Answered(op *history.Op, _ Agent) {
	if !op.Kind.Writes() {
		c.checkRead(op)
		return
	}
	switch op.Outcome {
	case history.Acked, history.Unmet:
		if op.At != op.Index {
			c.Fail(ruleAckedIsCommitted, []string{op.Via}, "%v: but the log has it at index %d", op, op.At)
		}
		if op.Kind.Conditional() && op.Met != (op.Outcome == history.Acked) {
			c.Fail(ruleCASCondition, []string{op.Via}, "%v: but replaying the log gives the opposite outcome", op)
		}
		if op.RevealsIndex() {
			c.recordAcked(op)
		}
	case history.Refused:
		if op.At != 0 {
			c.Fail(ruleRejectedHasNoEffect, []string{op.Via}, "%v: but it is committed at index %d", op, op.At)
		}
	}
}

// checkRead checks that some client wrote each value that a read returned.
func (c *writeChecker) checkRead(op *history.Op) {
	for _, f := range op.Found {
		w := c.history.Write(f.ID)
		if w == nil || w.At != f.Index || w.Key != f.Key || w.Value != f.Value {
			c.Fail(ruleReadsWrittenValue, []string{op.Via}, "%v, which no client wrote to that key", op)
		}
	}
}

func (c *writeChecker) recordAcked(op *history.Op) {
	for i, old := range c.lastAcked {
		if old.Key == op.Key && old.Group == op.Group {
			if op.Index > old.Index {
				c.lastAcked[i] = op
			}
			return
		}
	}
	c.lastAcked = append(c.lastAcked, op)
}

// Quiet checks the latest acknowledged write of each key. Some server must have reached
// its index, and every such server must have that write or a newer one. A separate
// invariant requires all servers to catch up. A missing key must have been deleted by a
// command; a high index alone is not enough.
func (c *writeChecker) Quiet() {
	for _, op := range c.lastAcked {
		reached := false
		for _, a := range runningServers(c) {
			if a.Host().Group() == op.Group && a.Server().View().ClientIndex() >= op.Index {
				reached = true
				c.checkPresent(op, a)
			}
		}
		if !reached {
			c.Fail(ruleAckedNeverLost, []string{op.Via}, "%v, but no server has reached that index", op)
		}
	}
}

func (c *writeChecker) checkPresent(op *history.Op, a Agent) {
	v, deleted := a.Server().View(), true
	if !c.stores.enabled { // with sessions, an invalidation may delete any key
		deleted = !c.versionsOf(a).timeline(op.Key).at(v.ClientIndex()).exists
	}
	for _, key := range op.Keys() {
		if e, index := v.KV.Get(key, nil); index < op.Index || e == nil && !deleted {
			c.Fail(ruleAckedNeverLost, []string{op.Via, a.Host().Name()}, "%v, but %s, at index %d, has %s",
				op, a.Host().Name(), v.ClientIndex(), describeEntry(e))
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
	ruleAtomic = NewRule("transactions are atomic", "Consul, transactions",
		"A transaction's writes all take effect at one log index or not at all, and its reads come from a single snapshot.")
	ruleReadsOwnWrites = NewRule("a transaction reads its own writes", "Consul, transactions",
		"The operations of a transaction run in order, and each sees the effects of the earlier ones.")
)

// transactionChecker checks the workload whose transactions always write or read two
// keys together, called a pair. As long as both keys have the same value and index, the
// other invariants treat the pair as one key. If a client sees them differ, a
// transaction was not atomic.
type transactionChecker struct{ World }

// Wrote checks the results of a successful transaction. The first two results belong to
// its writes, and the last two read those writes back.
func (c *transactionChecker) Wrote(op *history.Op, results []state.OpResult, index uint64) {
	if len(results) != 4 {
		c.Fail(ruleReadsOwnWrites, []string{op.Via}, "%s: got %d results, want 4", op.Request(), len(results))
		return
	}
	for _, res := range results[2:] {
		if e := res.Entry; string(e.Value) != op.Value || e.ModifyIndex != index {
			c.Fail(ruleReadsOwnWrites, []string{op.Via}, "%s committed at index %d, but read back %s=%s@%d",
				op.Request(), index, e.Key, history.Short(string(e.Value)), e.ModifyIndex)
		}
	}
}

// Read checks a transaction that read a pair of keys, and reports whether it returned
// two results.
func (c *transactionChecker) Read(op *history.Op, out state.Outcome) bool {
	if len(out.Results) != 2 {
		c.Fail(ruleReadsOwnWrites, []string{op.Via}, "%s: got %d results, want 2: %v",
			op.Request(), len(out.Results), out.Errors)
		return false
	}
	x, y := out.Results[0].Entry, out.Results[1].Entry
	if string(x.Value) != string(y.Value) || x.ModifyIndex != y.ModifyIndex {
		c.Fail(ruleAtomic, []string{op.Via}, "%s read x=%s@%d y=%s@%d",
			op.Request(), history.Short(string(x.Value)), x.ModifyIndex, history.Short(string(y.Value)), y.ModifyIndex)
	}
	return true
}
