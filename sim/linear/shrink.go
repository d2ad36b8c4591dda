package linear

import (
	"slices"
	"time"
)

// shrink removes as many operations as possible from a nonlinearizable history while
// keeping it nonlinearizable. It first tries the operations that changed nothing, and
// then all operations. Like Zeller and Hildebrandt's ddmin (2002), it removes large
// chunks of consecutive operations first, then smaller ones, down to single operations.
//
// Not every removal is valid. For example, removing a write would turn a correct read
// into a contradiction. A removal must keep a linearizable history linearizable; see
// removeOps.
func shrink(ops []Op) []Op {
	_, at := newSearch(resolve(ops)).run()
	prefix := slices.DeleteFunc(slices.Clone(ops), func(op Op) bool { return op.Call > at })
	if !linearizable(prefix) {
		ops = prefix
	}
	ops = fillIndexes(ops)
	ops = minimize(ops, func(op Op) bool { return !op.modifies() })
	return minimize(ops, func(Op) bool { return true })
}

// fillIndexes drops reads with an unknown outcome and sets each write's index where it
// is known, so that the reads that revealed the index can be removed.
func fillIndexes(ops []Op) []Op {
	ops = slices.DeleteFunc(slices.Clone(ops), func(op Op) bool { return op.Kind == Get && op.Unknown })
	for i, index := range resolve(ops).index {
		if ops[i].modifies() {
			ops[i].Index = index
		}
	}
	return ops
}

// minimize removes as many of the eligible operations as possible.
func minimize(ops []Op, eligible func(Op) bool) []Op {
	for size := len(ops); size > 0; {
		smaller := removeChunks(ops, size, eligible)
		// Halve the chunk size, but repeat size 1 until a pass removes nothing.
		if size > 1 || len(smaller) == len(ops) {
			size /= 2
		}
		ops = smaller
	}
	return ops
}

// removeChunks splits the eligible operations into consecutive chunks of the given size
// and tries to remove each chunk.
func removeChunks(ops []Op, size int, eligible func(Op) bool) []Op {
	for at := 0; at < len(ops); {
		drop := make([]bool, len(ops))
		n, next := 0, at
		for ; next < len(ops) && n < size; next++ {
			if eligible(ops[next]) {
				drop[next] = true
				n++
			}
		}
		if n == 0 {
			break
		}
		rest, ok := removeOps(ops, drop)
		if ok && !linearizable(rest) {
			ops = rest
		} else {
			at = next
		}
	}
	return ops
}

// removeOps removes the operations marked in drop. Removing a write also removes the
// reads that saw it, and waives the condition of any compare-and-set that saw it. ok is
// false if the removal itself could make the remaining history nonlinearizable.
func removeOps(ops []Op, drop []bool) (rest []Op, ok bool) {
	h := resolve(ops)
	values, indexes := map[string]bool{}, map[uint64]bool{} // of the removed writes; index 0 stands for a delete
	for i, op := range ops {
		if drop[i] && op.modifies() {
			values[op.Value] = op.Kind != Delete
			if op.Kind == Delete {
				indexes[0] = true
			} else if h.index[i] > 0 {
				indexes[h.index[i]] = true
			}
		}
	}
	for i, op := range ops {
		expectsRemovedWrite := op.Kind == CAS && indexes[op.Want]
		readsRemovedWrite := op.Kind == Get && op.Index > 0 && values[op.Value]
		if readsRemovedWrite || expectsRemovedWrite && op.Failed && op.Want > 0 {
			drop[i] = true
		}
		if !drop[i] {
			op.assumeConditionHolds = op.assumeConditionHolds || expectsRemovedWrite && !op.Failed && !h.spare[i]
			rest = append(rest, op)
		}
	}
	for _, r := range rest {
		from, to, needed := h.implicitDependency(r)
		for i, w := range ops {
			isNeededKind := needed == anyWrite || needed == w.Kind
			if drop[i] && w.modifies() && isNeededKind && w.Return >= from && w.Call <= to {
				return nil, false
			}
		}
	}
	return rest, true
}

// Additional Kind values that implicitDependency can return.
const (
	noWrite Kind = 1<<8 - 1 - iota
	anyWrite
)

// implicitDependency returns the time range and kind of the writes that r may depend on
// without having observed them: a delete if r found nothing, or any intervening write
// if r's condition failed.
func (h *history) implicitDependency(r Op) (from, to time.Duration, kind Kind) {
	switch {
	case r.Kind == Get && r.Index == 0:
		return 0, r.Return, Delete
	case r.Kind != CAS || !r.Failed:
		return 0, 0, noWrite
	}
	for i, n := range h.index {
		if n == r.Want && n > 0 {
			from = h.ops[i].Call
		}
	}
	return from, r.Return, anyWrite
}
