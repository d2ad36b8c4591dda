package linear

import (
	"cmp"
	"fmt"
	"slices"
)

// A Violation is a history that is not linearizable.
type Violation struct {
	Key string
	// Ops is a minimized set of operations that contradict each other, in call order.
	Ops []Op
}

// String describes the violation and draws its operations as a timeline.
func (v *Violation) String() string {
	return fmt.Sprintf("these operations on %s are not linearizable:\n%s", v.Key, draw(v.Ops))
}

// Check checks a history, whose operations may be in any order. It returns nil if the
// history is linearizable, and otherwise a counterexample for the first key in the
// history that is not.
func Check(history []Op) *Violation {
	for _, ops := range byKey(history) {
		if !linearizable(ops) {
			return &Violation{Key: ops[0].Key, Ops: shrink(ops)}
		}
	}
	return nil
}

// byKey splits a history by key and sorts each part in call order. It clears the result
// fields of operations with an unknown outcome.
func byKey(history []Op) [][]Op {
	count := map[string]int{}
	for _, op := range history {
		count[op.Key]++
	}
	var parts [][]Op
	partOf := map[string]int{}
	for _, op := range history {
		if op.Unknown {
			op.Return, op.Index, op.Failed = never, 0, false
		}
		n, ok := partOf[op.Key]
		if !ok {
			n = len(parts)
			partOf[op.Key] = n
			parts = append(parts, make([]Op, 0, count[op.Key]))
		}
		parts[n] = append(parts[n], op)
	}
	for _, ops := range parts {
		slices.SortStableFunc(ops, func(a, b Op) int { return cmp.Compare(a.Call, b.Call) })
	}
	return parts
}

// linearizable reports whether the history of one key is linearizable.
func linearizable(ops []Op) bool {
	ok, _ := newSearch(resolve(ops)).run()
	return ok
}
