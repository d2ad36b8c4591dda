// Package security decides a cluster's security mode: whether it checks tokens, denies by
// default, and requires a gossip key or certificates. Every agent enforces its own settings
// and, in addition, the mode, so that one forgotten setting does not expose the cluster.
//
// Only the log and the cluster's voters decide the mode. Each server calls [State.Step] when
// either changes, and the leader appends the result to the log:
//
//	voters' settings (gossip) ---+
//	                             +--> Step --> mode --> enforced, gossiped, stored in a file
//	the record in the log -------+              |
//	        ^                                   |
//	        +------------ the leader -----------+
//
// Each requirement of the mode follows the same two rules:
//
//   - It is added once at least half of the voters have it, so that no quorum is without it.
//   - It is dropped once a quorum is without it and no live voter still has it. A failed
//     voter therefore cannot keep it. [Settings.ACLUnset] and [Record.Chosen] are the exceptions.
//
// The file and the gossiped mode are hints. They cover the time until a server has caught up
// with the log, clusters whose oldest server cannot read the record, and agents that have no
// log. A hint binds only the agent that holds it.
package security
