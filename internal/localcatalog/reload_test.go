package localcatalog

import (
	"testing"
	"time"

	"praetor/catalog"
)

func TestReloadRestartsOnlyChangedTTLs(t *testing.T) {
	ttl := func(id string, d time.Duration) Check {
		return Check{ID: id, Status: catalog.Passing, Probe: Probe{Kind: KindTTL, TTL: d}}
	}
	s := New(0, Config{})
	load := func(now, changedTTL time.Duration) {
		web := Service{Spec: catalog.Service{Service: "web"}, Checks: []Check{ttl("inside", time.Minute)}}
		if errs := s.ReplaceFileDefinitions(now, []Service{web},
			[]Check{ttl("same", time.Minute), ttl("changed", changedTTL)}); errs != nil {
			t.Fatal(errs)
		}
	}
	load(0, time.Minute)
	load(50*time.Second, 30*time.Second)
	s.Tick(time.Minute)
	for id, want := range map[string]string{"inside": catalog.Critical, "same": catalog.Critical, "changed": catalog.Passing} {
		if got := s.checks[id].status; got != want {
			t.Errorf("check %s is %s, want %s", id, got, want)
		}
	}
}
