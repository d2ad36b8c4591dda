package linear

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// bruteForce checks the history of one key by executing every order of every subset of
// the unknown operations together with the known ones.
func bruteForce(ops []Op) bool {
	return (&bruteSearch{ops: ops, done: make([]bool, len(ops))}).explore(register{})
}

// register is the key's value and its position in the log.
type register struct {
	present   bool
	value     string
	lastIndex uint64 // the highest index of a write so far
}

type bruteSearch struct {
	ops  []Op
	done []bool
}

func (s *bruteSearch) explore(r register) bool {
	finished := true
	for i, op := range s.ops {
		if s.done[i] {
			continue
		}
		finished = finished && op.Unknown && op.Index == 0
		if s.mustWait(op) {
			continue
		}
		if next, ok := s.apply(r, op); ok {
			s.done[i] = true
			if s.explore(next) {
				return true
			}
			s.done[i] = false
		}
	}
	return finished
}

// mustWait reports whether an operation that is not yet linearized returned before op
// was called.
func (s *bruteSearch) mustWait(op Op) bool {
	for i, other := range s.ops {
		if !s.done[i] && !other.Unknown && other.Return < op.Call {
			return true
		}
	}
	return false
}

// indexOf returns the index of a value according to the history, or 0 if it is unknown.
func (s *bruteSearch) indexOf(value string) uint64 {
	for _, op := range s.ops {
		if (op.Kind == Put || op.Kind == CAS) && !op.Failed && op.Value == value && op.Index > 0 {
			return op.Index
		}
	}
	for _, op := range s.ops {
		if op.Kind == Get && !op.Unknown && op.Index > 0 && op.Value == value {
			return op.Index
		}
	}
	return 0
}

func (s *bruteSearch) apply(r register, op Op) (register, bool) {
	holds := op.assumeConditionHolds || op.Want == 0 && !r.present || op.Want > 0 && r.present && s.indexOf(r.value) == op.Want
	switch op.Kind {
	case Get:
		if op.Unknown {
			return r, true
		}
		if !r.present || op.Index == 0 {
			return r, !r.present && op.Index == 0
		}
		return r, r.value == op.Value && s.indexOf(r.value) == op.Index
	case CAS:
		if op.Unknown && op.Index == 0 && !holds {
			return r, true
		}
		if holds == op.Failed {
			return r, false
		}
		if !holds {
			return r, true
		}
	}
	index := op.Index
	if op.Kind != Delete && index == 0 {
		index = s.indexOf(op.Value)
	}
	if index > 0 && index <= r.lastIndex {
		return r, false
	}
	return register{op.Kind != Delete, op.Value, max(r.lastIndex, index)}, true
}

// smallHistory generates a valid history of up to n operations on one key, and then
// usually mutates it.
func smallHistory(r *rand.Rand, n int) []Op {
	ops := validHistory(r, 1+r.IntN(n), 1+r.IntN(4), r.IntN(2) == 0, 0.3*r.Float64())
	for range r.IntN(5) {
		mutate(r, ops)
	}
	return ops
}

// mutate changes the result or the timing of one operation.
func mutate(r *rand.Rand, ops []Op) {
	a, b := &ops[r.IntN(len(ops))], ops[r.IntN(len(ops))]
	switch r.IntN(5) {
	case 0:
		if a.Kind == Get {
			a.Value, a.Index = b.Value, b.Index
		}
	case 1:
		if a.Kind == Get {
			a.Value, a.Index = "", 0
		}
	case 2:
		a.Failed = a.Kind == CAS && !a.Failed
	case 3:
		a.Unknown = !a.Unknown
		a.Return = max(a.Return, a.Call)
	case 4:
		d := time.Duration(r.IntN(40))
		a.Call, a.Return = a.Call+d, a.Return+d
	}
}

// validHistory generates the history of a correct register, in which each operation
// takes effect at a random time between its call and its return. If withIndexes is
// false, responses to writes do not include the index. unknownRate is the probability
// that an operation gets no response.
func validHistory(r *rand.Rand, n, clients int, withIndexes bool, unknownRate float64) []Op {
	freeAt := make([]time.Duration, clients) // when each client is free again
	at := make([]time.Duration, n)           // when each operation takes effect; -1: never
	ops := make([]Op, n)
	for i := range ops {
		c := r.IntN(clients)
		op := Op{Key: "k", Client: string(rune('a' + c)), Kind: Kind(r.IntN(4)), Call: freeAt[c] + time.Duration(r.IntN(10))}
		op.Return = op.Call + 1 + time.Duration(r.IntN(20))
		at[i] = op.Call + time.Duration(r.Int64N(int64(op.Return-op.Call)+1))
		if op.Unknown = r.Float64() < unknownRate; op.Unknown {
			at[i] += time.Duration(r.IntN(30))
			if r.IntN(2) == 0 {
				at[i] = -1
			}
		}
		freeAt[c] = op.Return + time.Duration(1+r.IntN(5))
		ops[i] = op
	}
	execute(r, ops, at, withIndexes)
	return ops
}

// execute runs the operations in the order of the times in at and fills in their
// results.
func execute(r *rand.Rand, ops []Op, at []time.Duration, withIndexes bool) {
	order := make([]int, len(ops))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return int(at[a] - at[b]) })
	var value string
	var keyIndex, lastIndex uint64 // keyIndex is 0 while the key is absent
	knownIndexes := []uint64{0, 0}
	for _, i := range order {
		op := &ops[i]
		lastIndex++
		op.Value = string(rune('A'+i/26)) + string(rune('a'+i%26))
		if op.Kind == CAS {
			op.Want = knownIndexes[r.IntN(len(knownIndexes))]
			if r.IntN(2) == 0 {
				op.Want = knownIndexes[len(knownIndexes)-1]
			}
			op.Failed = op.Want != keyIndex
		}
		switch {
		case op.Kind == Get:
			op.Value, op.Index = "", 0
			if keyIndex > 0 {
				op.Value, op.Index = value, keyIndex
				if !op.Unknown {
					knownIndexes = append(knownIndexes, keyIndex)
				}
			}
		case at[i] < 0 || op.Failed:
		default:
			value, keyIndex = op.Value, lastIndex
			if op.Kind == Delete {
				keyIndex = 0
			}
			if withIndexes && !op.Unknown {
				op.Index = lastIndex
				if op.Kind != Delete {
					knownIndexes = append(knownIndexes, lastIndex)
				}
			}
		}
	}
}

// TestCheckAgreesWithBruteForce uses bruteForce as an oracle for this package.
func TestCheckAgreesWithBruteForce(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	numLinearizable, numWithUnknown := 0, 0
	const histories = 10_000
	for n := range histories {
		ops := byKey(smallHistory(r, 8))[0]
		want := bruteForce(ops)
		if v := Check(ops); (v == nil) != want {
			t.Fatalf("history %d: linearizable = %v, want %v:\n%s", n, v == nil, want, draw(ops))
		} else if v != nil && bruteForce(v.Ops) {
			t.Fatalf("history %d: the counterexample is linearizable:\n%s\nfull history:\n%s", n, draw(v.Ops), draw(ops))
		}
		if want {
			numLinearizable++
		}
		if slices.ContainsFunc(ops, func(op Op) bool { return op.Unknown }) {
			numWithUnknown++
		}
	}
	if numLinearizable < histories/10 || numLinearizable > histories*9/10 || numWithUnknown < histories/5 {
		t.Errorf("of %d histories, %d are linearizable and %d have unknown operations; want a more balanced mix",
			histories, numLinearizable, numWithUnknown)
	}
	t.Logf("%d of %d are linearizable, %d have unknown operations", numLinearizable, histories, numWithUnknown)
}

// TestRemoveOpsPreservesLinearizability checks that no subhistory that shrink may try
// turns a linearizable history into a violation.
func TestRemoveOpsPreservesLinearizability(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	tried := 0
	for range 5000 {
		ops := fillIndexes(byKey(smallHistory(r, 8))[0])
		if !bruteForce(ops) {
			continue
		}
		drop := make([]bool, len(ops))
		for i := range drop {
			drop[i] = r.IntN(3) == 0
		}
		marked := slices.Clone(drop)
		rest, ok := removeOps(ops, drop)
		if !ok {
			continue
		}
		if tried++; !bruteForce(rest) {
			t.Fatalf("after removing %v, this history is not linearizable:\n%s\nbut the full history is:\n%s",
				marked, draw(rest), draw(ops))
		}
	}
	if tried < 1000 {
		t.Errorf("tried %d histories, want at least 1000", tried)
	}
}
