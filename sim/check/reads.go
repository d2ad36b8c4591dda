package check

import (
	"strings"

	"praetor/internal/state"
	"praetor/sim/history"
)

var (
	ruleWritesOrder = NewRule("writes are linearizable", "raft 8",
		"Each write takes effect at one moment between its start and its end, after all that ended before it began.")
	ruleReadsOrder = NewRule("reads are linearizable", "raft 8, thesis 6.4",
		"A read that is not stale sees at least what anybody was told before it began.")
)

// order checks that reads and writes of each key are linearizable. The log gives
// every version of a key an index, so the order to be found is known, and most of the
// rule is to compare each operation with those that ended before it began: a read must
// not see an older version than any of them saw or wrote, and a write must get a
// higher index. This stops a run at once; the type linearizability finds the rest at
// the end.
type order struct {
	World
	groups map[int]*floors
}

// floors are the highest indexes that the clients of a group of servers were told.
type floors struct {
	position map[string]int // where each key stands in all
	all      []history.Floor
}

func (c *order) group(n int) *floors {
	f := c.groups[n]
	if f == nil {
		if c.groups == nil {
			c.groups = map[int]*floors{}
		}
		f = &floors{position: map[string]int{}}
		c.groups[n] = f
	}
	return f
}

// forOp returns the floors of the keys that an operation is about.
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

// raise raises the floor of a key.
func (f *floors) raise(key string, index uint64) {
	i, ok := f.position[key]
	if !ok {
		i = len(f.all)
		f.position[key] = i
		f.all = append(f.all, history.Floor{Key: key})
	}
	f.all[i].Index = max(f.all[i].Index, index)
}

// Begun notes what an operation must not fall behind.
func (c *order) Begun(op *history.Op) { op.Floor = c.group(op.Group).forOp(op) }

// Answered compares an operation with what was known when it began.
func (c *order) Answered(op *history.Op, _ Agent) {
	switch {
	case op.Kind.Writes():
		c.checkWrite(op)
	case op.Mode != state.Stale:
		c.checkRead(op)
	}
}

// checkWrite judges a write.
func (c *order) checkWrite(op *history.Op) {
	if op.Outcome != history.Acked && op.Outcome != history.Unmet {
		return
	}
	for _, f := range op.Floor {
		if op.Index <= f.Index {
			c.Fail(ruleWritesOrder, []string{op.Via}, "%v, but the key was at index %d before it began at %.6fs", op, f.Index, op.Begin.Seconds())
		}
	}
	if op.Told() {
		c.group(op.Group).raise(op.Key, op.Index)
	}
}

// checkRead judges a read that must be as new as any other answer.
func (c *order) checkRead(op *history.Op) {
	for _, f := range op.Floor {
		if index := op.IndexOf(f.Key); index < f.Index {
			c.Fail(ruleReadsOrder, []string{op.Via}, "%v, but %s was at index %d before it began at %.6fs", op, f.Key, f.Index, op.Begin.Seconds())
		}
	}
	group := c.group(op.Group)
	for _, f := range op.Found {
		group.raise(f.Key, f.Index)
	}
	if op.Kind == history.Get {
		group.raise(op.Key, op.IndexOf(op.Key))
	}
}

var ruleListSnapshot = NewRule("a list is one moment", "Consul, KV store, recurse",
	"A list shows all of its keys, and no others, as they were at one index of the log.")

// lists checks that a list is one moment of the store: there was an index of the log
// at which all of it was so, what is in it and what is not.
type lists struct {
	World
	writes *writes
}

// Answered judges a list.
func (c *lists) Answered(op *history.Op, a Agent) {
	if op.Kind != history.List {
		return
	}
	var from uint64      // the list is no older than this index
	before := ^uint64(0) // and older than this one
	oldest, newest := "", ""
	for _, l := range c.writes.keys(a).read(op) {
		v, ok := l.seenBy(op)
		if !ok {
			c.Fail(ruleListSnapshot, []string{op.Via}, "%v, but %s was never so", op, l.key)
			return
		}
		if v.index > from {
			from, newest = v.index, l.key
		}
		if n, ok := l.next(v.index); ok && n.index < before {
			before, oldest = n.index, l.key
		}
	}
	if from >= before {
		c.Fail(ruleListSnapshot, []string{op.Via}, "%v: %s is from index %d on, but %s was so only before %d", op, newest, from, oldest, before)
	}
	for i, f := range op.Found {
		if !strings.HasPrefix(f.Key, op.Key) || i > 0 && op.Found[i-1].Key >= f.Key {
			c.Fail(ruleListSnapshot, []string{op.Via}, "%v: %s has no place in it", op, f.Key)
		}
	}
}

// seenBy returns the version that a list saw of a key: the one with the index, or, if
// it is not in the list, the last absence that the list's index covers.
func (l *timeline) seenBy(op *history.Op) (version, bool) {
	for _, f := range op.Found {
		if f.Key == l.key {
			v := l.at(f.Index)
			return v, v.exists && v.index == f.Index
		}
	}
	for i := len(l.versions) - 1; i >= 0; i-- {
		if v := l.versions[i]; !v.exists && v.index <= op.Index {
			return v, true
		}
	}
	return version{}, true
}
