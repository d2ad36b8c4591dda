package raft

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// quorum defines which servers must agree on a decision: a majority of voters and,
// during joint consensus, also a majority of outgoing (raft 6).
//
// Every Raft decision is the same computation: given one value per voter, find the
// largest value that a quorum has reached.
//
//	value per voter             meaning of the result
//	last durable index          entries up to it may be committed (raft 5.3)
//	last heartbeat round acked  this server was leader when the round began (thesis 6.4)
//	send time of that round     a lease may start at that time (thesis 6.4.1)
//	time of last contact        a majority has responded since then (thesis 6.2)
//
// While a cluster is bootstrapping, all voters must agree; see
// membership.setProvisional.
type quorum struct {
	voters, outgoing []NodeID
	unanimous        bool // a decision needs every voter
}

// quorumValue returns the largest v such that a quorum has values of at least v. If
// there are no voters, it returns fallback.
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

// minValue returns the smallest value, which is the largest that all voters have
// reached.
func minValue[T cmp.Ordered](ids []NodeID, value func(NodeID) T) T {
	v := value(ids[0])
	for _, id := range ids[1:] {
		v = min(v, value(id))
	}
	return v
}

// majorityValue returns the largest value that a majority has reached. Among n values,
// that is the (n/2+1)th largest; for example, 4 among 2, 4 and 7.
func majorityValue[T cmp.Ordered](ids []NodeID, value func(NodeID) T) T {
	var buf [7]T // avoids an allocation for most clusters
	vs := buf[:0]
	for _, id := range ids {
		vs = append(vs, value(id))
	}
	slices.Sort(vs)
	return vs[(len(vs)-1)/2]
}

// voteResult is the state of a single vote or of an entire election.
type voteResult int8

const (
	voteLost    voteResult = iota - 1 // vote rejected, or a majority is out of reach
	votePending                       // no response yet, or the election is undecided
	voteWon                           // vote granted, or granted by a majority
)

// tally returns the result of an election. Voters that have not responded are absent
// from votes. Because lost < pending < won, the result is the largest voteResult that a
// quorum has reached.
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

// contains reports whether id is a voter.
func (q quorum) contains(id NodeID) bool {
	return slices.Contains(q.voters, id) || slices.Contains(q.outgoing, id)
}

// isSoleVoter reports whether id forms a quorum by itself.
func (q quorum) isSoleVoter(id NodeID) bool {
	noOtherOutgoing := len(q.outgoing) == 0 || len(q.outgoing) == 1 && q.outgoing[0] == id
	return len(q.voters) == 1 && q.voters[0] == id && noOtherOutgoing
}

// describe returns a bar chart of the voters' values, followed by the value that a
// quorum has reached. The length of a bar is the rank of its value:
//
//	     idx
//	x>   2   n1
//	xx>  5   n2
//	>    0   n3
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
