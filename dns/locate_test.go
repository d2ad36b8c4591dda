package dns

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"praetor/catalog"
)

// oneServiceSource is a Source with the service "web" on n1. Lookups of the service
// "failing" return an error.
type oneServiceSource struct{}

func (oneServiceSource) Node(context.Context, string, string) (*catalog.Node, error) { return nil, nil }
func (oneServiceSource) ByAddress(context.Context, string, netip.Addr) (AddressOwners, error) {
	return AddressOwners{}, nil
}
func (oneServiceSource) Query(context.Context, *rand.Rand, string, string, catalog.QuerySource) (*QueryAnswer, error) {
	return nil, nil
}
func (oneServiceSource) Datacenters(context.Context) ([]string, error) { return []string{"dc1"}, nil }

func (oneServiceSource) Service(_ context.Context, _, name string) ([]catalog.Instance, error) {
	switch name {
	case "failing":
		return nil, errors.New("temporarily unavailable")
	case "web":
		return []catalog.Instance{{
			Node:    &catalog.Node{Node: "n1", Address: "10.0.0.1"},
			Service: &catalog.Service{Service: "web", Port: 80, Weights: catalog.Weights{Passing: 1, Warning: 1}},
		}}, nil
	}
	return nil, nil
}

func TestLocateDistinguishesMissingServiceFromFailure(t *testing.T) {
	h, err := NewHandler(DefaultConfig(), oneServiceSource{})
	if err != nil {
		t.Fatal(err)
	}
	for service, want := range map[string]struct {
		places []Place
		err    error
	}{
		"web":     {[]Place{{"n1", 80}}, nil},
		"none":    {nil, nil},
		"failing": {nil, ErrServerFailure},
	} {
		got, err := h.Locate(t.Context(), rand.New(rand.NewPCG(1, 1)), service)
		if !slices.Equal(got, want.places) || err != want.err {
			t.Errorf("Locate(%s) = %v, %v; want %v, %v", service, got, err, want.places, want.err)
		}
	}
}
