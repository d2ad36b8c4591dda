package raft

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// quorum says which servers must agree on a decision: a majority of voters and,
// during joint consensus, also a majority of outgoing (raft 6).
//
// All of Raft's decisions ask the same question: each voter has a value, so what
// is the largest value that a quorum has reached?
//
//	value of a voter               what the largest value reached means
//	last index known durable       entries up to it may be committed (raft 5.3)
//	last heartbeat round answered  this server led when it began (thesis 6.4)
//	send time of that heartbeat    a lease may run from then (thesis 6.4.1)
//	time it was last heard from    a majority was heard since then (thesis 6.2)
//
// While a cluster is being founded, all voters must agree; see
// membership.propose.
type quorum struct {
	voters, outgoing []NodeID
	unanimous        bool // a decision needs every voter
}

// quorumValue returns the largest v for which a quorum has values of at least v.
// Without voters there is no quorum, and it returns none.
func quorumValue[T cmp.Ordered](q quorum, fallback T, value func(NodeID) T) T {
	if len(q.voters) == 0 {
		return fallback
	}
	if q.unanimous {
		return minValue(q.voters, value)
	}
	v := majorityValue(q.voters, value)
	if len(q.outgoing) > 0 {
		v = min(v, majorityValue(q.outgoing, value))
	}
	return v
}

// minValue returns the smallest of the values, which all voters have reached.
func minValue[T cmp.Ordered](ids []NodeID, value func(NodeID) T) T {
	v := value(ids[0])
	for _, id := range ids[1:] {
		v = min(v, value(id))
	}
	return v
}

// majorityValue returns the largest value that a majority has reached. Of n
// values, sorted, that is the (n/2+1)th from the top: 4 of the values 2 4 7.
func majorityValue[T cmp.Ordered](ids []NodeID, value func(NodeID) T) T {
	var buf [7]T // enough for most clusters, so that nothing is allocated
	vs := buf[:0]
	for _, id := range ids {
		vs = append(vs, value(id))
	}
	slices.Sort(vs)
	return vs[(len(vs)-1)/2]
}

// voteResult is the result of an election so far, and of a single vote.
type voteResult int8

const (
	voteLost    voteResult = iota - 1 // a vote was refused; a majority is out of reach
	votePending                       // a vote is not answered yet; the election is open
	voteWon                           // a vote was granted; a majority has granted theirs
)

// tally counts votes. A voter that has not answered is absent from the map. The
// order lost < pending < won makes the result of an election the largest outcome
// that a quorum has reached.
func (q quorum) tally(votes map[NodeID]bool) voteResult {
	return quorumValue(q, voteLost, func(id NodeID) voteResult {
		granted, responded := votes[id]
		switch {
		case granted:
			return voteWon
		case responded:
			return voteLost
		}
		return votePending
	})
}

// contains reports whether id has a vote.
func (q quorum) contains(id NodeID) bool {
	return slices.Contains(q.voters, id) || slices.Contains(q.outgoing, id)
}

// isSoleVoter reports whether id alone is a quorum.
func (q quorum) isSoleVoter(id NodeID) bool {
	return len(q.voters) == 1 && q.voters[0] == id && (len(q.outgoing) == 0 || len(q.outgoing) == 1 && q.outgoing[0] == id)
}

// describe draws a bar chart of the voters' values, and the value that a quorum
// has reached:
//
//	       idx
//	xx>    2   n1
//	xxxxx> 5   n2
//	>      0   n3
//	reached 2
func (q quorum) describe(value func(NodeID) Index) string {
	ids := slices.Concat(q.voters, q.outgoing)
	slices.Sort(ids)
	ids = slices.Compact(ids)
	values := make([]Index, len(ids))
	for i, id := range ids {
		values[i] = value(id)
	}
	distinct := slices.Clone(values)
	slices.Sort(distinct)
	distinct = slices.Compact(distinct)

	var b strings.Builder
	fmt.Fprintf(&b, "%s idx\n", strings.Repeat(" ", len(ids)+1))
	for i, id := range ids {
		bar, _ := slices.BinarySearch(distinct, values[i])
		fmt.Fprintf(&b, "%-*s %-3d %s\n", len(ids)+1, strings.Repeat("x", bar)+">", values[i], id)
	}
	fmt.Fprintf(&b, "reached %d", quorumValue(q, 0, value))
	return b.String()
}
