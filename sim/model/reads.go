package model

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
	"praetor/kv"
)

// A Read is a request that can be run against both the real state and the
// model.
type Read struct {
	Name  string
	Store Store
	Waits Waits
	Ask   func(*state.View, *radix.Waiter) (answer any, index uint64) // reads the real state
	Want  func(*State) any                                            // reads the model
}

// Store identifies the store that serves a read.
type Store uint8

// Values of Store.
const (
	Keys Store = iota
	Catalog
)

// changed reports whether the store differs between two views.
func (s Store) changed(a, b *state.View) bool {
	return s == Keys && a.KV != b.KV || s == Catalog && a.Catalog != b.Catalog
}

// Waits describes how a read behaves as a blocking query.
type Waits uint8

// Values of Waits.
const (
	Never   Waits = iota // does not support blocking
	Roughly              // may also wake when the result is unchanged
	Exactly              // wakes if and only if the result changes
)

// Reads lists reads of every kind, covering all the data that the commands from
// Draw write.
var Reads = slices.Concat(keyReads(), nodeReads(), serviceReads(), queryReads(), dnsReads())

// readList collects the reads of one store.
type readList struct {
	store Store
	all   []Read
}

// addReads adds one read for each name.
func addReads[A any](list *readList, label string, waits Waits, names []string,
	read func(*state.View, string, *radix.Waiter) (A, uint64), want func(*State, string) A) {
	for _, name := range names {
		list.all = append(list.all, Read{
			Name: strings.TrimSpace(label + " " + name), Store: list.store, Waits: waits,
			Ask:  func(v *state.View, w *radix.Waiter) (any, uint64) { return read(v, name, w) },
			Want: func(s *State) any { return want(s, name) },
		})
	}
}

// noArgs is the list of names for a read that takes no argument.
var noArgs = []string{""}

type (
	view   = *state.View
	waiter = *radix.Waiter
)

func keyReads() []Read {
	reads := &readList{store: Keys}
	addReads(reads, "the key", Exactly, keyNames,
		func(v view, key string, w waiter) (*kv.Entry, uint64) { return v.KV.Get(key, w) },
		func(s *State, key string) *kv.Entry { return s.keys[key] })
	addReads(reads, "the keys under", Exactly, append(noArgs, prefixes...),
		func(v view, prefix string, w waiter) ([]*kv.Entry, uint64) { return v.KV.List(prefix, w) },
		(*State).withPrefix)
	addReads(reads, "the directory", Roughly, prefixes,
		func(v view, prefix string, w waiter) ([]string, uint64) { return v.KV.Keys(prefix, "/", w) },
		func(s *State, prefix string) (names []string) {
			for _, e := range s.withPrefix(prefix) {
				names = append(names, prefix+strings.SplitAfter(e.Key[len(prefix):], "/")[0])
			}
			return slices.Compact(names)
		})
	addReads(reads, "the session", Exactly, sessionIDs,
		func(v view, id string, w waiter) (*kv.Session, uint64) { return v.KV.Session(id, w) },
		func(s *State, id string) *kv.Session { return s.sessions[id] })
	addReads(reads, "the sessions", Exactly, noArgs,
		func(v view, _ string, w waiter) ([]*kv.Session, uint64) { return v.KV.Sessions(w) },
		func(s *State, _ string) []*kv.Session { return selectRows(s.sessions, nil) })
	addReads(reads, "the sessions of", Exactly, nodeNames,
		func(v view, node string, w waiter) ([]*kv.Session, uint64) { return v.KV.NodeSessions(node, w) },
		func(s *State, node string) []*kv.Session {
			return selectRows(s.sessions, func(_ string, sess *kv.Session) bool {
				return foldCase(sess.Node) == foldCase(node)
			})
		})
	addReads(reads, "the locks of", Never, sessionIDs,
		func(v view, id string, _ waiter) ([]string, uint64) { return v.KV.Held(id), 0 },
		func(s *State, id string) []string {
			return mapSlice(s.heldBy(id), func(e *kv.Entry) string { return e.Key })
		})
	addReads(reads, "the TTLs and lock-delays", Never, noArgs,
		func(v view, _ string, _ waiter) ([]kv.Timer, uint64) { return v.KV.Timers(), 0 },
		func(s *State, _ string) []kv.Timer { return s.timers() })
	return reads.all
}

func nodeReads() []Read {
	reads := &readList{store: Catalog}
	addReads(reads, "the nodes", Exactly, noArgs,
		func(v view, _ string, w waiter) ([]*catalog.Node, uint64) { return v.Catalog.Nodes(w) },
		func(s *State, _ string) []*catalog.Node { return selectRows(s.nodes, nil) })
	addReads(reads, "the node", Exactly, nodeNames,
		func(v view, name string, w waiter) (*catalog.Node, uint64) { return v.Catalog.Node(name, w) },
		func(s *State, name string) *catalog.Node { return s.nodes[foldCase(name)] })
	addReads(reads, "the node with the ID", Exactly, nodeIDs,
		func(v view, id string, w waiter) (*catalog.Node, uint64) { return v.Catalog.NodeByID(id, w) },
		(*State).nodeWithID)
	addReads(reads, "the node whose ID starts with", Roughly, []string{"ID-"},
		func(v view, prefix string, w waiter) (*catalog.Node, uint64) {
			return v.Catalog.NodeByIDPrefix(prefix, w)
		},
		func(s *State, prefix string) *catalog.Node {
			hasPrefix := func(_ string, n *catalog.Node) bool {
				return strings.HasPrefix(foldCase(n.ID), foldCase(prefix))
			}
			if found := selectRows(s.nodes, hasPrefix); len(found) == 1 {
				return found[0]
			}
			return nil
		})
	addReads(reads, "the nodes at", Exactly, addresses,
		func(v view, ip string, w waiter) ([]*catalog.Node, uint64) {
			return v.Catalog.NodesByAddress(netip.MustParseAddr(ip), w)
		},
		(*State).nodesAt)
	addReads(reads, "the checks on", Exactly, nodeNames,
		func(v view, node string, w waiter) ([]*catalog.Check, uint64) { return v.Catalog.NodeChecks(node, w) },
		(*State).checksOn)
	addReads(reads, "the checks that are", Exactly, append([]string{catalog.AnyState}, statuses...),
		func(v view, status string, w waiter) ([]*catalog.Check, uint64) {
			return v.Catalog.ChecksInState(status, w)
		},
		func(s *State, status string) []*catalog.Check {
			return selectRows(s.checks, func(_ rowKey, c *catalog.Check) bool {
				return status == catalog.AnyState || c.Status == status
			})
		})
	addReads(reads, "the coordinates", Exactly, noArgs,
		func(v view, _ string, w waiter) ([]*catalog.Coordinate, uint64) { return v.Catalog.Coordinates(w) },
		func(s *State, _ string) []*catalog.Coordinate { return selectRows(s.coordinates, nil) })
	addReads(reads, "the coordinate of", Exactly, nodeNames[:2],
		func(v view, node string, w waiter) (*catalog.Coordinate, uint64) {
			return v.Catalog.Coordinate(node, w)
		},
		func(s *State, node string) *catalog.Coordinate { return s.coordinates[foldCase(node)] })
	return reads.all
}

func serviceReads() []Read {
	reads := &readList{store: Catalog}
	addReads(reads, "the services on", Exactly, nodeNames,
		func(v view, node string, w waiter) ([]any, uint64) {
			n, services, index := v.Catalog.NodeServices(node, w)
			return []any{n, services}, index
		},
		func(s *State, node string) []any { return []any{s.nodes[foldCase(node)], s.servicesOn(node)} })
	addReads(reads, "the services with their tags", Exactly, noArgs,
		func(v view, _ string, w waiter) ([][]string, uint64) {
			tags, index := v.Catalog.Services(w)
			return mapSlice(sortedKeys(tags), func(name string) []string {
				return append([]string{name}, tags[name]...)
			}), index
		},
		func(s *State, _ string) [][]string {
			tags := map[string][]string{}
			for _, v := range selectRows(s.services, nil) {
				tags[v.Service] = append(tags[v.Service], v.Tags...)
			}
			return mapSlice(sortedKeys(tags), func(name string) []string {
				return append([]string{name}, sortedSet(tags[name])...)
			})
		})
	addReads(reads, "the instances of", Exactly, serviceNames,
		func(v view, name string, w waiter) ([]catalog.Instance, uint64) { return v.Catalog.Instances(name, w) },
		(*State).instances)
	addReads(reads, "all instances", Exactly, noArgs,
		func(v view, _ string, w waiter) ([]catalog.Instance, uint64) { return v.Catalog.AllInstances(w) },
		func(s *State, _ string) []catalog.Instance {
			names := mapSlice(selectRows(s.services, nil), func(v *catalog.Service) string {
				return foldCase(v.Service)
			})
			return slices.Concat(mapSlice(sortedSet(names), s.instances)...)
		})
	addReads(reads, "the checks of the service", Exactly, serviceNames,
		func(v view, name string, w waiter) ([]*catalog.Check, uint64) {
			return v.Catalog.ServiceChecks(name, w)
		},
		func(s *State, name string) []*catalog.Check {
			return slices.Concat(mapSlice(s.instances(name), func(i catalog.Instance) []*catalog.Check {
				return filter(i.Checks, func(c *catalog.Check) bool { return c.ServiceID != "" })
			})...)
		})
	addReads(reads, "the services at", Never, addresses,
		func(v view, ip string, _ waiter) ([]string, uint64) {
			return v.Catalog.ServicesByAddress(netip.MustParseAddr(ip)), 0
		},
		(*State).servicesAt)
	return reads.all
}

func queryReads() []Read {
	reads := &readList{store: Catalog}
	addReads(reads, "the prepared queries", Exactly, noArgs,
		func(v view, _ string, w waiter) ([]*catalog.Query, uint64) { return v.Catalog.Queries(w) },
		func(s *State, _ string) []*catalog.Query { return selectRows(s.queries, nil) })
	addReads(reads, "the prepared query", Exactly, queryIDs,
		func(v view, id string, w waiter) (*catalog.Query, uint64) { return v.Catalog.Query(id, w) },
		func(s *State, id string) *catalog.Query { return s.queries[foldCase(id)] })
	addReads(reads, "the query resolved from", Roughly, lookupNames,
		func(v view, name string, w waiter) (*catalog.Query, uint64) {
			found, index, _ := v.Catalog.Resolve(name, w)
			return found, index
		},
		(*State).resolve)
	addReads(reads, "the result of the query", Never, lookupNames,
		func(v view, name string, _ waiter) ([]string, uint64) {
			found, _, err := v.Catalog.Resolve(name, nil)
			if err != nil {
				return nil, 0
			}
			return From(v).describeRanking(found, v.Catalog.Execute(found, catalog.QuerySource{},
				catalog.RemoteDatacenters{}, newFixedRand()).Instances, false), 0
		},
		func(s *State, name string) []string {
			found := s.resolve(name)
			if found == nil {
				return nil
			}
			return s.describeRanking(found, s.selectInstances(found.Service), true)
		})
	return reads.all
}

// describeRanking returns the sorted instance names, followed by the instances'
// distances from the query's Near node. The distances are in list order unless
// sortDistances is set.
func (s *State) describeRanking(q *catalog.Query, list []catalog.Instance, sortDistances bool) []string {
	names := sortedSet(mapSlice(list, func(i catalog.Instance) string { return i.Node.Node + "/" + i.Service.ID }))
	from := s.coordinates[foldCase(q.Service.Near)]
	if from == nil {
		return names
	}
	distances := mapSlice(list, func(i catalog.Instance) int64 {
		switch to := s.coordinates[foldCase(i.Node.Node)]; to {
		case from:
			return 0
		case nil:
			// Nodes without a coordinate sort last.
			return 1 << 62
		default:
			return int64(from.Coord.DistanceTo(to.Coord))
		}
	})
	if sortDistances {
		slices.Sort(distances)
	}
	return append(names, fmt.Sprint(distances))
}

func (s *State) nodesAt(ip string) []*catalog.Node {
	return selectRows(s.nodes, func(_ string, n *catalog.Node) bool { return n.Address == ip })
}

func (s *State) servicesAt(ip string) []string {
	at := selectRows(s.services, func(_ rowKey, v *catalog.Service) bool { return v.Address == ip })
	return sortedSet(mapSlice(at, func(v *catalog.Service) string { return v.Service }))
}

// newFixedRand returns a random number generator with a fixed seed, for shuffling
// results whose order does not matter.
func newFixedRand() *rand.Rand { return rand.New(rand.NewPCG(1, 1)) }

func mapSlice[A, B any](list []A, f func(A) B) (mapped []B) {
	for _, a := range list {
		mapped = append(mapped, f(a))
	}
	return mapped
}

// sortedSet returns the distinct values in sorted order.
func sortedSet[T cmp.Ordered](list []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(list)))
}
