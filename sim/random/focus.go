package random

import (
	"fmt"
	"slices"
	"strings"
)

// Focus is what the random faults of a search aim at.
type Focus uint8

// The focuses.
const (
	All         Focus = iota // one of the others, or any fault with any work
	Raft                     // a few servers, and what is hard for their log
	SWIM                     // many members, and what is hard for gossip
	KV                       // busy clients on few keys
	Catalog                  // members and services that come and go
	Locks                    // clients that hold locks
	Datacenters              // several of them, and the links between them
	Access                   // tokens that are revoked while agents are cut off
	Long                     // 5 to 30 minutes with few faults, and many edits of services
	Stores                   // commands of every kind, snapshots and restores
	Routine                  // an operator's chores in a healthy cluster
)

var Focuses = []string{"all", "raft", "swim", "kv", "catalog", "locks", "datacenters", "access", "long", "stores", "routine"}

// mix is what twenty-five seeds in a row aim at if the search has no focus. So even a
// short search tries everything. The costly focuses come last, and seldom.
var mix = [...]Focus{
	Long, All, All, Raft, Stores, SWIM, Catalog, Routine, KV, Locks, Raft, All, Catalog,
	Routine, SWIM, Stores, Raft, Locks, Routine, Catalog, All, SWIM, Raft, Routine, Access,
}

// forSeed returns the focus of one seed.
func (f Focus) forSeed(seed uint64) Focus {
	switch {
	case f != All:
		return f
	case seed%50 == 49:
		return Datacenters
	}
	return mix[seed%uint64(len(mix))]
}

// FocusNames lists the focuses for a reader.
var FocusNames = strings.Join(Focuses, ", ")

// String returns the name, as search -only takes it.
func (f Focus) String() string { return Focuses[f] }

// ParseFocus finds a focus by its name.
func ParseFocus(name string) (Focus, error) {
	i := slices.Index(Focuses, name)
	if i < 0 {
		return All, fmt.Errorf("sim: -only %s: it is one of %s", name, FocusNames)
	}
	return Focus(i), nil
}

// scenarioName returns the name that sim run knows the random scenarios by.
func (f Focus) scenarioName() string {
	if f == All {
		return "random"
	}
	return "random-" + f.String()
}

// Named returns the focus of the random scenarios of that name.
func Named(name string) (Focus, bool) {
	for i := range Focuses {
		if f := Focus(i); f.scenarioName() == name {
			return f, true
		}
	}
	return All, false
}
