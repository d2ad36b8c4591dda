package workload

import (
	"fmt"
	"math/rand/v2"
	"time"

	"praetor/internal/acl"
	"praetor/internal/localcatalog"
	"praetor/internal/server"
	"praetor/sim/check"
	"praetor/sim/history"
)

// World is the simulation in which workloads run. Package world implements it.
// Hosts and agents are the read-only views that the invariant checkers use, so a
// workload can change the cluster only through the methods of Cluster.
type World interface {
	Simulator
	Cluster
}

// Simulator provides virtual time, the list of hosts and the trace.
type Simulator interface {
	Now() time.Duration
	// After calls do when d of virtual time has passed.
	After(d time.Duration, do func())

	// Hosts returns all hosts. The caller must not modify the slice.
	Hosts() []check.Host
	// SelectHosts returns the hosts that a scenario argument names, such as "n1,n2".
	SelectHosts(selector string) ([]check.Host, error)
	// Group returns the number of the cluster that scenario steps currently address.
	Group() int
	// Datacenters returns the number of datacenters, or 0 if the scenario declares none.
	Datacenters() int
	// DatacenterNamed returns the number of a datacenter, or 0 if it does not exist.
	DatacenterNamed(name string) int
	// ServiceNames returns the sorted names of all services that were ever installed.
	ServiceNames() []string

	// Logf adds a line to the trace.
	Logf(source, format string, args ...any)
	// LogEvent adds an event to the trace's hash, and prints it in a verbose trace.
	LogEvent(source string, e Event)
}

// Cluster sends requests to agents, which must be running. A done callback is
// called at most once, possibly before the method returns.
type Cluster interface {
	// StartOp sends a key-value request to any agent and records it in the history.
	StartOp(client string, via check.Host, a history.Ask, done func(*history.Op))
	// Lock sends a session or lock request to a server and fills in its result.
	Lock(via check.Host, o *LockOp, done func(*LockOp))
	// Submit sends an encoded log command to a server.
	Submit(at check.Agent, command []byte, done func(server.Response))
	// Restore restores a snapshot through a server.
	Restore(client string, via check.Host, backup []byte)
	// LookUp sends a DNS query for a service. Only the checkers see the response.
	LookUp(via check.Host, service string)
	// ExecuteQuery runs a prepared query.
	ExecuteQuery(via check.Host, query string, rng *rand.Rand, done func(check.Answer))
	// Install starts a service instance on a host, and registers it as soon as the
	// host's agent is running.
	Install(on check.Host, def localcatalog.Service) (Service, error)
	// NewAuthenticator returns an Authenticator whose token caches are empty.
	NewAuthenticator(trust acl.CachePolicy) Authenticator
}

// Service is a service instance on a host. It keeps running while the agent is down.
type Service interface {
	Host() check.Host
	// Registered reports whether the instance is registered with its agent.
	Registered() bool
	// Register registers the instance, retrying while the agent is down.
	Register()
	// Retag replaces the instance's tags with tag and registers it again.
	Retag(tag string)
	Deregister()
	// SetStatus sets the instance's true health to a check status or to Silent.
	SetStatus(status string)
}

// Authenticator resolves ACL tokens the way an agent does.
type Authenticator interface {
	// ResolveToken resolves a secret at an agent. If stale is set, a server may skip
	// the read barrier. The current argument of done reports whether the identity was
	// read after a barrier. If the agent cannot resolve the secret, done is not called.
	ResolveToken(at check.Agent, secret string, stale bool, done func(id acl.Identity, current bool))
}

// An Event is an occurrence that only a verbose trace prints. AddToHash adds its
// distinguishing values to the trace's hash, which is cheaper than formatting and
// hashing its text.
type Event interface {
	fmt.Stringer
	AddToHash(Hash)
}

// Hash is the running hash of a trace.
type Hash interface {
	Mix(v uint64)
	MixString(s string)
}
