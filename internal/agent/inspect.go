package agent

import (
	"praetor/internal/state"
	"praetor/raft"
)

// Replica returns the state from which a server answers reads, and the leader that the
// server follows, or "" if it knows none. The state is nil on a client agent and on a
// server that has not caught up. Tests use Replica to compare servers.
func (a *Agent) Replica() (*state.View, raft.NodeID) {
	if a.server == nil || !a.server.driver.caughtUp() {
		return nil, ""
	}
	return a.server.driver.View(), a.server.driver.core.Status().Leader
}
