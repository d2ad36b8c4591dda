package kv

import "testing"

// A reap discards exactly the tombstones up to its index. Results that no longer have
// one get the index of the newest tombstone that was discarded.
func TestReapRaisesIndexesToNewestDiscardedTombstone(t *testing.T) {
	const deletedAt = 10
	session := &Session{ID: "s", Node: "n", Behavior: BehaviorDelete}
	for upTo, floor := range map[uint64]uint64{deletedAt - 1: 0, deletedAt: deletedAt, deletedAt + 1: deletedAt} {
		txn := New().Txn()
		txn.Apply(1, Command{Op: OpSessionCreate, Create: session})
		txn.Apply(2, Command{Op: OpAcquire, Key: "k", Session: "s"})
		txn.Apply(deletedAt, Command{Op: OpSessionDestroy, Session: "s"})
		txn.Apply(20, Command{Op: OpReap, CAS: upTo})
		s := txn.Commit()
		if _, index := s.Sessions(nil); index != deletedAt {
			t.Errorf("reap up to %d: the list of sessions has index %d, want %d", upTo, index, deletedAt)
		}
		for name, want := range map[string][4]uint64{
			"deleted": {deletedAt, deletedAt, deletedAt, deletedAt}, "never used": {floor, floor, floor, floor},
		} {
			key, id, node := "k", "s", "n"
			if name != "deleted" {
				key, id, node = name, name, name
			}
			var got [4]uint64
			_, got[0] = s.Get(key, nil)
			_, got[1] = s.List(key, nil)
			_, got[2] = s.Session(id, nil)
			_, got[3] = s.NodeSessions(node, nil)
			if got != want {
				t.Errorf("reap up to %d, %s: key, prefix, session, node = %v, want %v", upTo, name, got, want)
			}
		}
	}
}
