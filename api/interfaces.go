package api

import (
	"context"
	"log/slog"
	"time"

	"praetor/catalog"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/swim/keyring"
)

// Store gives access to the replicated state on a server. All methods may be
// called from many goroutines at once.
type Store interface {
	// View returns the newest state that this server has applied. It never
	// blocks, and the state never changes.
	View() *state.View
	// Barrier waits until View is new enough for the mode. It may return
	// state.ErrNoLeader, state.ErrBusy or the context's error.
	Barrier(ctx context.Context, mode state.ReadMode) error
	// Write appends an encoded command (state.KVCommand and others) to the log
	// and returns the result of applying it. If the context ends first, the
	// command may or may not take effect.
	Write(ctx context.Context, cmd []byte) (state.Result, error)
	// Renew restarts the TTL of a session at the leader. It returns the
	// session, or nil if no session has this ID.
	Renew(ctx context.Context, session string) (*kv.Session, error)
	// Level returns the newest level of commands that all servers understand. A
	// handler must not use a newer command.
	Level() state.Level
	// Contact reports whether a leader is known, and how long ago this server's
	// state was current: 0 on the leader itself.
	Contact() (knownLeader bool, lastContact time.Duration)
	// Leader returns the leader's address, such as "10.0.0.1:8300", or "".
	Leader() string
	// Peers returns the addresses of the Raft configuration's members.
	Peers() []string
	Operator
}

// Operator are the operations on the servers themselves. The leader carries out
// Transfer and RemovePeer, whichever server is asked. They return when they
// have taken effect. If the leader refuses, the error is one of Invalidf.
type Operator interface {
	// RaftServers returns the members of the Raft configuration that this
	// server knows, sorted by ID, and the configuration's index in the log.
	RaftServers() (servers []RaftServer, index uint64)
	// ServerHealth returns the leader's report on all servers.
	ServerHealth(ctx context.Context) (server.Health, error)
	// Transfer makes the voter with this ID the leader. With "" it chooses the
	// voter that can take over soonest.
	Transfer(ctx context.Context, id string) error
	// RemovePeer removes the server with this ID from the Raft configuration.
	// If the ID is "", it removes the server with this address.
	RemovePeer(ctx context.Context, id, addr string) error
}

// Agent is the agent that answers: its membership in the gossip pool, and the
// services and checks that are registered with it. All methods may be called
// from many goroutines at once. Errors that a client can correct are made by
// Invalidf or Missingf. Every other error is a failure of the agent.
type Agent interface {
	Pool
	Registry
	Events
	// Self describes the agent: its configuration, its gossip member and its
	// counters.
	Self() Self
	// Reload reads the configuration files again.
	Reload(ctx context.Context) error
	// Metrics returns what the agent has measured, in any order. The API adds
	// its own measurements, the time, and empty labels.
	Metrics() Metrics
	// Host describes the machine that the agent runs on.
	Host() Host
	// Monitor calls write for each new line of the agent's log that has at
	// least this level. It returns when ctx ends, the agent stops or write
	// fails. If write is too slow, lines are left out, and one line says how
	// many. The first call is write(nil): from then on no line is missed, so
	// the client can be told that the stream has started.
	Monitor(ctx context.Context, level slog.Level, asJSON bool, write func(line []byte) error)
}

// Pool is the agent's view of the gossip pool and the operations on it. wan
// chooses the pool between datacenters instead of the local one.
type Pool interface {
	// Members returns all members that the agent knows, sorted by name.
	Members(wan bool) []Member
	// Join contacts the agent at an address ("10.0.0.1" or "10.0.0.1:8301")
	// and waits until the pools are merged.
	Join(ctx context.Context, addr string, wan bool) error
	// Leave announces that the agent leaves the pool, and then stops the agent.
	// It returns after the announcement, before the agent stops.
	Leave(ctx context.Context) error
	// ForceLeave marks a failed member as left. With prune, the pool also
	// forgets the member. A server of another datacenter is NODE.DATACENTER.
	// The error for an unknown member is one of Missingf, for a member that is
	// alive one of Invalidf.
	ForceLeave(ctx context.Context, name string, prune bool) error
	// Keyring sends a request about the keyrings to all live members, and
	// returns their answers for each pool. Without encryption the error is one
	// of Invalidf. localOnly leaves the WAN pool out. The LAN pools of other
	// datacenters are never included.
	Keyring(ctx context.Context, req keyring.Request, localOnly bool) ([]Keyring, error)
}

// WANPool is a Pool that can take its datacenter out of the pool between
// datacenters.
type WANPool interface {
	// LeaveWAN takes all servers of this datacenter out of that pool, until one of
	// them joins it again. It returns when this server has left.
	LeaveWAN(ctx context.Context) error
}

// Registry holds the services and checks of this agent. The agent is the
// authority for them: the catalog is made to match.
type Registry interface {
	// Services and Checks return what is registered, sorted by ID. The values
	// are shared and must not be modified.
	Services() []*catalog.Service
	Checks() []*catalog.Check
	// WatchServices returns the same as Services, and a channel that is closed
	// when the services change.
	WatchServices() ([]*catalog.Service, <-chan struct{})
	// RegisterService adds or replaces a service and its checks. With
	// replaceChecks, it removes the checks of the service that are not in the
	// definition.
	RegisterService(ctx context.Context, def ServiceDefinition, replaceChecks bool) error
	// DeregisterService removes a service and its checks. For an unknown ID the
	// error is one of Missingf.
	DeregisterService(ctx context.Context, id string) error
	// RegisterCheck adds or replaces a check.
	RegisterCheck(ctx context.Context, def CheckDefinition) error
	// DeregisterCheck removes a check. For an unknown ID the error is one of
	// Missingf.
	DeregisterCheck(ctx context.Context, id string) error
	// UpdateTTL sets the status (catalog.Passing, Warning or Critical) and the
	// output of a TTL check, and restarts its TTL. For an unknown ID the error
	// is one of Missingf, for a check of another type one of Invalidf.
	UpdateTTL(ctx context.Context, id, status, output string) error
	// Maintenance switches the maintenance mode of a service on or off. Service
	// "" means the whole node. For an unknown service the error is one of
	// Missingf.
	Maintenance(ctx context.Context, service string, on bool, reason string) error
}
