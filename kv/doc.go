// Package kv is the key/value store: a deterministic state machine that turns
// the commands of the replicated log into versions of a sorted map.
//
//	s := kv.New()
//	txn := s.Txn()
//	ok, err := txn.Apply(7, kv.Command{Op: kv.OpSet, Key: "app/port", Value: []byte("80")})
//	next := txn.Commit() // publish it, then:
//	txn.Notify()
//	entry, index := next.Get("app/port", nil) // entry.ModifyIndex and index are 7
//
// A State is immutable: readers need no locks, and applying a command never
// disturbs them. Applying uses no clock and no random numbers, so every server
// that applies the same commands at the same indexes has the same State. Hash
// compares them.
//
// # Indexes
//
// Every read returns an index. A blocking query sleeps until the index of its
// answer is higher than the one that the client knows. The index of an existing
// key is its ModifyIndex. A deletion leaves a tombstone with the index of the
// deletion. The index of an absent key or of a prefix is the highest of its
// entries and tombstones. So the index moves with every change of the answer,
// deletions too, and with no other change. OpReap forgets old tombstones; the
// leader proposes it. The floor then takes their place: the highest index of
// all forgotten tombstones.
//
//	index  command          Get("a/x")  List("a/")  List("b/")
//	  3    set a/x               3           3           0
//	  4    set a/y               3           4           0
//	  5    delete a/x            5           5           0
//	  6    set b/z               5           5           6
//	  7    reap up to 5          5           5           6
//	  8    delete b/z            5           5           8
//
// Servers publish a State after different numbers of commands. If an absent key
// is created and deleted between two published States, its index still moves
// and its waiters wake, as if each State had been published. A reap raises the
// indexes of absent keys and of prefixes to the floor, but wakes nobody: the
// answers have not changed, and otherwise all clients would wake at once.
//
// A client that knows a prefix as of some index can ask for the Changes since.
// They are found without visiting what has not changed, because the trees note
// when each branch was last written.
//
// A deletion of very many keys takes no time: the store keeps the deleted
// subtree instead of a tombstone for each key (prefix_tombstone.go). No answer shows the
// difference.
//
// The invariants:
//
//   - the index of an answer never moves backwards;
//   - a key has an entry or a tombstone, but not both, and so has a session;
//   - every tombstone is newer than the floor.
//
// Setting a key to the value and flags that it already has succeeds and changes
// nothing, as in Consul: its ModifyIndex stays and nobody wakes up.
//
// # Sessions and locks
//
// Only sessions can hold locks. OpSessionCreate creates a session. It belongs
// to a node, and never changes until it ends. The entry of a key names the
// session that holds its lock:
//
//	index  command               lock of a    LockIndex
//	  3    session s1, s2         nobody         0
//	  4    acquire a for s1       s1             1
//	  5    acquire a for s2       s1             1       false
//	  6    release a by s1        nobody         1
//	  7    acquire a for s2       s2             2
//	  8    destroy s2             nobody         2       the lock-delay begins
//	  9    acquire a for s1       nobody         2       false
//	 10    the lock-delay ends    nobody         2
//	 11    acquire a for s1       s1             3
//
// Locks are advisory: a write needs no lock and does not change it. Deleting a
// key deletes its lock. When a session ends, its keys are released or deleted,
// as its Behavior says. Nobody can lock them during its LockDelay, because the
// old holder may not know yet that it has lost them.
//
// OpSessionDestroy ends a session. So does the end of its node, or a check of
// the session that becomes critical or is removed: the code that applies the
// catalog's commands then calls Txn.Invalidate, in the same log entry. The log
// has no clock. TTLs and lock-delays are Timers, which the leader measures;
// when one is over, the leader proposes a command.
//
// The invariants: the session that holds a lock exists; a key in a lock-delay
// has no holder.
//
// # Formats
//
// This is a command in the log. Integers are varints; strings and bytes follow
// their length:
//
//	+---------+----+-----+-------+-------+-----+-----------------------------+
//	| version | op | key | value | flags | CAS | session's ID, or a session  |
//	+---------+----+-----+-------+-------+-----+-----------------------------+
//	  1 byte   1                                 if the op has one
//
//	session  ID | name | node | behavior | lock-delay ns | TTL ns |
//	         count, check ID ... | count, check ID, namespace ... |
//	         CreateIndex | ModifyIndex
//
// A snapshot is a sequence of frames (see internal/lib/wire). The header has the
// floor of each kind of tombstone, and the number of records of each kind. The
// records follow, each kind in key order.
//
//	header     "kv" | version | floor | entries | tombstones | sessions | delays |
//	           floor | ended sessions | floor | nodes
//	entry      key | value | flags | LockIndex | Session | CreateIndex | ModifyIndex
//	tombstone  key | index
//	session    as above
//	delay      key | ns | index
//	ended      ID | index
//	node       name | index of the newest end of a session on it
package kv
