package catalog

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/dev/snapshottest"
)

// scanInstances builds all instances from the tables, without using a view.
func scanInstances(s *State) (all []Instance) {
	for _, n := range values(s.nodes, "") {
		_, services, _ := s.NodeServices(n.Node, nil)
		checks, _ := s.NodeChecks(n.Node, nil)
		for _, svc := range services {
			i := Instance{Node: n, Service: svc}
			for _, owner := range []string{"", svc.ID} {
				i.Checks = append(i.Checks, where(checks, func(c *Check) bool { return c.ServiceID == owner })...)
			}
			all = append(all, i)
		}
	}
	slices.SortStableFunc(all, func(a, b Instance) int {
		return strings.Compare(foldName(a.Service.Service), foldName(b.Service.Service))
	})
	return all
}

func where[T any](list []T, keep func(T) bool) (kept []T) {
	for _, x := range list {
		if keep(x) {
			kept = append(kept, x)
		}
	}
	return kept
}

func TestIndexedReadsMatchScan(t *testing.T) {
	rng := rand.New(rand.NewPCG(4, 4))
	s, beyondIndex := New(), 0
	for index := uint64(1); index < 1500; index++ {
		txn := s.Txn()
		txn.Apply(index, randomCommand(rng, index))
		if s = txn.Commit(); index%50 == 0 {
			s = snapshottest.Reload(t, s, Load)
		}
		f := Filter{Health: Health(rng.IntN(3)), IPv6: rng.IntN(4) == 0}
		for range rng.IntN(2) {
			f.Tags = append(f.Tags, strings.ToUpper(pick(rng, tagNames)))
		}
		if rng.IntN(3) == 0 {
			f.NodeMeta = []MetaEntry{{"k", pick(rng, metaValues)}}
		}
		check := func(read string, got, want any) {
			if fmt.Sprint(got) != fmt.Sprint(want) { // compares the rows' addresses
				t.Fatalf("index %d: %s with %+v (-want +got):\n%s", index, read, f, cmp.Diff(want, got))
			}
		}
		all := scanInstances(s)
		want := where(all, func(i Instance) bool { return foldName(i.Service.Service) == "web" && f.Matches(i) })
		got, _ := s.Select("Web", f, nil)
		check("Select", got, want)

		sample := s.Sample("web", f, 2, rng)
		drawn := where(want, func(i Instance) bool {
			return slices.ContainsFunc(sample.Instances, func(j Instance) bool { return j.Service == i.Service })
		})
		check("Sample", []any{len(sample.Instances), len(drawn), sample.Partial || len(want) <= 2},
			[]any{min(2, len(want)), min(2, len(want)), true})

		got, newest := s.InstancesWithMeta(f.NodeMeta, nil)
		check("InstancesWithMeta", got, where(all, func(i Instance) bool { return i.Node.HasMeta(f.NodeMeta) }))
		wantNewest := s.marks.index(topicServices, "", nil)
		check("the index of all instances", newest, slices.Max(append(values(s.marks.live, topicInstances.key("")), wantNewest)))

		nodes, _ := s.NodesWithMeta(f.NodeMeta, nil)
		check("NodesWithMeta", nodes, where(values(s.nodes, ""), func(n *Node) bool { return n.HasMeta(f.NodeMeta) }))
		if _, indexed := s.rarestMeta(f.NodeMeta); len(f.NodeMeta) > 0 && indexed > len(nodes) {
			beyondIndex++
		}

		status := pick(rng, []string{AnyState, Passing, Critical})
		checks, _ := s.ChecksWithMeta(status, f.NodeMeta, nil)
		check("ChecksWithMeta", checks, where(values(s.checks, ""), func(c *Check) bool {
			n, _ := s.Node(c.Node, nil)
			return n.HasMeta(f.NodeMeta) && (status == AnyState || status == c.Status)
		}))

		at := where(all, func(i Instance) bool { return i.Service.Address == "10.0.0.2" })
		check("InstancesByAddress", len(slices.Collect(s.InstancesByAddress(netip.MustParseAddr("10.0.0.2")))), len(at))
	}
	if beyondIndex == 0 {
		t.Error("no read had to tell apart metadata values that the index considers equal")
	}
}

// A sample is drawn if matches are common, and taken from a scan if they are rare.
func TestSampleMatchesFilteredList(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 5))
	all, _ := newLargeService(20*scanRatio, Passing).Select("web", Filter{}, nil)
	scans, draws := 0, 0
	for range 300 {
		matches, limit, visits := map[*Service]bool{}, 1+rng.IntN(8), 0
		for range rng.IntN(1 << rng.IntN(10)) {
			matches[pick(rng, all).Service] = true
		}
		c, total := candidates{size: len(all), list: all}, len(matches)
		got := c.sample(func(i Instance) bool { visits++; return matches[i.Service] }, limit, rng)
		for _, i := range got.Instances {
			delete(matches, i.Service)
		}
		want := min(limit, total)
		if len(got.Instances) != want || total-len(matches) != want || got.Partial != (total > limit) && total != limit {
			t.Fatalf("sample of %d from %d matches has %d instances, %d of them distinct matches; partial: %v",
				limit, total, len(got.Instances), total-len(matches), got.Partial)
		}
		if visits > len(all) {
			scans++
		} else {
			draws++
		}
	}
	if min(scans, draws) < 20 {
		t.Errorf("%d samples were scanned and %d drawn, want 20 of each", scans, draws)
	}
}

func TestFoldTagAgreesWithEqualFold(t *testing.T) {
	tags := []string{"k", "K", "\u212a", "σ", "ς", "Σ", "i", "İ", "ı", "s", "ſ", ""}
	for _, a := range tags {
		for _, b := range tags {
			if got, want := foldTag(a) == foldTag(b), strings.EqualFold(a, b); got != want {
				t.Errorf("foldTag(%q) == foldTag(%q) is %v, want %v", a, b, got, want)
			}
		}
	}
}

// newLargeService returns a catalog with n instances of web that have the given status.
// Three more are passing, have the tag canary and IPv6 addresses, and run in rack 7.
func newLargeService(n int, status string) *State {
	txn := New().Txn()
	for i := range n + 3 {
		c := registerWithStatus(i, status)
		if r := &c.Registration; i >= n {
			r.Service.Tags, r.Service.Address, r.Checks[1].Status = []string{"v1", "canary"}, fmt.Sprint("fd00::", i-n), Passing
			r.Node.Meta = map[string]string{"rack": "7"}
		}
		txn.Apply(uint64(i+1), c)
	}
	return txn.Commit()
}

func TestReadsHaveAsManyCandidatesAsResults(t *testing.T) {
	healthy, failed := newLargeService(500, Passing), newLargeService(500, Critical)
	for name, c := range map[string]candidates{
		"tag":          healthy.candidatesFor("web", Filter{Tags: []string{"V1", "Canary"}}, 0),
		"node meta":    healthy.candidatesFor("web", Filter{NodeMeta: []MetaEntry{{"rack", "7"}}}, 8),
		"IPv6":         healthy.candidatesFor("web", Filter{IPv6: true}, 8),
		"query":        healthy.candidatesFor("web", (&ServiceQuery{Tags: []string{"!v2", "canary"}}).filter(), 0),
		"not critical": failed.candidatesFor("web", Filter{Health: NotCritical, Tags: []string{"v1"}}, 8),
	} {
		if c.size != 3 {
			t.Errorf("%s: %d candidates, want 3", name, c.size)
		}
	}
	visited, c := 0, healthy.candidatesFor("web", Filter{}, 4)
	c.sample(func(Instance) bool { visited++; return true }, 4, rand.New(rand.NewPCG(1, 1)))
	if visited != 4 {
		t.Errorf("a sample of 4 visited %d instances", visited)
	}
}

func TestSmallReadsAllocateLittleInLargeCatalog(t *testing.T) {
	s, rack, rng := newLargeService(2000, Passing), []MetaEntry{{"rack", "7"}}, rand.New(rand.NewPCG(1, 1))
	for name, read := range map[string]func(){
		"Select": func() { s.Select("web", Filter{Tags: []string{"canary"}}, nil) },
		"Sample": func() { s.Sample("web", Filter{}, 8, rng) },
		"Execute by tag": func() {
			s.Execute(&Query{Service: ServiceQuery{Service: "web", Tags: []string{"canary"}}}, QuerySource{}, RemoteDatacenters{}, rng)
		},
		"Execute, limited": func() {
			s.Execute(&Query{Service: ServiceQuery{Service: "web"}}, QuerySource{Limit: 8}, RemoteDatacenters{}, rng)
		},
		"NodesWithMeta":     func() { s.NodesWithMeta(rack, nil) },
		"InstancesWithMeta": func() { s.InstancesWithMeta(rack, nil) },
		"ChecksWithMeta":    func() { s.ChecksWithMeta(Passing, rack, nil) },
	} {
		const runs = 100
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range runs {
			read()
		}
		runtime.ReadMemStats(&after)
		// A list of the nodes alone would take 16,000 bytes.
		if bytes := (after.TotalAlloc - before.TotalAlloc) / runs; bytes > 4000 {
			t.Errorf("%s allocates %d bytes", name, bytes)
		}
	}
}

func TestSampleIsUniform(t *testing.T) {
	const instances, limit, rounds = 200, 4, 3000
	txn := New().Txn()
	for i := range instances {
		c := registerWithStatus(i, statusNames[i%3])
		if i%2 == 0 {
			c.Registration.Service.Tags = []string{"even"}
		}
		txn.Apply(uint64(i+1), c)
	}
	s, rng := txn.Commit(), rand.New(rand.NewPCG(5, 5))
	for _, f := range []Filter{
		{Health: NotCritical}, {Health: NotCritical, Tags: []string{"even"}}, {Health: AllPassing, Tags: []string{"even"}},
	} {
		matches, _ := s.Select("web", f, nil)
		counts := map[*Node]float64{}
		for range rounds {
			for _, i := range s.Sample("web", f, limit, rng).Instances {
				counts[i.Node]++
			}
		}
		n, chiSquared := float64(len(matches)), 0.0
		for _, i := range matches {
			expected := limit * rounds / n
			chiSquared += (counts[i.Node] - expected) * (counts[i.Node] - expected) / expected
		}
		if len(counts) != len(matches) || chiSquared > 2*n { // the expected value is below n
			t.Errorf("%+v: drew %d of %d instances, with chi-squared %.0f", f, len(counts), len(matches), chiSquared)
		}
	}
}
