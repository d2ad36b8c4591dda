package localcatalog

import (
	"testing"
	"time"

	"praetor/catalog"
)

// Some clients re-register their service on every deployment. The service must still be
// deregistered if its check stays critical.
func TestRegisteringAgainDoesNotDelayDeregistration(t *testing.T) {
	s := newHarness(Config{}).state
	def := func(notes string) Service {
		return Service{Spec: catalog.Service{Service: "web"}, Checks: []Check{{
			Name: "alive", Notes: notes, Probe: Probe{Kind: KindTTL, TTL: time.Hour}, Policy: Policy{DeregisterAfter: 10 * time.Minute}}}}
	}
	for i, notes := range []string{"first", "second", "third"} {
		if err := s.AddService(time.Duration(i)*4*time.Minute, def(notes), false); err != nil {
			t.Fatal(err)
		}
	}
	if s.Tick(10*time.Minute - 1); len(s.Services()) != 1 {
		t.Error("service was deregistered before its deadline")
	}
	if s.Tick(10 * time.Minute); len(s.Services()) != 0 {
		t.Error("service was not deregistered at its deadline")
	}
}

// newCriticalAgent returns an agent with one service whose only check starts out
// critical. The service is deregistered after the given duration.
func newCriticalAgent(t *testing.T, probe Probe, after time.Duration) *State {
	t.Helper()
	s := newHarness(Config{}).state
	if err := s.AddService(0, criticalService(probe, after), false); err != nil {
		t.Fatal(err)
	}
	return s
}

func criticalService(probe Probe, after time.Duration) Service {
	return Service{
		Spec: catalog.Service{Service: "web"}, Checks: []Check{{ID: "alive", Probe: probe, Policy: Policy{DeregisterAfter: after}}},
	}
}

var oneHourTTL = Probe{Kind: KindTTL, TTL: time.Hour}

func TestChangingDeregisterAfterKeepsStartTime(t *testing.T) {
	s := newCriticalAgent(t, oneHourTTL, time.Minute)
	if err := s.AddService(30*time.Second, criticalService(oneHourTTL, 5*time.Minute), false); err != nil {
		t.Fatal(err)
	}
	if s.Tick(5*time.Minute - 1); len(s.Services()) != 1 {
		t.Error("service was deregistered before its deadline")
	}
	if s.Tick(5 * time.Minute); len(s.Services()) != 0 {
		t.Error("service was not deregistered at its deadline")
	}
}

// An agent that was paused does not know the current state of its services.
func TestPausedAgentRerunsChecksBeforeDeregistering(t *testing.T) {
	tcp := Probe{Kind: KindTCP, Target: "127.0.0.1:1", Interval: 10 * time.Second, Timeout: time.Second}
	for _, healthy := range []bool{true, false} {
		s := newCriticalAgent(t, tcp, 2*time.Minute)
		if s.Tick(time.Hour); len(s.Services()) != 1 {
			t.Fatal("service was deregistered before its check ran again")
		}
		status := catalog.Critical
		if healthy {
			status = catalog.Passing
		}
		if err := s.SetCheck(time.Hour+10*time.Second, "alive", status, ""); err != nil {
			t.Fatal(err)
		}
		s.Tick(time.Hour + time.Minute)
		if registered := len(s.Services()) == 1; registered != healthy {
			t.Errorf("check passing = %v, service registered = %v; want them equal", healthy, registered)
		}
	}
}
