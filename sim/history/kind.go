package history

import (
	"praetor/internal/state"
	"praetor/kv"
)

// Kind is the type of a client operation.
type Kind uint8

// The kinds of operations.
const (
	Put        Kind = iota
	CAS             // put if the key has the expected index
	Delete          // delete one key
	DeleteCAS       // delete if the key has the expected index or is absent
	DeleteTree      // delete all keys with a prefix
	Get             // read one key
	List            // read all keys with a prefix
	Txn             // put two keys (a pair; see Op.Keys) if they have the expected index
	TxnGet          // read both keys of a pair
)

// String returns the kind's name as used in scenario steps.
func (k Kind) String() string {
	return [...]string{"put", "cas", "delete", "delete-cas", "delete-tree", "get", "list", "txn", "txn-get"}[k]
}

// Writes reports whether operations of this kind are appended to the log.
func (k Kind) Writes() bool { return k < Get || k == Txn }

// Conditional reports whether operations of this kind depend on the key's index.
func (k Kind) Conditional() bool { return k == CAS || k == DeleteCAS || k == Txn }

// Puts reports whether operations of this kind store a value.
func (k Kind) Puts() bool { return k == Put || k == CAS || k == Txn }

// One reports whether operations of this kind access a single key, as opposed to a
// prefix. The two keys of a transaction count as one; see Op.Keys.
func (k Kind) One() bool { return k != List && k != DeleteTree }

// Outcome is what a client knows about the result of an operation.
type Outcome uint8

// Values of Outcome.
const (
	Pending Outcome = iota
	Acked           // it succeeded
	Unmet           // its condition did not hold, so it changed nothing
	Refused         // it was rejected and will never take effect
	Unknown         // it may have taken effect, or may still do so
)

// String returns the outcome in one word.
func (o Outcome) String() string {
	return [...]string{"pending", "ok", "unmet", "refused", "unknown"}[o]
}

// Keys returns the store keys that an operation accesses. A transaction on KEY accesses
// the pair KEY/x and KEY/y, which are always written and read together. As long as they
// are equal, the invariants treat the pair as one key.
func (o *Op) Keys() []string {
	if o.Kind == Txn || o.Kind == TxnGet {
		return []string{o.Key + "/x", o.Key + "/y"}
	}
	return []string{o.Key}
}

// encodeCommand encodes the operation as a log command. A key's flags are opaque to the
// server, so the simulated clients store the operation's ID there to recognize their
// writes.
func (o *Op) encodeCommand() []byte {
	c := kv.Command{Op: kv.OpSet, Key: o.Key, Value: []byte(o.Value), Flags: uint64(o.ID), CAS: o.Want}
	switch o.Kind {
	case CAS:
		c.Op = kv.OpCAS
	case Delete:
		c.Op = kv.OpDelete
	case DeleteCAS:
		c.Op = kv.OpDeleteCAS
	case DeleteTree:
		c.Op = kv.OpDeleteTree
	case Txn:
		return o.encodeTransaction()
	}
	return state.KVCommand(c)
}

// encodeTransaction encodes a transaction that writes both keys of a pair and then reads them
// back. It sets x unconditionally, and then sets y only if y has the expected index, so
// a failing transaction has a partial write to roll back.
func (o *Op) encodeTransaction() []byte {
	keys := o.Keys()
	entry := func(i int) *kv.Entry {
		return &kv.Entry{Key: keys[i], Value: []byte(o.Value), Flags: uint64(o.ID)}
	}
	return state.TxnCommand([]state.Operation{
		{Verb: state.VerbSet, Entry: entry(0)},
		{Verb: state.VerbCAS, Entry: entry(1), Index: o.Want},
		{Verb: state.VerbGetOrEmpty, Entry: &kv.Entry{Key: keys[0]}},
		{Verb: state.VerbGetOrEmpty, Entry: &kv.Entry{Key: keys[1]}},
	})
}
