// Package kv implements the key/value store: a deterministic state machine that applies
// commands from the replicated log to a versioned sorted map. It is a public package
// that other programs may import.
//
//	s := kv.New()
//	txn := s.Txn()
//	ok, err := txn.Apply(7, kv.Command{Op: kv.OpSet, Key: "app/port", Value: []byte("80")})
//	next := txn.Commit() // make next visible to readers, then:
//	txn.Notify()
//	entry, index := next.Get("app/port", nil) // entry.ModifyIndex and index are 7
//
// A State is immutable, so readers need no locks and are unaffected by later commands.
// Applying a command uses no clock and no random numbers, so all servers that apply the
// same commands at the same indexes reach the same State. Use Hash to compare states.
//
// # Indexes
//
// Every read returns an index. A blocking query waits until the index of its result
// exceeds the index that the client last saw. The index of an existing key is its
// ModifyIndex. Deleting a key leaves a tombstone that records the index of the
// deletion. The index of an absent key or of a prefix is the highest index among its
// entries and tombstones. The index therefore advances whenever the result changes,
// including by deletion, and is unaffected by other writes. To reap (discard) old
// tombstones, the leader proposes OpReap. The store then remembers only the floor: the
// highest index of any reaped tombstone. No absent key or prefix has an index below the
// floor.
//
//	index  command          Get("a/x")  List("a/")  List("b/")
//	  3    set a/x               3           3           0
//	  4    set a/y               3           4           0
//	  5    delete a/x            5           5           0
//	  6    set b/z               5           5           6
//	  7    reap up to 5          5           5           6
//	  8    delete b/z            5           5           8
//
// A blocking query waits on a radix.Waiter, which a read registers and Txn.Notify
// wakes. A server publishes a State by making it visible to readers, and may batch any
// number of commands into it. If an absent key is created and deleted between two
// published States, its index still advances and its waiters still wake, as if every
// intermediate State had been published. A reap raises the indexes of absent keys and
// of prefixes to the floor, but wakes no waiters, because no result has changed and
// every client would wake at the same time.
//
// A client that has a copy of a prefix as of some index can request the Changes since
// that index. Unchanged keys are not visited, because the trees record when each branch
// was last written. PrefixIndex uses the same timestamps, and Scan seeks past folders, so
// a page of keys or a list of folders costs no more in a large store than in a small one.
//
// Deleting a large number of keys is cheap: the store retains the deleted subtree
// instead of creating a tombstone for each key (see prefix_tombstone.go). Reads cannot
// tell the difference.
//
// The store maintains these invariants:
//
//   - the index of a result never decreases;
//   - a key or session never has both a live record and a tombstone;
//   - every tombstone is newer than the floor.
//
// As in Consul, setting a key to its current value and flags succeeds but changes
// nothing: its ModifyIndex stays the same and no waiter wakes.
//
// # Sessions and locks
//
// Only sessions can hold locks. OpSessionCreate creates a session, which belongs to a
// node and is immutable. A key's entry records which session holds its lock:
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
// Locks are advisory: a write does not require the lock and does not affect it.
// Deleting a key deletes its lock. When a session ends, its keys are released or
// deleted according to its Behavior. No session can lock those keys during the
// LockDelay, because the previous holder may not yet know that it has lost them.
//
// OpSessionDestroy ends a session. A session also ends when its node is removed, or
// when one of its checks becomes critical or is removed; in those cases the code that
// applies catalog commands calls Txn.Invalidate as part of the same log entry. The log
// has no clock, so TTLs and lock-delays are Timers that the leader tracks. When a timer
// expires, the leader proposes a command.
//
// Two invariants hold for locks: the session that holds a lock exists, and a key in a
// lock-delay has no holder.
//
// # Formats
//
// A command is encoded in the log as follows. Integers are varints; strings and byte
// slices are length-prefixed:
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
// A snapshot is a sequence of frames (see internal/lib/wire). The header contains the
// floor for each kind of tombstone and the number of records of each kind. The records
// follow, grouped by kind and sorted by key.
//
//	header     "kv" | version | floor | entries | tombstones | sessions | delays |
//	           floor | ended sessions | floor | nodes
//	entry      key | value | flags | LockIndex | Session | CreateIndex | ModifyIndex
//	tombstone  key | index
//	session    as above
//	delay      key | ns | index
//	ended      ID | index
//	node       name | index at which a session on it last ended
package kv
