// Package linear checks whether a key/value history is linearizable: whether the
// clients' results could have come from a store that executes one operation at a time,
// each at some point between its call and its return (Herlihy and Wing,
// "Linearizability: A Correctness Condition for Concurrent Objects", TOPLAS 1990). The
// package is exported only for the project's own commands; import package sim instead.
//
//	v := linear.Check([]linear.Op{
//		{Client: "c1", Kind: linear.Put, Key: "k", Value: "1", Call: 0, Return: 30},
//		{Client: "c2", Kind: linear.Get, Key: "k", Value: "1", Index: 7, Call: 10, Return: 20},
//		{Client: "c3", Kind: linear.Get, Key: "k", Call: 25, Return: 40},
//	})
//	fmt.Println(v)
//
// The first read saw the write, so the write took effect by time 20. The second read
// started later and found nothing. No order explains both, and the output shows why:
//
//	these operations on k are not linearizable:
//	c1  |---------------|      put k=1: ok at index 7
//	c2      |---|              get k: "1" at index 7
//	c3              |-------|  get k: not found
//
// # The model
//
// A key is a register (state.go): it is either absent or holds a value and the index at
// which that value was written. A compare-and-set specifies the expected index, with 0
// meaning absent. Indexes increase in the order in which writes take effect. Clients
// must never write the same value to a key twice, so that a read identifies the write
// it saw, and must use only indexes that some write or read in the history returned.
//
// Keys are checked independently, because a history is linearizable if and only if its
// subhistory for each object is (Herlihy and Wing, theorem 1).
//
// An operation with an unknown outcome may take effect at any time after its call, or
// never. If some read returned its value, it took effect before that read returned, and
// it becomes an ordinary operation (resolve.go). An unknown operation whose effect was
// never observed stays open forever; the code calls it a spare. Trying every spare at
// every point would take exponential time. Instead, the search counts the available
// spares and uses one only when nothing else explains a result: an unknown delete for a
// read that found nothing, or an unknown write for a failed condition.
//
// # The search
//
// Wing and Gong ("Testing and Verifying Concurrent Objects", JPDC 1993) try every order
// that is consistent with real time: pick an operation that no remaining operation must
// precede, recurse on the others, and backtrack on failure. Lowe ("Testing for
// linearizability", 2017) caches the configurations already visited, each a set of
// linearized operations with the resulting state, and never explores one twice.
//
// This package uses Lowe's just-in-time linearization (search.go). It explores all
// branches together and advances from one return to the next: when an operation
// returns, each configuration is extended by every order of in-flight operations that
// ends with that operation. A returned operation is linearized in every configuration,
// so only in-flight operations need to be tracked, and memory depends on the number of
// overlapping operations, not on the length of the history. If no configuration
// remains, the history up to that point is not linearizable. The result is never
// inconclusive.
//
// # The counterexample
//
// The history before a violation may contain thousands of operations. shrink.go removes
// those that the violation does not need, always removing a write together with the
// reads that saw it, and draw.go renders the remaining operations, one per line.
package linear
