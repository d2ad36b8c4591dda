package dns

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"praetor/catalog"
)

// Each size gets as many answers as fit, and the TC bit exactly if some are missing.
func TestEverySizeGetsWhatFits(t *testing.T) {
	const instances = 40
	cfg, src := DefaultConfig(), newMemorySource()
	for i := range instances {
		src.addNode("dc1", &catalog.Node{Node: fmt.Sprint("n", 10+i), Address: fmt.Sprint("10.0.0.", i)}, "")
		if err := src.addService(fmt.Sprint("n", 10+i), &catalog.Service{Service: "web", Port: 80}, ""); err != nil {
			t.Fatal(err)
		}
	}
	ask := func(qtype uint16, size int) *dns.Msg {
		return mustReply(t, cfg, src, newQuery("web.service.consul.", qtype).SetEdns0(uint16(size), false))
	}
	for _, qtype := range []uint16{dns.TypeA, dns.TypeSRV} {
		previous := ask(qtype, dns.MinMsgSize+1)
		for size := dns.MinMsgSize + 2; size < 720; size++ {
			r := ask(qtype, size)
			grew := len(r.Answer) - len(previous.Answer)
			if r.Len() > size || grew < 0 || grew > 1 || grew == 1 && r.Len() != size || r.Truncated != (len(r.Answer) < instances) {
				t.Fatalf("type %d, size %d: %d answers after %d, in %d bytes, tc=%v",
					qtype, size, len(r.Answer), len(previous.Answer), r.Len(), r.Truncated)
			}
			previous = r
		}
	}
}

func TestAnswerLimitSetsTCOnlyIfExceeded(t *testing.T) {
	cfg := DefaultConfig()
	cfg.UDP.Truncate = true
	for _, qtype := range []uint16{dns.TypeA, dns.TypeSRV, dns.TypeTXT} {
		src := newMemorySource()
		for i := range cfg.UDP.AnswerLimit + 2 {
			node := &catalog.Node{Node: fmt.Sprint("n", i), Address: fmt.Sprint("10.0.0.", i), Meta: map[string]string{"n": fmt.Sprint(i)}}
			src.addNode("dc1", node, "")
			for range 2 { // duplicates do not count
				if err := src.addService(node.Node, &catalog.Service{Service: "web", Port: 80}, ""); err != nil {
					t.Fatal(err)
				}
			}
			r := mustReply(t, cfg, src, newQuery("web.service.consul.", qtype))
			if len(r.Answer) != min(i+1, cfg.UDP.AnswerLimit) || r.Truncated != (i+1 > cfg.UDP.AnswerLimit) {
				t.Errorf("with %d nodes:\n%v", i+1, r)
			}
		}
	}
}

func TestLimitsAreInclusive(t *testing.T) {
	x := func(n int) string { return strings.Repeat("x", n) }
	accepts := func(change func(*Config)) bool {
		cfg := DefaultConfig()
		change(&cfg)
		_, err := NewHandler(cfg, newMemorySource())
		return err == nil
	}
	zone := func(excess int) string { return x(63) + "." + x(60) + "." + x(2+excess) }
	for name, within := range map[string]func(excess int) bool{
		"domain":       func(e int) bool { return accepts(func(c *Config) { c.Domain = zone(e) }) },
		"other domain": func(e int) bool { return accepts(func(c *Config) { c.AltDomain = zone(e) }) },
		"answer limit": func(e int) bool { return accepts(func(c *Config) { c.UDP.AnswerLimit = 1 - e }) },
		"name":         func(e int) bool { return isDomainName(strings.Repeat(x(63)+".", 3) + x(61+e) + ".") },
		"TXT string":   func(e int) bool { return len(splitTXT(x(maxTXTStringLen+e))) == 1 },
		"metadata": func(e int) bool {
			return len(metaRRs("n.", &catalog.Node{Meta: map[string]string{"k": x(maxMetaEntryLen - 2 + e), "z": ""}}, 0)) == 2
		},
		"IPv4 labels": func(e int) bool { return isPartialReverseName(strings.Repeat("1.", 3+e) + "in-addr.arpa.") },
		"IPv4 label":  func(e int) bool { return isPartialReverseName(fmt.Sprint(255+e, ".1.in-addr.arpa.")) },
		"IPv6 labels": func(e int) bool { return isPartialReverseName(strings.Repeat("f.", 31+e) + "ip6.arpa.") },
		"IPv6 label":  func(e int) bool { return isPartialReverseName(fmt.Sprintf("%x.1.ip6.arpa.", 15+e)) },
	} {
		if !within(0) || within(1) {
			t.Errorf("%s: accepted at the limit = %v, beyond it = %v", name, within(0), within(1))
		}
	}
}

// A changingSource returns a partial sample whose instances share an address, and then
// a sample of other instances that comes with err or from another datacenter.
type changingSource struct {
	Source
	err   error
	draws int
}

func (s *changingSource) Sample(_ context.Context, _ *rand.Rand, _, _ string, _ catalog.Filter, limit int) (catalog.Sample, error) {
	s.draws++
	i := catalog.Instance{Node: &catalog.Node{Node: "n", Address: fmt.Sprint("10.0.0.", s.draws)}, Service: new(catalog.Service)}
	sample := catalog.Sample{Instances: slices.Repeat([]catalog.Instance{i}, limit), Partial: true}
	if s.draws > 1 {
		return sample, s.err
	}
	return sample, nil
}

func (s *changingSource) Query(ctx context.Context, rng *rand.Rand, dc, name string, c catalog.QuerySource) (*QueryAnswer, error) {
	sample, err := s.Sample(ctx, rng, dc, name, catalog.Filter{}, c.Limit)
	found := catalog.Execution{Instances: sample.Instances, Partial: true, Datacenter: fmt.Sprint("dc", s.draws)}
	return &QueryAnswer{Execution: found}, err
}

func TestUnusableSecondSampleOnlyShortensAnswer(t *testing.T) {
	for _, test := range []struct {
		name string
		err  error
	}{{"web.service.consul.", errors.New("no server")}, {"web.query.consul.", errors.New("no server")}, {"web.query.consul.", nil}} {
		src := &changingSource{err: test.err}
		r := mustReply(t, DefaultConfig(), src, newQuery(test.name, dns.TypeA))
		if len(r.Answer) != 1 || r.Answer[0].(*dns.A).A.String() != "10.0.0.1" || src.draws != 2 {
			t.Errorf("%+v: after %d samples, got\n%v\nwant the address of the first of two", test, src.draws, r)
		}
	}
}

func TestVictimIsOldestYoungAttemptOfBusiestDomain(t *testing.T) {
	for names, want := range map[string]int{
		"a.x. b.y. c.z. d.w.":                       2,
		"a.x. a.x. a.x. b.y. c.z. c.z.":             4, // the older half is exempt
		"a.x. b.x. c.z. d.y. e.x. f.x.":             4,
		"a.b.x. c.y. c.y. c.y. d.x. e.x. f.b.x. g.": 6,
	} {
		var r recursor
		for name := range strings.FieldsSeq(names) {
			r.add(new(attempt), name)
		}
		victim := r.victim()
		if got := slices.Index(r.pending, victim); got != want {
			t.Errorf("%s: the victim is attempt %d, want %d", names, got, want)
		}
		r.remove(victim)
		r.remove(victim) // as when an evicted attempt finishes
		for name, d := range r.domains {
			below := slices.DeleteFunc(slices.Clone(r.pending), func(a *attempt) bool { return !slices.Contains(a.domains, d) })
			if d.pending != len(below) || len(below) == 0 {
				t.Errorf("%s: %s counts %d attempts, but has %d", names, name, d.pending, len(below))
			}
		}
	}
}

func TestWaitingQueryBeyondLimitIsShedWithoutLeak(t *testing.T) {
	overEachTransport(t, func(n *testNet, network string) {
		only := n.addRecursor(after(0))
		n.start(sampleSource())
		limit := int64(2 * n.limits.Recursions)
		n.server.waiting.Add(limit - 1) // stands for clients that do not read their replies
		n.wantResolved(network, "a.test.", only, slack)
		n.server.waiting.Add(1)
		n.wantResolved(network, "a.test.", "SERVFAIL", slack)
		if n.server.waiting.Add(-limit); n.server.Shed() != 1 {
			n.t.Errorf("Shed() = %d, want 1", n.server.Shed())
		}
	})
}
