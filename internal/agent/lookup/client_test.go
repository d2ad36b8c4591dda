package lookup

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/lib/entropy"
)

type finderFunc func(context.Context, Request) (Answer, error)

func (f finderFunc) Lookup(ctx context.Context, r Request) (Answer, error) { return f(ctx, r) }

func TestRequestAndAnswerCrossTheServerPort(t *testing.T) {
	ip, instances := netip.MustParseAddr("2001:db8::1"), testInstances()
	source := catalog.QuerySource{Node: "c 1", Addr: ip, Limit: 3, IPv6: true}
	for _, tc := range []struct {
		r Request
		a Answer
	}{
		{Request{Subject: Subject{Kind: Service, Name: "a/../b?c%"}}, Answer{Instances: instances}},
		{
			Request{Subject: Subject{Kind: Service, Name: "web"}, Limit: 1,
				Filter: catalog.Filter{Health: catalog.AllPassing, Tags: []string{"a&b=c"}, IPv6: true}},
			Answer{Instances: instances[:1], Partial: true},
		},
		{Request{Subject: Subject{Kind: Node, Name: "n1"}, MaxStale: time.Hour}, Answer{Node: instances[0].Node, Age: time.Second}},
		{Request{Subject: Subject{Kind: Node, Name: "none"}}, Answer{}},
		{Request{Subject: Subject{Kind: Address, Address: ip}}, Answer{Owners: dns.AddressOwners{Services: []string{"web"}}}},
		{Request{Subject: Subject{Kind: Query, Name: "geo&x"}, Limit: 3, Client: source}, Answer{Query: &dns.QueryAnswer{Service: "web"}}},
	} {
		tc.r.Datacenter, tc.r.Token = "dc1", access.Credential{Secret: "s", Origin: "acl.tokens.dns"}
		h := Handler(finderFunc(func(_ context.Context, got Request) (Answer, error) {
			if d := cmp.Diff(tc.r, got, cmpopts.EquateComparable(Subject{}, netip.Addr{}), cmpopts.IgnoreUnexported(got),
				cmpopts.IgnoreFields(got, "Rand")); d != "" {
				t.Errorf("request (-sent +received):\n%s", d)
			}
			return tc.a, nil
		}), "dc1", entropy.Source{})
		got, err := Client{"dc1", server{h}}.Lookup(t.Context(), tc.r)
		if d := cmp.Diff(tc.a, got, answerFields); err != nil || d != "" {
			t.Errorf("%+v: error %v, answer (-sent +received):\n%s", tc.r, err, d)
		}
	}
}

// The agents of the first release send no parameters and no limit on staleness.
func TestBareRequestAsksForEverything(t *testing.T) {
	r, ok := decodeRequest(httptest.NewRequest("GET", "/internal/service/web", nil))
	if !ok || r.Kind != Service || r.Name != "web" || r.Limit != 0 || r.MaxStale != anyAge {
		t.Errorf("got %+v, %v", r, ok)
	}
}

func TestErrorsKeepTheirTypeAcrossTheServerPort(t *testing.T) {
	for _, sent := range []error{acl.ErrNotFound, fmt.Errorf("%w: no", acl.ErrDenied), errors.New("no leader")} {
		h := Handler(finderFunc(func(context.Context, Request) (Answer, error) { return Answer{}, sent }), "dc1", entropy.Source{})
		_, err := source(Client{"dc1", server{h}}, "").Service(t.Context(), "dc1", "web")
		for _, target := range []error{acl.ErrNotFound, acl.ErrDenied} {
			if err == nil || errors.Is(err, target) != errors.Is(sent, target) {
				t.Errorf("sent %q, received %v", sent, err)
			}
		}
	}
}
