// Package radix implements an immutable ordered map with string keys. A transaction
// builds the next version, which shares all unmodified nodes with the previous one. A
// reader can hold a version indefinitely without locks, and can wait for a change to
// exactly the data it read.
//
//	tree := radix.New[int]()
//	txn := tree.Txn()
//	txn.Insert("web", 80)
//	next := txn.Commit() // tree is unchanged
//	root.Store(&next)    // the caller publishes the new version,
//	txn.Notify()         // then wakes the readers that wait on the old one
//
// # Structure
//
// A radix tree is a trie in which each chain of non-branching nodes is collapsed into
// one edge (Morrison, PATRICIA, 1968). A node's path is the concatenation of the
// prefixes from the root to that node. If a key equals the path, the node has a leaf
// that holds the entry. For the keys "romane", "romanus", "romulus" and "rom":
//
//	"" ── "rom" (leaf) ─┬─ "an" ─┬─ "e"  (leaf)
//	                    │        └─ "us" (leaf)
//	                    └─ "ulus" (leaf)
//
// Inserting "romanes" copies the path to it ("", "rom", "an", "e") and shares
// the rest. The tests verify these invariants after every step (check_test.go):
//
//   - every node but the root has a prefix that is not empty;
//   - the prefixes of a node's children differ in their first byte, and the
//     children are sorted by that byte;
//   - every node but the root has a leaf or at least two children;
//   - a leaf's key is the path of its node.
//
// # Transactions
//
// Each node records the transaction that created it. Only that transaction may modify
// the node in place; any other must copy it first. A transaction therefore copies a
// node at most once, no matter how many changes it makes below that node. All
// descendants of a node from an earlier transaction are also from earlier transactions,
// so DeletePrefix can remove them in one step. Transactions on a tree must be
// sequential: if two start from the same version, only one may be committed and
// notified. To create a large tree from sorted keys, use a [Builder] instead.
//
// # Finding changes
//
// A write copies the entire path from the root, so a node is at least as new as its
// descendants. One logical timestamp per transaction (Txn.SetTimestamp) is therefore
// enough for Since to find the entries written after a given timestamp, skipping every
// node that is not newer:
//
//	"" 9 ── "rom" 9 ─┬─ "an" 4 ─┬─ "e" 4
//	                 │          └─ "us" 3
//	                 └─ "ulus" 9             Since(4) examines four nodes
//
// # Waiting for changes
//
// Get, All and Since take an optional [Waiter], which fires when a later version
// changes the data that was read: the key's entry, or any entry under the prefix. A
// change is a write (even of an equal value), a deletion, or the creation of an absent
// key. A tree without waiters pays only one pointer per node and leaf.
//
//	data read           waiter registers on                   list
//	an existing key     the key's leaf                        leaf.watch
//	a matching prefix   the root of the matching subtree      watch.under
//	an absent key, or   the deepest node whose path is a      watch.gap
//	unmatched prefix    prefix of it
//
// Notify visits the nodes and leaves that the transaction replaced, and every node
// under a removed prefix. There may be many, so NotifySome does the same work in
// batches. A replaced leaf means a changed key. A key that was created and deleted
// within one transaction also counts as changed. The reason is that two Raft servers
// may group the same log entries into different transactions, and both must wake the
// same waiters.
//
// A node may be replaced without any change to the data that its waiters read, for
// example when an edge above it is split or merged, or when a neighbor of an absent key
// is created or deleted. Its waiters then move to the replacement node. A write to an
// unrelated key therefore never wakes a waiter, with one exception: a waiter that
// registers on an old version after Notify finds the node marked as replaced and fires
// immediately. This is also why no wakeup is lost between reading a version and waiting
// on it.
//
// When an entire tree is replaced, for example by a snapshot from another server, there
// is no transaction to notify its waiters. WakeAll fires them instead.
//
// A write costs one step for each of these waiters:
//   - waiters on the changed data;
//   - waiters on a prefix whose edge the write splits or merges;
//   - waiters on an absent key at a node, if the write creates or deletes a key
//     directly below that node.
//
// Other waiters cost nothing, regardless of their number. In a tree of a million keys,
// each entry uses 144 to 153 bytes in addition to its key and value; single-write
// transactions use the most (BenchmarkMemory).
package radix
