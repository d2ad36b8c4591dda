package dns

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"praetor/catalog"
)

// recursorOutcomes are the ways in which a recursor may respond to q.
var recursorOutcomes = map[string]func(q *dns.Msg, over Transport) *dns.Msg{
	"no reply": func(*dns.Msg, Transport) *dns.Msg { return nil },
	"no data":  func(q *dns.Msg, _ Transport) *dns.Msg { return new(dns.Msg).SetReply(q) },
	"no name":  func(q *dns.Msg, _ Transport) *dns.Msg { return new(dns.Msg).SetRcode(q, dns.RcodeNameError) },
	"failure":  func(q *dns.Msg, _ Transport) *dns.Msg { return new(dns.Msg).SetRcode(q, dns.RcodeServerFailure) },
	"address": func(q *dns.Msg, _ Transport) *dns.Msg {
		r := new(dns.Msg).SetReply(q)
		r.Answer = ipRRs(q.Question[0].Name, clientIP, 0)
		return r
	},
	"truncated, and no TCP": func(q *dns.Msg, over Transport) *dns.Msg {
		if over == TCP {
			return nil
		}
		r := new(dns.Msg).SetReply(q)
		r.Truncated = true
		return r
	},
}

func TestEveryOutcomeCountsTowardRecursorLimit(t *testing.T) {
	src := newMemorySource()
	for i := range 10 {
		node := &catalog.Node{Node: fmt.Sprint("n", i), Address: fmt.Sprintf("db%d.example", i)}
		src.addNode("dc1", node, "")
		if err := errors.Join(src.addService(node.Node, &catalog.Service{Service: "direct"}, ""),
			src.addService(node.Node, &catalog.Service{Service: "chained", Address: node.Node + ".node.consul"}, "")); err != nil {
			t.Fatal(err)
		}
	}
	for outcome, respond := range recursorOutcomes {
		asked := map[string]bool{}
		cfg := configWithRecursors(2, func(_ context.Context, q *dns.Msg, over Transport, _ string) (*dns.Msg, error) {
			asked[q.Question[0].Name] = true
			return respond(q, over), nil
		})
		for _, service := range []string{"direct.service.consul.", "chained.service.consul."} {
			clear(asked)
			r := mustReply(t, cfg, src, newQuery(service, dns.TypeSRV).SetEdns0(4096, false))
			if len(r.Answer) != 10 || len(asked) != maxRecursorQueries {
				t.Errorf("%s, %s: %d answers after asking for %v, want 10 after %d",
					outcome, service, len(r.Answer), asked, maxRecursorQueries)
			}
			wantSuccess := slices.Contains([]string{"no data", "no name", "address"}, outcome)
			r = mustReply(t, cfg, src, newQuery(service, dns.TypeA))
			if want := map[bool]int{false: dns.RcodeServerFailure}[wantSuccess]; r.Rcode != want {
				t.Errorf("%s, %s: got\n%v\nwant %s", outcome, service, r, dns.RcodeToString[want])
			}
		}
	}
}

func TestRandomStrategyAsksEachRecursorOnceInVaryingOrder(t *testing.T) {
	var asked []string
	cfg := configWithRecursors(3, func(_ context.Context, _ *dns.Msg, _ Transport, server string) (*dns.Msg, error) {
		asked = append(asked, server)
		return nil, errors.New("unreachable")
	})
	cfg.Recursion.Strategy = Random
	h, err := NewHandler(cfg, newMemorySource())
	if err != nil {
		t.Fatal(err)
	}
	orders, rng := map[string]bool{}, rand.New(rand.NewPCG(1, 1))
	for range 60 {
		asked = nil
		h.Reply(t.Context(), rng, newQuery("a.test.", dns.TypeA), UDP)
		orders[strings.Join(asked, " ")] = true
		if slices.Sort(asked); !slices.Equal(asked, h.cfg.Recursion.Servers) {
			t.Fatalf("asked %v, and the configuration has %v", asked, h.cfg.Recursion.Servers)
		}
	}
	if len(orders) != 6 {
		t.Errorf("got the orders %v, want all 6", orders)
	}
}

// A onceFailingSource fails the call at which *calls reaches 0.
type onceFailingSource struct {
	Source
	calls *int
}

func (s onceFailingSource) failure() error {
	if *s.calls--; *s.calls == 0 {
		return errors.New("no server")
	}
	return nil
}

func (s onceFailingSource) Node(ctx context.Context, dc, name string) (*catalog.Node, error) {
	if err := s.failure(); err != nil {
		return nil, err
	}
	return s.Source.Node(ctx, dc, name)
}

func (s onceFailingSource) Service(ctx context.Context, dc, name string) ([]catalog.Instance, error) {
	if err := s.failure(); err != nil {
		return nil, err
	}
	return s.Source.Service(ctx, dc, name)
}

func (s onceFailingSource) ByAddress(context.Context, string, netip.Addr) (AddressOwners, error) {
	return AddressOwners{}, s.failure()
}

func (s onceFailingSource) Datacenters(context.Context) ([]string, error) { return nil, s.failure() }

func (s onceFailingSource) Query(context.Context, *rand.Rand, string, string, catalog.QuerySource) (*QueryAnswer, error) {
	return nil, s.failure()
}

// A resolver would cache a negative answer, or one that is based on a guess.
func TestFailureOfAnyLookupIsServerFailure(t *testing.T) {
	src := sampleSource()
	src.addNode("dc1", &catalog.Node{Node: "alias", Address: "web.service.dc2.consul"}, "")
	for _, name := range []string{"n1.node.consul.", "alias.node.consul.", "web.service.consul.", "_web._udp.service.consul.",
		"web.service.dc2.consul.", "q.query.consul.", "service.dc2.consul.", "1.0.0.10.in-addr.arpa."} {
		for _, qtype := range []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeANY} {
			for n := 1; ; n++ {
				calls := n
				r := mustReply(t, DefaultConfig(), onceFailingSource{src, &calls}, newQuery(name, qtype))
				if calls > 0 && n > 1 {
					break
				}
				if r.Rcode != dns.RcodeServerFailure {
					t.Fatalf("lookup %d has failed, but the reply is\n%v", n, r)
				}
			}
		}
	}
}
