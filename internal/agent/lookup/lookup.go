package lookup

import (
	"context"
	"math"
	"math/rand/v2"
	"net/netip"
	"time"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/access"
)

// A Finder serves lookups. Its error wraps dns.ErrUnknownDatacenter if the datacenter does
// not exist, and satisfies acl.IsForbidden if the token is rejected. Any other error means
// that the answer is unknown. Callers must not modify an answer.
type Finder interface {
	Lookup(context.Context, Request) (Answer, error)
}

// A Kind says what a lookup searches for.
type Kind int

// The kinds of lookups.
const (
	Service     Kind = iota // the instances of service Name, healthy or not
	Node                    // node Name
	Address                 // the nodes and services that have Address
	Query                   // the result of prepared query Name
	Datacenters             // the names of all known datacenters
)

// A Subject identifies a complete answer. It has no record type or tag, because package
// dns selects the records.
type Subject struct {
	Kind             Kind
	Datacenter, Name string // in lower case
	Address          netip.Addr
	Token            access.Credential

	permissions string // see CacheOptions.Permissions
}

// A Request describes one lookup.
type Request struct {
	Subject

	// MaxStale is the age of the server's state that is acceptable. If it is 0, the leader
	// confirms the read.
	MaxStale time.Duration
	// Watch requests an Index with the answer. If After is not 0, the lookup also waits for
	// a change after that index. Only services and nodes can be watched.
	Watch bool
	After uint64

	// If Limit is not 0, a sample of that many instances that match Filter is enough.
	Limit  int
	Filter catalog.Filter
	Client catalog.QuerySource // for a prepared query
	Rand   *rand.Rand          // draws samples and orders a prepared query's instances

	cacheable bool // set by the Cache
}

// anyAge is the MaxStale that accepts a state of any age.
const anyAge = math.MaxInt64

// An Answer is the result of a lookup. Of the fields that hold results, only the one for
// the request's kind is set. It is empty if nothing was found.
type Answer struct {
	Instances   []catalog.Instance
	Partial     bool // whether Instances is only a sample
	Node        *catalog.Node
	Owners      dns.AddressOwners
	Query       *dns.QueryAnswer
	Datacenters []string

	Index uint64        // see Request.Watch
	Age   time.Duration // of the oldest state that was read; the first two releases report none

	subsets   map[subset][]catalog.Instance // of a large cached answer
	sortedFor netip.Addr                    // if valid, the client whose address may determine the order
}

func (a Answer) isEmpty() bool {
	return a.Node == nil && len(a.allInstances())+len(a.Owners.Nodes)+len(a.Owners.Services)+len(a.Datacenters) == 0
}

func (a Answer) allInstances() []catalog.Instance {
	if a.Query != nil {
		return a.Query.Execution.Instances
	}
	return a.Instances
}

// withInstances returns a copy of a that has the given instances.
func (a Answer) withInstances(instances []catalog.Instance) Answer {
	if a.Query == nil {
		a.Instances = instances
		return a
	}
	a.Query = new(*a.Query)
	a.Query.Execution.Instances = instances
	return a
}
