package localcatalog

import (
	"math/rand/v2"
	"testing"
	"time"

	"praetor/catalog"
)

func TestOnlyRegisteredAndHealthyInstanceIsUp(t *testing.T) {
	s := New(0, Config{Node: catalog.Node{Node: "n1", Address: "10.0.0.1"}, Rand: rand.New(rand.NewPCG(1, 2))})
	critical := []Check{{Probe: Probe{Kind: KindTTL, TTL: time.Minute}}}
	for name, checks := range map[string][]Check{"web": nil, "removed": nil, "failing": critical} {
		if err := s.AddService(0, Service{Spec: catalog.Service{Service: name, Port: 80}, Checks: checks}, false); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.RemoveService(0, "removed"); err != nil {
		t.Fatal(err)
	}
	if !s.IsUp(&catalog.Service{ID: "web", Port: 80}) {
		t.Error("web is not up")
	}
	for _, gone := range []catalog.Service{
		{ID: "web", Port: 81}, {ID: "web", Address: "10.0.0.2", Port: 80},
		{ID: "removed", Port: 80}, {ID: "failing", Port: 80}, {ID: "unknown", Port: 80},
	} {
		if s.IsUp(&gone) {
			t.Errorf("%s at %s:%d is up", gone.ID, gone.Address, gone.Port)
		}
	}
}
