// Package radix is an ordered map with string keys that never changes: a
// transaction builds the next version, which shares all untouched parts with
// the one before. A reader holds a version as long as it likes, without locks,
// and can wait for a change of exactly what it read.
//
//	tree := radix.New[int]()
//	txn := tree.Txn()
//	txn.Insert("web", 80)
//	next := txn.Commit() // tree is as it was
//	root.Store(&next)    // the caller publishes the new version,
//	txn.Notify()         // then wakes the readers that wait on the old one
//
// # Shape
//
// A radix tree is a trie in which a chain of nodes without branches is one edge
// (Morrison, PATRICIA, 1968). The path of a node is the concatenation of the
// prefixes from the root down to the node. If a key equals the path, the node
// has a leaf with its entry. With the keys "romane", "romanus", "romulus" and
// "rom":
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
// Each node names the transaction that made it. Only that transaction may write
// to the node in place; every other one copies the node first. So a transaction
// copies a node at most once, however many changes it makes below. All nodes
// below a node of an older transaction are older too, so that DeletePrefix can
// remove them in one step. Transactions of one tree must follow each other: if
// two start from the same version, only one of them may be committed and
// notified.
//
// # What has changed
//
// A node is at least as new as every node below it, because a write copies the
// whole path. So it is enough that a transaction has a date (Txn.Date): Since
// finds all entries that were written after a date, and skips every node that is
// not newer:
//
//	"" 9 ── "rom" 9 ─┬─ "an" 4 ─┬─ "e" 4
//	                 │          └─ "us" 3
//	                 └─ "ulus" 9             Since(4) looks at four nodes
//
// # Waiting
//
// Get, All and Since take a [Waiter], which may be nil. It fires when a later
// version changes what was read: the entry of the key, or any entry under the
// prefix. A change is a write, even of an equal value, a deletion, or the
// creation of an absent key. A tree that nobody waits on pays only one pointer
// in each node and leaf.
//
//	what is read          waits on                          list
//	an existing key       its leaf                          leaf.watch
//	a prefix of some key  the top node whose path has it    watch.under
//	an absent key, or a   the deepest node whose path is    watch.gap
//	prefix of no key      a prefix of it
//
// Notify visits the nodes and leaves that the transaction replaced, and
// everything below a prefix that it removed. These may be many, so NotifySome
// does it in slices. A replaced leaf is a changed key. A key that was created
// and deleted within one transaction counts as changed too: servers batch the
// log differently, but must wake the same waiters.
//
// A node may be replaced although nothing changed that its waiters have read:
// an edge above was split or joined, or another key near an absent one was
// created or deleted. Then the waiters move to the node that took its place. So
// a write to another key never wakes a waiter, with one exception: a waiter
// that registers on an old version after Notify finds the node marked as
// replaced, and fires at once. That is also why no wake-up is lost between
// reading a version and waiting on it.
//
// When a whole tree is replaced, for example by a snapshot from another server,
// there is no transaction that could notify: Abandon fires all its waiters.
//
// A write costs one step for each waiter of what it changed, for each waiter of
// a prefix whose edge it splits or joins, and, if it creates or deletes a key
// directly below a node, for each waiter of an absent key that belongs there.
// All other waiters cost nothing, however many they are. In a tree of a million
// keys an entry takes 144 to 153 bytes beyond its key and value; transactions
// of a single write take the most (BenchmarkMemory).
package radix
