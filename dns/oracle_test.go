package dns

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/miekg/dns"

	"praetor/catalog"
	"praetor/internal/dev/testdepth"
)

// TestAnswersMatchHealthyInstances compares the answers for random services with an
// independently computed list of healthy instances.
func TestAnswersMatchHealthyInstances(t *testing.T) {
	testdepth.SkipIfShort(t, "runs many random cases")
	rng := rand.New(rand.NewPCG(1, 1))
	for range 300 {
		cfg := DefaultConfig()
		cfg.Instances.OnlyPassing = rng.IntN(2) == 0
		src := newMemorySource()
		v4, srv := randomService(rng, src, cfg.Instances.OnlyPassing)
		h, err := NewHandler(cfg, src)
		if err != nil {
			t.Fatal(err)
		}
		checkAnswers(t, rng, h, dns.TypeA, v4)
		checkAnswers(t, rng, h, dns.TypeSRV, srv)
	}
}

// randomService fills src with nodes and instances of web, and returns the sorted data
// of the expected A and SRV records.
func randomService(rng *rand.Rand, src *memorySource, onlyPassing bool) (a, srv []string) {
	states := []string{"", catalog.Passing, catalog.Passing, catalog.Warning, catalog.Critical}
	for i := range rng.IntN(100) {
		node := &catalog.Node{Node: fmt.Sprint("n", i), Address: fmt.Sprint("10.0.0.", i)}
		nodeState := states[rng.IntN(len(states))]
		src.addNode("dc1", node, nodeState)
		for port := range rng.IntN(3) {
			state := states[rng.IntN(len(states))]
			svc := &catalog.Service{ID: fmt.Sprint(port), Service: "web", Port: port}
			if err := src.addService(node.Node, svc, state); err != nil {
				panic(err)
			}
			switch {
			case state == catalog.Critical || nodeState == catalog.Critical:
				continue
			case onlyPassing && (state == catalog.Warning || nodeState == catalog.Warning):
				continue
			}
			a = append(a, node.Address)
			srv = append(srv, fmt.Sprintf("1 1 %d %s.node.dc1.consul.", port, node.Node))
		}
	}
	slices.Sort(a)
	slices.Sort(srv)
	return slices.Compact(a), srv
}

// checkAnswers queries over TCP, where the answer must contain all of want, and over
// UDP, where it may be partial. For a client with EDNS0, a partial answer must have the
// TC bit.
func checkAnswers(t *testing.T, rng *rand.Rand, h *Handler, qtype uint16, want []string) {
	t.Helper()
	q := new(dns.Msg).SetQuestion("web.service.consul.", qtype)
	r := h.Reply(context.Background(), rng, q, TCP)
	checkReply(t, q, r, TCP)
	got := answerData(r)
	if diff := cmp.Diff(want, got); diff != "" || r.Truncated {
		t.Fatalf("TCP answer differs (-want +got), tc=%v:\n%s", r.Truncated, diff)
	}
	if (r.Rcode == dns.RcodeNameError) != (len(want) == 0) {
		t.Fatalf("rcode = %d with %d expected answers, want NXDOMAIN only if there are none", r.Rcode, len(want))
	}
	if rng.IntN(2) == 0 {
		q.SetEdns0(uint16(rng.IntN(2000)), false)
	}
	r = h.Reply(context.Background(), rng, q, UDP)
	checkReply(t, q, r, UDP)
	got = answerData(r)
	for _, d := range got {
		if _, ok := slices.BinarySearch(want, d); !ok {
			t.Fatalf("UDP answer contains unexpected record %s", d)
		}
	}
	if len(slices.Compact(slices.Clone(got))) != len(got) {
		t.Fatalf("UDP answer contains a duplicate record:\n%s", r)
	}
	if len(want) > 0 && len(got) == 0 {
		t.Fatalf("UDP answer is empty, want some of %d records", len(want))
	}
	if r.Truncated != (len(got) < len(want) && q.IsEdns0() != nil) {
		t.Fatalf("UDP answer has %d of %d records, but tc=%v", len(got), len(want), r.Truncated)
	}
}

// answerData returns the sorted data of the answer's records.
func answerData(r *dns.Msg) []string {
	var data []string
	for _, rr := range r.Answer {
		data = append(data, rr.String()[len(rr.Header().String()):])
	}
	slices.Sort(data)
	return data
}

// Many clients use only the first record, so load spreads across all instances only if
// the order is uniformly random.
func TestFirstAnswerIsEvenlyDistributed(t *testing.T) {
	const instances, rounds = 10, 5000
	src := newMemorySource()
	for i := range instances {
		node := &catalog.Node{Node: fmt.Sprint("n", i), Address: fmt.Sprint("10.0.0.", i)}
		src.addNode("dc1", node, "")
		if err := src.addService(node.Node, &catalog.Service{Service: "web"}, ""); err != nil {
			t.Fatal(err)
		}
	}
	h, err := NewHandler(DefaultConfig(), src)
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(2, 2))
	first := map[string]int{}
	q := new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeA)
	for range rounds {
		r := h.Reply(context.Background(), rng, q, UDP)
		first[r.Answer[0].(*dns.A).A.String()]++
	}
	for addr, n := range first {
		// The mean is 500 and the standard deviation 21, so these bounds allow 7
		// standard deviations.
		if n < 350 || n > 650 {
			t.Errorf("%s came first in %d of %d rounds, want about %d", addr, n, rounds, rounds/instances)
		}
	}
	if len(first) != instances {
		t.Errorf("only %d of %d instances ever came first", len(first), instances)
	}
}
