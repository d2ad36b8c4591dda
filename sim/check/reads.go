package check

import (
	"strings"

	"praetor/internal/state"
	"praetor/sim/history"
)

var (
	ruleWritesOrder = NewRule("writes are linearizable", "raft 8",
		"Each write takes effect at one point between its start and its end, after every operation that completed before it started.")
	ruleReadsOrder = NewRule("reads are linearizable", "raft 8, thesis 6.4",
		"A non-stale read is at least as recent as every response that any client received before the read started.")
)

// orderChecker checks during the run that the reads and writes of each key are
// linearizable. The log gives every version of a key an index, so the order is known.
// It is therefore mostly enough to compare each operation with those that completed
// before it started: a read must not return an older version than they saw or wrote,
// and a write must get a higher index. This stops a run at the first violation;
// linearizabilityChecker finds the remaining violations at the end.
type orderChecker struct {
	World
	groups map[int]*floors
}

// floors holds the floor of each key: the highest index that any client of a server
// group has received for it. Later operations must not observe a lower index.
type floors struct {
	position map[string]int // position of each key in all
	all      []history.Floor
}

func (c *orderChecker) floorsOf(group int) *floors {
	f := c.groups[group]
	if f == nil {
		if c.groups == nil {
			c.groups = map[int]*floors{}
		}
		f = &floors{position: map[string]int{}}
		c.groups[group] = f
	}
	return f
}

// forOp returns the floors of the keys that an operation accesses.
func (f *floors) forOp(op *history.Op) (list []history.Floor) {
	if op.Kind.One() {
		if i, ok := f.position[op.Key]; ok {
			return []history.Floor{f.all[i]}
		}
		return []history.Floor{{Key: op.Key}}
	}
	for _, floor := range f.all {
		if strings.HasPrefix(floor.Key, op.Key) {
			list = append(list, floor)
		}
	}
	return list
}

// raise raises the floor of a key to at least index.
func (f *floors) raise(key string, index uint64) {
	i, ok := f.position[key]
	if !ok {
		i = len(f.all)
		f.position[key] = i
		f.all = append(f.all, history.Floor{Key: key})
	}
	f.all[i].Index = max(f.all[i].Index, index)
}

// Begun records the minimum indexes that an operation must observe.
func (c *orderChecker) Begun(op *history.Op) { op.Floor = c.floorsOf(op.Group).forOp(op) }

// Answered compares an operation's result with the floors at its start.
func (c *orderChecker) Answered(op *history.Op, _ Agent) {
	switch {
	case op.Kind.Writes():
		c.checkWrite(op)
	case op.Mode != state.Stale:
		c.checkRead(op)
	}
}

// checkWrite checks that a write's index is above its floors.
func (c *orderChecker) checkWrite(op *history.Op) {
	if op.Outcome != history.Acked && op.Outcome != history.Unmet {
		return
	}
	for _, f := range op.Floor {
		if op.Index <= f.Index {
			c.Fail(ruleWritesOrder, []string{op.Via},
				"%v, but the key was already at index %d when the write started at %.6fs",
				op, f.Index, op.Begin.Seconds())
		}
	}
	if op.RevealsIndex() {
		c.floorsOf(op.Group).raise(op.Key, op.Index)
	}
}

// checkRead checks that a read is at least as recent as every earlier response.
func (c *orderChecker) checkRead(op *history.Op) {
	for _, f := range op.Floor {
		if index := op.IndexOf(f.Key); index < f.Index {
			c.Fail(ruleReadsOrder, []string{op.Via},
				"%v, but %s was already at index %d when the read started at %.6fs",
				op, f.Key, f.Index, op.Begin.Seconds())
		}
	}
	group := c.floorsOf(op.Group)
	for _, f := range op.Found {
		group.raise(f.Key, f.Index)
	}
	if op.Kind == history.Get {
		group.raise(op.Key, op.IndexOf(op.Key))
	}
}

var ruleListSnapshot = NewRule("a list is a consistent snapshot", "Consul, KV store, recurse",
	"A list returns exactly the keys under its prefix, as they were at a single log index.")

// listChecker checks that a list is a consistent snapshot of the store: at some log index,
// exactly the listed keys existed, with the listed versions.
type listChecker struct {
	World
	writes *writeChecker
}

// Answered checks the result of a list.
func (c *listChecker) Answered(op *history.Op, a Agent) {
	if op.Kind != history.List {
		return
	}
	var from uint64      // the snapshot is at or after this index
	before := ^uint64(0) // and before this index
	oldest, newest := "", ""
	for _, t := range c.writes.versionsOf(a).readBy(op) {
		v, ok := t.seenBy(op)
		if !ok {
			c.Fail(ruleListSnapshot, []string{op.Via}, "%v, but %s never had that version", op, t.key)
			return
		}
		if v.index > from {
			from, newest = v.index, t.key
		}
		if n, ok := t.next(v.index); ok && n.index < before {
			before, oldest = n.index, t.key
		}
	}
	if from >= before {
		c.Fail(ruleListSnapshot, []string{op.Via},
			"%v: that version of %s starts at index %d, but that version of %s ends at %d",
			op, newest, from, oldest, before)
	}
	for i, f := range op.Found {
		if !strings.HasPrefix(f.Key, op.Key) || i > 0 && op.Found[i-1].Key >= f.Key {
			c.Fail(ruleListSnapshot, []string{op.Via}, "%v: %s is out of order or outside the prefix", op, f.Key)
		}
	}
}

// seenBy returns the version of the key that a list observed. If the key is not in the
// list, that is its latest deletion at or before the list's index.
func (t *keyTimeline) seenBy(op *history.Op) (keyVersion, bool) {
	for _, f := range op.Found {
		if f.Key == t.key {
			v := t.at(f.Index)
			return v, v.exists && v.index == f.Index
		}
	}
	for i := len(t.versions) - 1; i >= 0; i-- {
		if v := t.versions[i]; !v.exists && v.index <= op.Index {
			return v, true
		}
	}
	return keyVersion{}, true
}
