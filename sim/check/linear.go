package check

import (
	"fmt"
	"slices"
	"strings"

	"praetor/internal/state"
	"praetor/sim/history"
	"praetor/sim/linear"
)

var ruleLinear = NewRule("each key is linearizable", "raft 8",
	"The operations on a key can be ordered, each at a point between its start and its end, so that the order explains every response that clients received.")

// linearizabilityChecker runs package linear on the client history, key by key. It runs
// once, at the end of a run, and knows nothing about servers or logs. It skips stale
// reads, which guarantee no order, and rejected writes, which had no effect.
type linearizabilityChecker struct {
	World
	history *history.History
}

// check checks the complete history of a run.
func (c *linearizabilityChecker) check() {
	if v := linear.Check(linearOps(c.history.Ops)); v != nil {
		c.Fail(ruleLinear, nil, "%v", v)
	}
}

// linearOps converts the client history to single-key operations.
func linearOps(history []*history.Op) []linear.Op {
	ops := make([]linear.Op, 0, len(history))
	keys := map[int][]string{} // by group: all keys ever written
	first := firstWrites{}
	for _, op := range history {
		if op.Kind.Writes() {
			keys[op.Group] = append(keys[op.Group], op.Key)
		}
		if _, seen := first[op.Value]; op.Kind.Puts() && !seen {
			first[op.Value] = op.ID
		}
	}
	for group := range keys {
		slices.Sort(keys[group])
		keys[group] = slices.Compact(keys[group])
	}
	for _, op := range history {
		ops = first.appendLinear(ops, op, keys[op.Group])
	}
	return ops
}

// firstWrites maps each value to the ID of the first write of that value.
type firstWrites map[string]int

// uniqueValue returns a write's value, with the write's ID appended unless it is the
// first write of that value. Package linear requires unique values.
func (first firstWrites) uniqueValue(value string, id int) string {
	if first[value] == id {
		return value
	}
	return fmt.Sprintf("%s (write %d)", value, id)
}

// appendLinear appends one single-key operation for each key that op accesses.
func (first firstWrites) appendLinear(ops []linear.Op, op *history.Op, keys []string) []linear.Op {
	switch {
	case op.Kind.Writes() && op.Outcome != history.Refused:
		return first.appendWrites(ops, op, keys)
	case !op.Kind.Writes() && op.Outcome == history.Acked && op.Mode != state.Stale:
		return first.appendReads(ops, op, keys)
	}
	return ops
}

// appendWrites appends one operation for each key that a write affects. Package linear
// has no conditional delete, so a delete whose condition failed is skipped. Such a
// delete changed nothing, and writeChecker checks its outcome.
func (first firstWrites) appendWrites(ops []linear.Op, op *history.Op, keys []string) []linear.Op {
	write := func(kind linear.Kind, key string) linear.Op {
		l := linearOp(op, kind, key)
		l.Value, l.Want = first.uniqueValue(op.Value, op.ID), op.Want
		l.Failed, l.Unknown = op.Outcome == history.Unmet, op.Outcome == history.Pending ||
			op.Outcome == history.Unknown
		if op.Outcome == history.Acked {
			l.Index = op.Index
		}
		return l
	}
	switch op.Kind {
	case history.Put:
		return append(ops, write(linear.Put, op.Key))
	case history.CAS, history.Txn:
		return append(ops, write(linear.CAS, op.Key))
	case history.DeleteTree:
		for _, key := range keys {
			if strings.HasPrefix(key, op.Key) && !slices.Contains(op.Spares, key) {
				ops = append(ops, write(linear.Delete, key))
			}
		}
		return ops
	case history.DeleteCAS:
		if op.Outcome == history.Unmet {
			return ops
		}
	}
	return append(ops, write(linear.Delete, op.Key))
}

// appendReads appends one operation for each key that a read observed.
func (first firstWrites) appendReads(ops []linear.Op, op *history.Op, keys []string) []linear.Op {
	for _, key := range keys {
		if op.Kind.One() && key != op.Key || !strings.HasPrefix(key, op.Key) {
			continue
		}
		l := linearOp(op, linear.Get, key)
		for _, f := range op.Found {
			if f.Key == key {
				l.Value, l.Index = first.uniqueValue(f.Value, f.ID), f.Index
			}
		}
		ops = append(ops, l)
	}
	return ops
}

func linearOp(op *history.Op, kind linear.Kind, key string) linear.Op {
	if op.Group > 0 {
		key = fmt.Sprintf("%s (group %d)", key, op.Group)
	}
	return linear.Op{Kind: kind, Key: key, Client: op.Client, Call: op.Begin, Return: op.End}
}
