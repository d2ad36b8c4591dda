package catalog

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/snapshottest"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/radix"
)

// viewRows maps the name of each view to its rows.
type viewRows map[string]map[string]any

func (v viewRows) put(view, key string, value any) {
	if v[view] == nil {
		v[view] = map[string]any{}
	}
	v[view][key] = value
}

func (v viewRows) count(view, key string) {
	n, _ := v[view][key].(int)
	v.put(view, key, n+1)
}

func putAll[V any](v viewRows, view string, t radix.Tree[V]) {
	for key, value := range t.All("", nil) {
		v.put(view, key, value)
	}
}

// storedViews returns the views as the state holds them.
func storedViews(s *State) viewRows {
	v := viewRows{}
	for view, t := range map[string]radix.Tree[string]{
		"ids": s.ids, "addresses": s.addresses, "reverseServices": s.reverseServices, "reverseNodes": s.reverseNodes,
		"nodeMeta": s.nodeMeta, "names": s.names, "queriesBySession": s.queriesBySession,
	} {
		putAll(v, view, t)
	}
	for tree, status := range statusNames {
		putAll(v, status+" instances", s.instances[tree])
	}
	putAll(v, "traits", s.traits)
	putAll(v, "counts", s.counts)
	putAll(v, "tags", s.tags)
	putAll(v, "statuses", s.statuses)
	putAll(v, "checksByService", s.checksByService)
	for name, t := range s.templates.All("", nil) {
		v.put("templates", name, t.query)
	}
	return v
}

// derivedViews computes the views from the tables.
func derivedViews(s *State) viewRows {
	v := viewRows{}
	for node, n := range s.nodes.All("", nil) {
		if n.ID != "" {
			v.put("ids", foldName(n.ID), node)
		}
		if a := canonicalIP(n.Address); a != "" {
			v.put("addresses", radix.Key(a, node), node)
		}
		for _, a := range n.reverseKeys() {
			v.put("reverseNodes", radix.Key(a, node), node)
		}
		for key, value := range n.Meta {
			v.put("nodeMeta", metaPrefix(key, value)+node, node)
		}
	}
	for _, i := range scanInstances(s) {
		v.putInstance(i)
	}
	for key, c := range s.checks.All("", nil) {
		v.put("statuses", radix.Key(c.Status, key), c)
		v.put("checksByService", radix.Key(foldName(c.Node), c.ServiceID, c.CheckID), c)
	}
	for id, q := range s.queries.All("", nil) {
		if q.Name != "" {
			v.put("names", foldName(q.Name), id)
		}
		if q.Template.Type != "" {
			v.put("templates", foldName(q.Name), q)
		}
		if q.Session != "" {
			v.put("queriesBySession", radix.Key(q.Session, id), id)
		}
	}
	return v
}

// putInstance adds the rows that derive from one instance.
func (v viewRows) putInstance(i Instance) {
	svc, row, worst := i.Service, radix.Key(foldName(i.Node.Node), i.Service.ID), 0
	key := radix.Key(foldName(svc.Service), row)
	for _, c := range i.Checks {
		worst = max(worst, slices.Index(statusNames, c.Status))
	}
	v.put(statusNames[worst]+" instances", key, &i)
	v.count("tags", radix.Key(svc.Service, ""))
	for _, tag := range svc.Tags {
		v.count("tags", tagKey(svc.Service, tag))
		v.put("traits", radix.Key(foldTag(tag), key), struct{}{})
	}
	all := slices.AppendSeq([]string{svc.Address, i.Node.Address}, maps.Values(i.Node.TaggedAddresses))
	for _, a := range svc.TaggedAddresses {
		all = append(all, a.Address)
	}
	if strings.Contains(strings.Join(all, ""), ":") {
		v.put("traits", radix.Key(ipv6Trait, key), struct{}{})
	}
	for _, a := range svc.reverseKeys() {
		v.put("reverseServices", radix.Key(a, row), svc.Service)
	}
	if svc.Kind != "" {
		v.count("counts", kindCounts+svc.Kind)
	}
	if slices.ContainsFunc(i.Checks, func(c *Check) bool { return c.ServiceID != "" }) {
		v.count("counts", checksCounts+foldName(svc.Service))
	}
}

// checkViews fails the test unless every view equals what the tables imply.
func (s *State) checkViews(t *testing.T) {
	t.Helper()
	got, want := storedViews(s), derivedViews(s)
	for _, view := range slices.Concat(sortedKeys(got), sortedKeys(want)) {
		if !reflect.DeepEqual(got[view], want[view]) {
			t.Fatalf("view %s = %q, want %q", view, got[view], want[view])
		}
	}
	for key := range s.marks.live.Since(math.MaxUint64-1, "", nil) {
		t.Fatalf("mark %q has no timestamp, so no search can skip it", key)
	}
	for key, mark := range s.marks.live.All("", nil) {
		if got := s.marks.newestLive(key, mark-1, nil); got < mark {
			t.Fatalf("the newest mark under %q is %d, but it has the mark %d", key, got, mark)
		}
	}
}

// addOptionalFields adds what randomCommand leaves out: tagged addresses, kinds, and a
// second metadata key.
func addOptionalFields(rng *rand.Rand, r *Registration) {
	tags := []string{"lan_ipv4", "lan_ipv6", "wan", "wan_ipv4", "wan_ipv6", "other"}
	if rng.IntN(2) == 0 {
		r.Node.TaggedAddresses = map[string]string{pick(rng, tags): pick(rng, addresses), pick(rng, tags): pick(rng, addresses)}
	}
	if rng.IntN(2) == 0 {
		r.Node.Meta = map[string]string{"k": pick(rng, metaValues), "rack": pick(rng, []string{"", "1"})}
	}
	if s := r.Service; s != nil {
		address := func() ServiceAddress { return ServiceAddress{Address: pick(rng, addresses)} }
		if s.Kind = pick(rng, []string{"", "gateway", "proxy"}); rng.IntN(2) == 0 {
			s.TaggedAddresses = map[string]ServiceAddress{pick(rng, tags): address(), pick(rng, tags): address()}
		}
	}
}

// filteredReads returns the blocking queries that take a filter or a prefix.
func filteredReads() map[string]func(*State, *radix.Waiter) (any, uint64) {
	meta := []MetaEntry{{"rack", "1"}}
	return map[string]func(*State, *radix.Waiter) (any, uint64){
		"NodesWithMeta":     func(s *State, w *radix.Waiter) (any, uint64) { return s.NodesWithMeta(meta, w) },
		"InstancesWithMeta": func(s *State, w *radix.Waiter) (any, uint64) { return s.InstancesWithMeta(meta, w) },
		"ChecksWithMeta":    func(s *State, w *radix.Waiter) (any, uint64) { return s.ChecksWithMeta(Warning, meta, w) },
		"all checks":        func(s *State, w *radix.Waiter) (any, uint64) { return s.ChecksWithMeta(AnyState, meta, w) },
		"Select":            func(s *State, w *radix.Waiter) (any, uint64) { return s.Select("WEB", Filter{NodeMeta: meta}, w) },
		"NodeByIDPrefix":    func(s *State, w *radix.Waiter) (any, uint64) { return s.NodeByIDPrefix("ID-1", w) },
	}
}

// After every command and every restart, the views match the tables. If the result of a
// filtered read changes, its index rises and its waiter wakes.
func TestViewsAndFilteredReadsFollowTables(t *testing.T) {
	rng, s := rand.New(rand.NewPCG(6, 6)), New()
	for index := uint64(1); index <= testdepth.Pick[uint64](400, 800, 2000); index++ {
		before, txn, waiters := s, s.Txn(), map[string]*radix.Waiter{}
		for name, read := range filteredReads() {
			waiters[name] = radix.NewWaiter(nil)
			read(s, waiters[name])
		}
		if c := randomCommand(rng, index); index%25 == 0 {
			txn.EndSession(index, "x")
		} else {
			addOptionalFields(rng, &c.Registration)
			txn.Apply(index, c)
		}
		s = txn.Commit()
		if txn.Notify(); index%20 == 10 {
			s = snapshottest.Reload(t, s, Load)
		}
		s.checkViews(t)
		s.checkMarks(t)
		checkUnindexedReads(t, s, pick(rng, addresses[:4]))
		for name, read := range filteredReads() {
			old, oldIndex := read(before, nil)
			got, gotIndex := read(s, nil)
			if changed := !reflect.DeepEqual(old, got); gotIndex < oldIndex || changed && (gotIndex != index || !waiters[name].Fired()) {
				t.Fatalf("index %d: %s is at %d after %d; changed: %v, woken: %v",
					index, name, gotIndex, oldIndex, changed, waiters[name].Fired())
			}
			waiters[name].Stop()
		}
	}
}

// checkUnindexedReads compares the reads that return no index with a scan.
func checkUnindexedReads(t *testing.T, s *State, address string) {
	t.Helper()
	addr, all := netip.MustParseAddr(address), scanInstances(s)
	check := func(read string, got, want any) {
		if fmt.Sprint(got) != fmt.Sprint(want) { // compares the rows' addresses
			t.Fatalf("%s (address %s) = %v, want %v", read, address, got, want)
		}
	}
	// network returns the network on which a node or service has the address.
	network := func(main string, tagged map[string]string) string {
		is := func(a string) bool { return parseAddr(a).Unmap() == addr.Unmap() }
		switch {
		case is(main) || is(tagged["lan_ipv4"]) || is(tagged["lan_ipv6"]):
			return "LAN"
		case is(tagged["wan"]) || is(tagged["wan_ipv4"]) || is(tagged["wan_ipv6"]):
			return "WAN"
		}
		return ""
	}
	nodes, services := map[string][]*Node{}, map[string][]string{}
	for _, n := range values(s.nodes, "") {
		on := network(n.Address, n.TaggedAddresses)
		nodes[on] = append(nodes[on], n)
	}
	for _, i := range all {
		tagged := map[string]string{}
		for tag, a := range i.Service.TaggedAddresses {
			tagged[tag] = a.Address
		}
		on := network(i.Service.Address, tagged)
		services[on] = append(services[on], i.Service.Service)
		slices.Sort(services[on])
	}
	wanNodes, wanServices := s.ByWANAddress(addr)
	check("InstancesByAddress", len(slices.Collect(s.InstancesByAddress(addr))), len(services["LAN"]))
	check("nodes by LAN and WAN address", [][]*Node{s.NodesByLANAddress(addr), wanNodes}, [][]*Node{nodes["LAN"], nodes["WAN"]})
	check("ServicesByAddress", s.ServicesByAddress(addr), slices.Compact(services["LAN"]))
	check("services by WAN address", wanServices, slices.Compact(services["WAN"]))

	unhealthy := where(all, func(i Instance) bool {
		return slices.ContainsFunc(i.Checks, func(c *Check) bool { return c.Status != Passing })
	})
	isWeb := func(i Instance) bool { return foldName(i.Service.Service) == "web" }
	check("UnhealthyInstances", slices.SortedFunc(s.UnhealthyInstances(""), compareInstances), unhealthy)
	check("UnhealthyInstances of web", slices.SortedFunc(s.UnhealthyInstances("WEB"), compareInstances), where(unhealthy, isWeb))
	check("InstanceCount", s.InstanceCount("WEB"), len(where(all, isWeb)))
	isBound := func(q *Query) bool { return q.Session != "" }
	check("HasBoundQueries", s.HasBoundQueries(), slices.ContainsFunc(values(s.queries, ""), isBound))
	meta, metaMap := []MetaEntry{{"k", metaValues[2]}, {"rack", ""}}, map[string]string{"k": metaValues[2], "rack": ""}
	hasMeta := func(n *Node) bool { return maps.Equal(n.Meta, metaMap) }
	got, _ := s.NodesWithMeta(meta, nil)
	check("NodesWithMeta", got, where(values(s.nodes, ""), hasMeta))
	q := &Query{Service: ServiceQuery{Service: "web", IgnoreCheckIDs: checkIDs, NodeMeta: metaMap}}
	found := s.Execute(q, QuerySource{}, RemoteDatacenters{}, rand.New(rand.NewPCG(1, 1))).Instances
	slices.SortFunc(found, compareInstances)
	check("Execute", found, where(all, func(i Instance) bool { return isWeb(i) && hasMeta(i.Node) }))
}
