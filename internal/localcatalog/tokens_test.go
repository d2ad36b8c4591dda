package localcatalog

import (
	"math/rand/v2"
	"testing"

	"praetor/catalog"
)

func TestRemovalIsWrittenAfterPartialFetch(t *testing.T) {
	s := New(0, Config{Node: catalog.Node{Node: "n1"}, Rand: rand.New(rand.NewPCG(1, 1))})
	if err := s.AddService(0, Service{Spec: catalog.Service{Service: "web"}}, false); err != nil {
		t.Fatal(err)
	}
	s.RemoveService(0, "web")
	s.FetchDone(0, s.Effects(0).Calls[0].ID, View{Node: &s.cfg.Node, Partial: true}, nil)
	if calls := s.Effects(0).Calls; len(calls) != 1 || calls[0].Deregistration.ServiceID != "web" {
		t.Errorf("calls = %+v, want one deregistration of web", calls)
	}
}
