package linear

import "time"

// history holds the operations on one key and the facts derived from them.
type history struct {
	ops     []Op
	index   []uint64       // index of each write, or 0 if no client learned it
	writeOf map[string]int // position in ops of each value's write
	// spare marks the spares: operations with an unknown outcome that may or may not
	// have taken effect, because no read returned their value.
	spare []bool
}

// never is the return time of an operation that did not return.
const never = time.Duration(1<<63 - 1)

// resolve draws the conclusions about unknown operations that need no search:
//
//   - A read with an unknown outcome carries no information and is dropped.
//   - A write whose value was read took effect at the index that the read returned, and
//     before the first such read returned.
//   - Any other unknown operation is a spare.
func resolve(all []Op) history {
	h := history{ops: make([]Op, 0, len(all)), writeOf: make(map[string]int, len(all))}
	for _, op := range all {
		if op.Kind == Get && op.Unknown {
			continue
		}
		if op.Kind == Put || op.Kind == CAS {
			h.writeOf[op.Value] = len(h.ops)
		}
		h.ops = append(h.ops, op)
	}
	h.index, h.spare = make([]uint64, len(h.ops)), make([]bool, len(h.ops))
	for i, op := range h.ops {
		h.spare[i] = op.Unknown && op.Index == 0
		if op.modifies() {
			h.index[i] = op.Index
		}
	}
	for _, op := range h.ops {
		if op.Kind == Get && op.Index != 0 {
			h.observe(op)
		}
	}
	return h
}

// observe records that a read returned the value of some write.
func (h *history) observe(read Op) {
	i, ok := h.writeOf[read.Value]
	if !ok || h.ops[i].Failed {
		return // no write produced it, so the search will reject the read
	}
	if h.index[i] == 0 {
		h.index[i] = read.Index
	}
	if w := &h.ops[i]; w.Unknown {
		h.spare[i] = false
		w.Return = max(w.Call, min(w.Return, read.Return))
	}
}
