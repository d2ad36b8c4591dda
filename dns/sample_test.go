package dns

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/miekg/dns"

	"praetor/catalog"
)

// countingSource counts the instances that a Snapshot returns.
type countingSource struct {
	*Snapshot
	returned int
}

func (s *countingSource) Sample(ctx context.Context, rng *rand.Rand, dc, name string, f catalog.Filter, limit int) (catalog.Sample, error) {
	sample, err := s.Snapshot.Sample(ctx, rng, dc, name, f, limit)
	s.returned += len(sample.Instances)
	return sample, err
}

func (s *countingSource) Service(ctx context.Context, dc, name string) ([]catalog.Instance, error) {
	all, err := s.Snapshot.Service(ctx, dc, name)
	s.returned += len(all)
	return all, err
}

func (s *countingSource) Query(ctx context.Context, rng *rand.Rand, dc, name string, client catalog.QuerySource) (*QueryAnswer, error) {
	a, err := s.Snapshot.Query(ctx, rng, dc, name, client)
	s.returned += len(a.Execution.Instances)
	return a, err
}

// newLargeService returns a handler for a catalog with 600 passing instances of web and a
// prepared query for them. edit may change the registration of instance i.
func newLargeService(t *testing.T, cfg Config, edit func(i int, r *catalog.Registration)) (*Handler, *countingSource) {
	txn := catalog.New().Txn()
	commands := []catalog.Command{
		{Op: catalog.OpCreateQuery, Query: &catalog.Query{ID: "q", Name: "web", Service: catalog.ServiceQuery{Service: "web"}}},
	}
	for i := range 600 {
		r := catalog.Registration{
			Node:    catalog.Node{Node: fmt.Sprint("n", i), Address: fmt.Sprintf("10.0.%d.%d", i/256, i%256)},
			Service: &catalog.Service{Service: "web", Port: 80},
			Checks:  []catalog.Check{{CheckID: "c", Status: catalog.Passing}},
		}
		edit(i, &r)
		commands = append(commands, catalog.Command{Op: catalog.OpRegister, Registration: r})
	}
	for i, c := range commands {
		if err := txn.Apply(uint64(i+1), c); err != nil {
			t.Fatal(err)
		}
	}
	state := txn.Commit()
	src := &countingSource{Snapshot: &Snapshot{State: func() *catalog.State { return state }, Datacenter: cfg.Datacenter}}
	h, err := NewHandler(cfg, src)
	if err != nil {
		t.Fatal(err)
	}
	return h, src
}

func threeAnswers() Config {
	cfg := DefaultConfig()
	cfg.UDP.AnswerLimit = 3
	return cfg
}

func TestReplyReadsOnlyPartOfLargeService(t *testing.T) {
	h, src := newLargeService(t, threeAnswers(), func(i int, r *catalog.Registration) {
		if i < 2 {
			r.Service.Tags, r.Service.Address = []string{"udp"}, fmt.Sprint("fd00::", i)
		}
	})
	rng := rand.New(rand.NewPCG(1, 1))
	for _, test := range []struct {
		name    string
		qtype   uint16
		answers int
	}{
		{"web.service", dns.TypeA, 3},
		{"web.service", dns.TypeSRV, 3},
		{"web.service", dns.TypeAAAA, 2},
		{"web.service", dns.TypeHTTPS, 0},
		{"udp.web.service", dns.TypeSRV, 2},
		{"_web._udp.service", dns.TypeSRV, 2},
		{"web.query", dns.TypeA, 3},
		{"web.query", dns.TypeAAAA, 2},
	} {
		src.returned = 0
		r := h.Reply(t.Context(), rng, new(dns.Msg).SetQuestion(test.name+".consul.", test.qtype), UDP)
		if r.Rcode != dns.RcodeSuccess || len(r.Answer) != test.answers || src.returned > 2*minSample {
			t.Errorf("%s %s read %d instances; want at most %d, and %d answers in:\n%v",
				test.name, dns.TypeToString[test.qtype], src.returned, 2*minSample, test.answers, r)
		}
	}
}

func TestReplyFindsRareAddressesBeyondFirstSample(t *testing.T) {
	h, _ := newLargeService(t, threeAnswers(), func(i int, r *catalog.Registration) {
		if i >= 2 {
			r.Service.Address = "10.9.9.9"
		}
	})
	for _, name := range []string{"web.service.consul.", "web.query.consul."} {
		if r := h.Reply(t.Context(), rand.New(rand.NewPCG(1, 1)), new(dns.Msg).SetQuestion(name, dns.TypeA), UDP); len(r.Answer) != 3 {
			t.Errorf("want all 3 addresses in:\n%v", r)
		}
	}
}

func TestSampledRepliesCoverExactlyTheHealthyInstances(t *testing.T) {
	for onlyPassing, want := range map[bool]int{true: 30, false: 60} {
		cfg := threeAnswers()
		cfg.Instances.OnlyPassing = onlyPassing
		h, _ := newLargeService(t, cfg, func(i int, r *catalog.Registration) {
			r.Service.Weights = catalog.Weights{Passing: 7, Warning: 2}
			r.Checks[0].Status = []string{catalog.Passing, catalog.Warning, catalog.Critical}[min(i%20, 2)]
		})
		rng, seen := rand.New(rand.NewPCG(1, 1)), map[int]bool{}
		for range 300 {
			for _, rr := range h.Reply(t.Context(), rng, new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeSRV), UDP).Answer {
				var i int
				srv := rr.(*dns.SRV)
				fmt.Sscanf(srv.Target, "n%d.", &i)
				if seen[i] = true; srv.Weight != map[int]uint16{0: 7, 1: 2}[i%20] {
					t.Fatalf("unexpected record %v", srv)
				}
			}
		}
		if len(seen) != want {
			t.Errorf("with OnlyPassing %v, replies contained %d instances, want %d", onlyPassing, len(seen), want)
		}
	}
}
