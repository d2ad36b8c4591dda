package raft

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// The tests in this file compare the production code with slow but obviously correct
// implementations.

const oracleCases = 50_000

// randomQuorum returns a quorum of up to seven servers, often a joint one.
func randomQuorum(rnd *rand.Rand) quorum {
	var q quorum
	for i := range 7 {
		id := NodeID(fmt.Sprintf("n%d", i+1))
		switch rnd.IntN(4) {
		case 0:
			q.voters = append(q.voters, id)
		case 1:
			q.outgoing = append(q.outgoing, id)
		case 2:
			q.voters, q.outgoing = append(q.voters, id), append(q.outgoing, id)
		}
	}
	if rnd.IntN(2) == 0 {
		q.outgoing = nil
	}
	return q
}

// hasMajority reports whether pred is true for a majority of the voters and a majority
// of the outgoing voters.
func (q quorum) hasMajority(pred func(NodeID) bool) bool {
	isMajority := func(ids []NodeID) bool {
		n := 0
		for _, id := range ids {
			if pred(id) {
				n++
			}
		}
		return 2*n > len(ids)
	}
	return isMajority(q.voters) && (len(q.outgoing) == 0 || isMajority(q.outgoing))
}

func TestQuorumValueMatchesBruteForce(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 1))
	for range oracleCases {
		q := randomQuorum(rnd)
		match := map[NodeID]Index{}
		for _, id := range slices.Concat(q.voters, q.outgoing) {
			match[id] = Index(rnd.IntN(10))
		}
		want := Index(0)
		for v := Index(1); v < 10; v++ {
			if len(q.voters) > 0 && q.hasMajority(func(id NodeID) bool { return match[id] >= v }) {
				want = v
			}
		}
		if got := quorumValue(q, 0, func(id NodeID) Index { return match[id] }); got != want {
			t.Fatalf("%v with %v: quorumValue() = %d, want %d", q, match, got, want)
		}
	}
}

func TestTallyMatchesBruteForce(t *testing.T) {
	rnd := rand.New(rand.NewPCG(2, 2))
	for range oracleCases {
		q := randomQuorum(rnd)
		votes := map[NodeID]bool{}
		for _, id := range slices.Concat(q.voters, q.outgoing) {
			if rnd.IntN(3) > 0 {
				votes[id] = rnd.IntN(2) == 0
			}
		}
		want := votePending
		switch {
		case len(q.voters) == 0:
			want = voteLost
		case q.hasMajority(func(id NodeID) bool { return votes[id] }):
			want = voteWon
		case !q.hasMajority(func(id NodeID) bool { granted, responded := votes[id]; return granted || !responded }):
			want = voteLost
		}
		if got := q.tally(votes); got != want {
			t.Fatalf("%v with %v: tally() = %d, want %d", q, votes, got, want)
		}
	}
}

// randomLogs returns two logs that satisfy log matching: if they have an entry with the
// same index and term, they are identical up to it.
func randomLogs(rnd *rand.Rand) (a, b log) {
	common := rnd.IntN(8)
	grow := func(l *log, from Term, step Term) {
		term := from
		for range rnd.IntN(12) {
			if rnd.IntN(3) == 0 || l.lastTerm() == from-step {
				term += step * Term(1+rnd.IntN(2))
			}
			l.append(Entry{Index: l.last() + 1, Term: max(term, l.lastTerm())})
		}
	}
	for i := range common {
		e := Entry{Index: Index(i + 1), Term: Term(i/3 + 1)}
		a.append(e)
		b.append(e)
	}
	// After the common part, a has even terms and b has odd ones, so they share no entry.
	base := Term(common/3+2) &^ 1
	grow(&a, base+2, 2)
	grow(&b, base+1, 2)
	return a, b
}

func TestConflictHintsNeedOneRejectionPerTerm(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 3))
	for range oracleCases {
		leader, follower := randomLogs(rnd)
		lastMatch := Index(0)
		for i := Index(1); i <= min(leader.last(), follower.last()); i++ {
			if leader.entries[i-1].Term == follower.entries[i-1].Term {
				lastMatch = i
			}
		}
		terms := map[Term]bool{}
		for _, e := range follower.slice(lastMatch+1, follower.last()) {
			terms[e.Term] = true
		}
		next, rejections := leader.last()+1, 0
		for {
			term, _ := leader.term(next - 1)
			if follower.matches(next-1, term) {
				break
			}
			rejections++
			newNext := leader.nextIndexAfter(follower.buildRejection(next - 1))
			if newNext >= next {
				t.Fatalf("leader %v, follower %v: next index went from %d to %d, want a decrease",
					leader.entries, follower.entries, next, newNext)
			}
			next = newNext
		}
		if next-1 > lastMatch {
			t.Fatalf("leader %v, follower %v: logs match up to %d, but the search stopped at %d",
				leader.entries, follower.entries, lastMatch, next-1)
		}
		if rejections > len(terms)+1 {
			t.Fatalf("leader %v, follower %v: %d rejections for %d terms", leader.entries, follower.entries, rejections, len(terms))
		}
	}
}

// TestLogMatchesReferenceModel applies random appends, truncations and compactions to
// both a log and a map, and compares them after each operation.
func TestLogMatchesReferenceModel(t *testing.T) {
	rnd := rand.New(rand.NewPCG(4, 4))
	for range 60 {
		var l log
		terms := map[Index]Term{0: 0}
		last, base, sharedAndCopies := Index(0), Index(0), [][]Entry{}
		for range 100 {
			switch rnd.IntN(10) {
			case 0:
				if from := l.commit + 1 + Index(rnd.IntN(5)); from <= last {
					l.truncate(from)
					for ; last >= from; last-- {
						delete(terms, last)
					}
				}
			case 1:
				l.commit = min(last, l.commit+Index(rnd.IntN(3)))
				if to := base + Index(rnd.IntN(4)); to <= l.commit && to > base {
					l.compact(to)
					for ; base < to; base++ {
						delete(terms, base)
					}
				}
			default:
				last++
				terms[last] = max(1, l.lastTerm()+Term(rnd.IntN(2)))
				l.append(Entry{Index: last, Term: terms[last], Data: fmt.Append(nil, rnd.Uint32())})
				// Keep a slice of the log along with a copy, to check later that no
				// operation has modified the slice.
				sharedAndCopies = append(sharedAndCopies, l.slice(base+1, last), slices.Clone(l.slice(base+1, last)))
			}
			compareLog(t, &l, terms, base, last)
		}
		for i := 0; i < len(sharedAndCopies); i += 2 {
			if fmt.Sprint(sharedAndCopies[i]) != fmt.Sprint(sharedAndCopies[i+1]) {
				t.Fatalf("shared entries changed from %v to %v", sharedAndCopies[i+1], sharedAndCopies[i])
			}
		}
	}
}

func compareLog(t *testing.T, l *log, terms map[Index]Term, base, last Index) {
	t.Helper()
	if l.base != base || l.last() != last || l.lastTerm() != terms[last] {
		t.Fatalf("log %d..%d/%d, want %d..%d/%d", l.base, l.last(), l.lastTerm(), base, last, terms[last])
	}
	for i := Index(0); i <= last+2; i++ {
		got, ok := l.term(i)
		if want, known := terms[i]; ok != known || got != want {
			t.Fatalf("term(%d) = %d, %v, want %d, %v", i, got, ok, want, known)
		}
	}
	for term := Term(1); term <= terms[last]+1; term++ {
		for before := base + 1; before <= last+2; before++ {
			want := Index(0)
			for i := base; i < before; i++ {
				if have, ok := terms[i]; ok && have == term {
					want = i
				}
			}
			if got, ok := l.lastOfTerm(term, before); ok && got != want || !ok && want > base {
				t.Fatalf("lastOfTerm(%d, %d) = %d, %v, want %d in %v", term, before, got, ok, want, terms)
			}
		}
	}
}
