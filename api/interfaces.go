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

// Store provides access to a server's replicated state. Its methods are safe for
// concurrent use.
type Store interface {
	// View returns an immutable view of the latest state that this server has applied.
	// It never blocks.
	View() *state.View
	// Barrier waits until View is fresh enough for mode. It may return
	// state.ErrNoLeader, state.ErrBusy or the context's error.
	Barrier(ctx context.Context, mode state.ReadMode) error
	// Write appends an encoded command (see state.KVCommand, for example) to the log
	// and returns the result of applying it. If ctx is canceled first, the command may
	// or may not take effect.
	Write(ctx context.Context, cmd []byte) (state.Result, error)
	// Renew resets a session's TTL on the leader. It returns the session, or nil if the
	// session does not exist.
	Renew(ctx context.Context, session string) (*kv.Session, error)
	// Level returns the highest command level that all servers support. The level is
	// the version of the command set in the Raft log; it increases when a release adds
	// commands. Handlers must not use commands from a higher level.
	Level() state.Level
	// Contact reports whether a leader is known and how long ago this server's state
	// was current. lastContact is 0 on the leader.
	Contact() (knownLeader bool, lastContact time.Duration)
	// Leader returns the leader's address, such as "10.0.0.1:8300", or "" if no leader
	// is known.
	Leader() string
	// Peers returns the addresses of the Raft configuration's members.
	Peers() []string
	Operator
}

// Operator manages the servers themselves. Transfer and RemovePeer run on the leader,
// regardless of which server receives the call, and return once they have taken effect.
// If the leader rejects the operation, they return an [Invalidf] error.
type Operator interface {
	// RaftServers returns the members of this server's latest Raft configuration,
	// sorted by ID, and the configuration's log index.
	RaftServers() (servers []RaftServer, index uint64)
	// ServerHealth returns the leader's health report for all servers.
	ServerHealth(ctx context.Context) (server.Health, error)
	// Transfer transfers leadership to the voter with the given ID. If id is empty, it
	// picks the voter that can take over soonest.
	Transfer(ctx context.Context, id string) error
	// RemovePeer removes a server from the Raft configuration. The server is identified
	// by id or, if id is empty, by addr.
	RemovePeer(ctx context.Context, id, addr string) error
}

// Agent is the API's interface to the local agent, including its gossip membership and
// its registered services and checks. Its methods are safe for concurrent use. They
// report errors that a client can correct with [Invalidf] or [NotFoundf]; any other
// error is treated as an agent failure.
type Agent interface {
	Pool
	Registry
	Events
	// Self describes the agent: its configuration, its gossip member and its
	// counters.
	Self() Self
	// Reload reads the configuration files again.
	Reload(ctx context.Context) error
	// Metrics returns the agent's metrics in any order. The API adds its own metrics
	// and the timestamp, and fills in empty labels.
	Metrics() Metrics
	// Host describes the machine that the agent runs on.
	Host() Host
	// Monitor calls write for each new log line at or above level. It returns when ctx
	// is canceled, the agent stops or write fails. If write is too slow, lines are
	// dropped and a later line reports how many. The first call is write(nil), which
	// signals that the subscription is active, so the response headers can be sent.
	Monitor(ctx context.Context, level slog.Level, asJSON bool, write func(line []byte) error)
}

// Pool provides access to the agent's gossip pools. The wan argument selects the WAN
// pool instead of the LAN pool.
type Pool interface {
	// Members returns all known members, sorted by name.
	Members(wan bool) []Member
	// Join contacts the agent at an address ("10.0.0.1" or "10.0.0.1:8301")
	// and waits until the pools are merged.
	Join(ctx context.Context, addr string, wan bool) error
	// Leave announces that the agent is leaving the pool and then stops the agent. It
	// returns after the announcement but before the agent stops.
	Leave(ctx context.Context) error
	// ForceLeave marks a failed member as left. If prune is set, it also removes the
	// member from the member list. A server in another datacenter is named
	// NODE.DATACENTER. ForceLeave returns a [NotFoundf] error if the member is unknown
	// and [ErrAlive] if it is alive.
	ForceLeave(ctx context.Context, name string, prune bool) error
	// Keyring sends a keyring request to all live members and returns their responses,
	// grouped by pool. It returns an [Invalidf] error if encryption is disabled.
	// localOnly excludes the WAN pool. The LAN pools of other datacenters are never
	// included.
	Keyring(ctx context.Context, req keyring.Request, localOnly bool) ([]Keyring, error)
}

// WANPool is implemented by a Pool that can remove its datacenter from the WAN pool.
type WANPool interface {
	// LeaveWAN removes all of this datacenter's servers from the WAN pool until one of
	// them joins it again. It returns once this server has left.
	LeaveWAN(ctx context.Context) error
}

// Registry holds this agent's services and checks. It is authoritative: the catalog is
// updated to match it.
type Registry interface {
	// Services and Checks return the registered services and checks, sorted by ID. The
	// values are shared and must not be modified.
	Services() []*catalog.Service
	Checks() []*catalog.Check
	// WatchServices is like Services, but also returns a channel that is closed when
	// the services change.
	WatchServices() ([]*catalog.Service, <-chan struct{})
	// RegisterService adds or replaces a service and its checks. With
	// replaceChecks, it removes the checks of the service that are not in the
	// definition.
	RegisterService(ctx context.Context, def ServiceDefinition, replaceChecks bool) error
	// DeregisterService removes a service and its checks. It returns a [NotFoundf] error
	// if the ID is unknown.
	DeregisterService(ctx context.Context, id string) error
	// RegisterCheck adds or replaces a check.
	RegisterCheck(ctx context.Context, def CheckDefinition) error
	// DeregisterCheck removes a check. It returns a [NotFoundf] error if the ID is
	// unknown.
	DeregisterCheck(ctx context.Context, id string) error
	// UpdateTTL sets a TTL check's status (catalog.Passing, Warning or Critical) and
	// output, and resets its TTL. It returns a [NotFoundf] error if the ID is unknown
	// and an [Invalidf] error if the check is not a TTL check.
	UpdateTTL(ctx context.Context, id, status, output string) error
	// Maintenance enables or disables maintenance mode for a service, or for the whole
	// node if service is empty. It returns a [NotFoundf] error if the service is
	// unknown.
	Maintenance(ctx context.Context, service string, on bool, reason string) error
}
