package random

import (
	"fmt"
	"slices"
	"strings"
)

// Focus selects the subsystem that random faults target.
type Focus uint8

// Values of Focus.
const (
	All         Focus = iota // any other focus, or any fault with any workload
	Raft                     // a few servers, with faults that stress the log
	SWIM                     // many members, with faults that stress gossip
	KV                       // busy clients on few keys
	Catalog                  // members and services that come and go
	Locks                    // clients that hold locks
	Datacenters              // several datacenters and the links between them
	Access                   // tokens that are revoked while agents are partitioned
	Long                     // 5 to 30 minutes with few faults and many service edits
	Stores                   // commands of every kind, snapshots and restores
	Routine                  // routine maintenance of a healthy cluster
)

// Focuses lists the name of each Focus, in order.
var Focuses = []string{
	"all", "raft", "swim", "kv", "catalog", "locks", "datacenters", "access", "long", "stores", "routine",
}

// focusCycle is the cycle of 25 focuses that consecutive seeds use when the search has
// no focus, so that even a short search covers everything. The expensive focuses are
// rare, and come last when counting from seed 1.
var focusCycle = [...]Focus{
	Long, All, All, Raft, Stores, SWIM, Catalog, Routine, KV, Locks, Raft, All, Catalog,
	Routine, SWIM, Stores, Raft, Locks, Routine, Catalog, All, SWIM, Raft, Routine, Access,
}

// forSeed returns the focus to use for a seed.
func (f Focus) forSeed(seed uint64) Focus {
	switch {
	case f != All:
		return f
	case seed%50 == 49:
		return Datacenters
	}
	return focusCycle[seed%uint64(len(focusCycle))]
}

// FocusNames is a comma-separated list of the focuses, for messages.
var FocusNames = strings.Join(Focuses, ", ")

// String returns the name that search -only accepts.
func (f Focus) String() string { return Focuses[f] }

// ParseFocus returns the focus with the given name.
func ParseFocus(name string) (Focus, error) {
	i := slices.Index(Focuses, name)
	if i < 0 {
		return All, fmt.Errorf("sim: -only %s: must be one of %s", name, FocusNames)
	}
	return Focus(i), nil
}

// scenarioName returns the name by which sim run refers to the random scenarios with
// this focus.
func (f Focus) scenarioName() string {
	if f == All {
		return "random"
	}
	return "random-" + f.String()
}

// Named returns the focus of the random scenario with the given name.
func Named(name string) (Focus, bool) {
	for i := range Focuses {
		if f := Focus(i); f.scenarioName() == name {
			return f, true
		}
	}
	return All, false
}
