package catalog

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/snapshottest"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/radix"
	"praetor/swim/coordinate"
)

// The random commands in this file feed the tests of hashes, batches and encodings.
// Package sim/model compares the results of commands with a reference implementation.

// A trackedRead is a catalog read with its last index and a waiter for the next
// change.
type trackedRead struct {
	topic topic
	name  string
	index uint64
	w     *radix.Waiter
}

// run performs the read against the real catalog and renders the result.
func (q trackedRead) run(s *State, w *radix.Waiter) (result string, index uint64) {
	optional := func(n *Node, index uint64) (string, uint64) {
		if n == nil {
			return "", index
		}
		return format(*n), index
	}
	switch q.topic {
	case topicNodes:
		nodes, index := s.Nodes(w)
		return strings.Join(formatEach(deref(nodes)), "\n"), index
	case topicNode:
		return optional(s.Node(q.name, w))
	case topicNodeID:
		return optional(s.NodeByID(q.name, w))
	case topicAddress:
		nodes, index := s.NodesByAddress(parseAddr(q.name), w)
		return strings.Join(formatEach(deref(nodes)), "\n"), index
	case topicNodeServices:
		n, services, index := s.NodeServices(q.name, w)
		if n == nil {
			return "", index
		}
		return format(*n) + "\n" + format(deref(services)), index
	case topicServices:
		services, index := s.Services(w)
		return format(services), index
	case topicInstances:
		instances, index := s.Instances(q.name, w)
		var lines []string
		for _, i := range instances {
			lines = append(lines, format(*i.Node), format(*i.Service), format(deref(i.Checks)))
		}
		return strings.Join(lines, "\n"), index
	case topicNodeChecks:
		checks, index := s.NodeChecks(q.name, w)
		return format(deref(checks)), index
	case topicServiceChecks:
		checks, index := s.ServiceChecks(q.name, w)
		return strings.Join(formatEach(deref(checks)), "\n"), index
	case topicCoordinates:
		all, index := s.Coordinates(w)
		return strings.Join(formatEach(all), "\n"), index
	case topicCoordinate:
		c, index := s.Coordinate(q.name, w)
		if c == nil {
			return "", index
		}
		return format(c), index
	case topicQueries:
		all, index := s.Queries(w)
		return strings.Join(formatEach(deref(all)), "\n"), index
	case topicQuery:
		query, index := s.Query(q.name, w)
		if query == nil {
			return "", index
		}
		return format(*query), index
	case topicStatus:
		checks, index := s.ChecksInState(q.name, w)
		return strings.Join(formatEach(deref(checks)), "\n"), index
	}
	panic("unknown topic")
}

// format renders a value so that two values have the same string only if they are
// equal. It quotes strings to distinguish an empty tag from no tag. fmt prints maps in
// key order.
func format(v any) string { return fmt.Sprintf("%q", v) }

// deref dereferences the elements of a list, so that format prints values rather than
// pointers.
func deref[V any](all []*V) []V {
	var values []V
	for _, v := range all {
		values = append(values, *v)
	}
	return values
}

// formatEach renders a list, one element per line.
func formatEach[V any](all []V) []string {
	var lines []string
	for _, v := range all {
		lines = append(lines, format(v))
	}
	return lines
}

// parseAddr parses s, and returns the zero Addr if it is not an IP address.
func parseAddr(s string) netip.Addr {
	a, _ := netip.ParseAddr(s)
	return a
}

// Names used by the random commands. There are only a few, in varying case, so that
// they collide often.
var (
	nodeNames    = []string{"n1", "N1", "n2", "n3", "n4"}
	nodeIDs      = []string{"", "", "id-1", "id-2", "id-3"}
	addresses    = []string{"10.0.0.1", "10.0.0.2", "::ffff:10.0.0.1", "fe80::1", "host.example"}
	serviceIDs   = []string{"", "s1", "s2"}
	serviceNames = []string{"web", "Web", "db"}
	statusNames  = []string{Passing, Warning, Critical}
	tagNames     = []string{"a", "b", ""}
	checkIDs     = []string{SerfHealth, "c1", "c2", "c3"}
	queryIDs     = []string{"q1", "Q1", "q2", "q3", "q4"}
	queryNames   = []string{"", "", "g", "Geo", "geo-db", "geo-dB", "q3"}
	sessionIDs   = []string{"", "x", "y"}
)

func pick[V any](rng *rand.Rand, from []V) V { return from[rng.IntN(len(from))] }

func newTrackedReads() []*trackedRead {
	reads := []*trackedRead{{topic: topicNodes}, {topic: topicServices}, {topic: topicCoordinates}}
	add := func(kind topic, names ...string) {
		for _, name := range names {
			reads = append(reads, &trackedRead{topic: kind, name: name})
		}
	}
	add(topicNode, nodeNames...)
	add(topicNodeServices, "N1", "n2", "never")
	add(topicCoordinate, "N1", "n2", "n3", "never")
	add(topicNodeChecks, "n1", "N3", "never")
	add(topicNodeID, "id-1", "ID-2", "never")
	add(topicAddress, "10.0.0.1", "fe80::1", "10.9.9.9")
	add(topicInstances, "web", "DB", "never", "web\x00n1")
	add(topicServiceChecks, "Web", "db", "never")
	add(topicQueries, "")
	add(topicQuery, "q1", "Q2", "never")
	add(topicStatus, Passing, Warning, Critical, AnyState, "never")
	return reads
}

func randomCommand(rng *rand.Rand, index uint64) Command {
	switch n := rng.IntN(100); {
	case n < 64:
		return Command{Op: OpRegister, Registration: randomRegistration(rng)}
	case n < 70:
		c := Command{Op: OpUpdateCoordinates}
		for range rng.IntN(3) {
			coord := coordinate.Origin()
			coord.Height = float64(rng.IntN(3))
			c.Coordinates = append(c.Coordinates, Coordinate{pick(rng, nodeNames), coord})
		}
		return c
	case n < 78:
		return randomQueryCommand(rng)
	case n < 97:
		d := Deregistration{Node: pick(rng, nodeNames)}
		switch rng.IntN(3) {
		case 0:
			d.ServiceID = pick(rng, []string{"s1", "s2", "web", "db"})
		case 1:
			d.CheckID = pick(rng, checkIDs)
		}
		return Command{Op: OpDeregister, Deregistration: d}
	}
	return Command{Op: OpReap, UpTo: index - min(index, rng.Uint64N(60))}
}

func randomQueryCommand(rng *rand.Rand) Command {
	op := pick(rng, []Op{OpCreateQuery, OpUpdateQuery, OpUpdateQuery, OpDeleteQuery})
	if op == OpDeleteQuery {
		return Command{Op: op, QueryID: pick(rng, queryIDs)}
	}
	q := &Query{ID: pick(rng, queryIDs), Name: pick(rng, queryNames), Session: pick(rng, sessionIDs)}
	q.Service.Service = pick(rng, []string{"web", "${name.suffix}", "${match(1)}-${name.full}"})
	if rng.IntN(2) == 0 {
		q.Template = QueryTemplate{Type: NamePrefixMatch, Regexp: pick(rng, []string{"", "-(.)"})}
	}
	return Command{Op: op, Query: q}
}

// metaValues includes values that differ only beyond the part that is indexed.
var metaValues = []string{"x", indexedPart, indexedPart + "1", indexedPart + "2"}

var indexedPart = strings.Repeat("x", maxIndexedMeta)

func randomRegistration(rng *rand.Rand) Registration {
	r := Registration{
		Node:           Node{Node: pick(rng, nodeNames), ID: pick(rng, nodeIDs), Address: pick(rng, addresses)},
		SkipNodeUpdate: rng.IntN(4) == 0,
	}
	if rng.IntN(4) == 0 {
		r.Node.Meta = map[string]string{"k": pick(rng, metaValues)}
	}
	if rng.IntN(2) == 0 {
		r.Service = &Service{ID: pick(rng, serviceIDs), Service: pick(rng, serviceNames), Port: rng.IntN(2),
			Address: pick(rng, addresses)}
		for range rng.IntN(3) {
			r.Service.Tags = append(r.Service.Tags, pick(rng, tagNames))
		}
	}
	for range rng.IntN(3) {
		c := Check{CheckID: pick(rng, checkIDs), Status: pick(rng, statusNames), ServiceID: pick(rng, serviceIDs)}
		if c.CheckID == SerfHealth {
			c.ServiceID = ""
		}
		r.Checks = append(r.Checks, c)
	}
	return r
}

// checkServicesByAddress compares ServicesByAddress with a scan of all instances.
func checkServicesByAddress(t *testing.T, s *State) {
	t.Helper()
	instances, _ := s.AllInstances(nil)
	for _, address := range []string{"10.0.0.1", "::ffff:10.0.0.2", "fe80::1", "10.9.9.9"} {
		addr := netip.MustParseAddr(address)
		var want []string
		for _, i := range instances {
			serviceAddr, err := netip.ParseAddr(i.Service.Address)
			if err == nil && serviceAddr.Unmap() == addr.Unmap() && !slices.Contains(want, i.Service.Service) {
				want = append(want, i.Service.Service)
			}
		}
		slices.Sort(want)
		if got := s.ServicesByAddress(addr); !slices.Equal(got, want) {
			t.Fatalf("services at %s: got %q, want %q", address, got, want)
		}
	}
}

func TestReplicasWithSameLogHaveSameHash(t *testing.T) {
	testdepth.SkipIfShort(t, "runs many random cases")
	rng := rand.New(rand.NewPCG(2, 2))
	unbatched, batched := New(), New()
	txn := batched.Txn()
	for index := uint64(1); index <= 3000; index++ {
		c := randomCommand(rng, index)
		single := unbatched.Txn()
		single.Apply(index, c)
		unbatched = single.Commit()
		decoded, err := DecodeCommand(AppendCommand(nil, c))
		if err != nil {
			t.Fatal(err)
		}
		txn.Apply(index, decoded)
		if index%20 != 0 {
			continue
		}
		batched = snapshottest.Reload(t, txn.Commit(), Load) // commit the batch and restart from a snapshot
		if unbatched.Hash() != batched.Hash() {
			t.Fatalf("hashes differ at index %d", index)
		}
		batched.checkMarks(t)
		checkServicesByAddress(t, batched)
		for _, q := range newTrackedReads() {
			a, i := q.run(unbatched, nil)
			b, j := q.run(batched, nil)
			if a != b || i != j {
				t.Fatalf("%c%q: %d %s\nafter the restart: %d %s", q.topic, q.name, i, a, j, b)
			}
		}
		txn = batched.Txn()
	}
	txn.Apply(3001, Command{Op: OpRegister, Registration: Registration{Node: Node{Node: "more", Address: "a"}}})
	if batched = txn.Commit(); unbatched.Hash() == batched.Hash() {
		t.Error("different states have the same hash")
	}
}

// checkMarks fails the test if a mark is misplaced. A mark must be in live if its
// result is nonempty; otherwise it must be in tombs and above the floor.
func (s *State) checkMarks(t *testing.T) {
	t.Helper()
	txn := s.Txn()
	for key := range s.marks.live.All("", nil) {
		if txn.resultIsEmpty(topic(key[0]), key[1:]) {
			t.Fatalf("mark %q is live, but its result is empty", key)
		}
	}
	for key, mark := range s.marks.tombs.All("", nil) {
		if _, live := s.marks.live.Get(key, nil); live || mark <= s.marks.floor || !txn.resultIsEmpty(topic(key[0]), key[1:]) {
			t.Fatalf("invalid tombstone %q at index %d: also live: %v, floor %d", key, mark, live, s.marks.floor)
		}
	}
}

func ExampleState_Instances() {
	txn := New().Txn()
	txn.Apply(7, Command{Op: OpRegister, Registration: Registration{
		Node:    Node{Node: "n1", Address: "10.0.0.1"},
		Service: &Service{Service: "web", Port: 80},
		Checks:  []Check{{CheckID: "ping", ServiceID: "web", Status: Passing}},
	}})
	next := txn.Commit() // make next visible to readers here
	txn.Notify()
	instances, index := next.Instances("web", nil)
	for _, i := range instances {
		fmt.Println(i.Node.Address, i.Service.Port, i.Checks[0].Status, index)
	}
	// Output: 10.0.0.1 80 passing 7
}
