// Package state implements the replicated state of a cluster, which is a pure function
// of the commands in its log.
//
// A [View] is the state as of one log entry. It is immutable; applying a command
// produces the next View:
//
//	v := state.NewMachine().View
//	v, result, notify, err := v.Apply(state.KVCommand(kv.Command{Op: kv.OpSet, Key: "a"}))
//	notify() // wake the readers waiting on "a"
//	entry, _ := v.KV.Get("a", nil)
//
// A server applies committed entries in batches with a [Machine]:
//
//	log    | 40: set a | 41: register web | 42: transaction |
//	            |               |                  |
//	            v               v                  v
//	View 39 --> keys         catalog         keys and catalog --> View 42
//
// The package does not depend on Raft, gossip or request handling. Its files are:
//
//   - view.go, machine.go: the state and how it changes
//   - command.go: the encoding shared by all commands
//   - compatibility.go: which servers understand a command
//   - txn.go, txncodec.go: transactions over the KV store and the catalog
//   - sessions.go: invalidating sessions when their nodes or checks fail
//   - acl.go: tokens and policies
//   - history.go, historycommand.go, historyquery.go, stamp.go: the record of changes
//   - healthhistory.go, keyhistory.go, revert.go: what it records, and undoing changes
//   - autopilot.go: the autopilot configuration
//   - snapshot.go: saving and loading the state
//   - backup.go: restoring a backup; restore.go has the first release's protocol
//
// Each new command, and each new operation, verb or form of a command, gets its own
// number and an entry in introducedAt (compatibility.go). An existing number never
// changes its meaning. Decoders reject unknown numbers with wire.ErrNewer, so that an
// old server stops rather than diverging from its peers.
//
// In the format diagrams of this package, "uv" means an unsigned varint.
//
// Invariants:
//
//   - The same commands in the same order produce the same state on every server.
//   - Commands are atomic. Restores and transactions are single commands. A failed
//     transaction changes nothing and wakes no waiters.
//   - A session exists only while its node is registered and none of its checks is
//     missing or critical.
//   - The indexes that clients see never decrease.
package state
