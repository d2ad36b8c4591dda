package world

import (
	"strings"
	"testing"

	"praetor/sim/fault"
	"praetor/sim/scenario"
)

func TestFaultWithoutEffectIsReported(t *testing.T) {
	w := newWorld(1, "", nil, false)
	inj := w.inject(fault.Drift)
	if err := w.ledger.Verdict(); err != nil {
		t.Errorf("Verdict() = %v before the fault fired, want nil", err)
	}
	inj.fire()
	if err := w.ledger.Verdict(); err == nil || !strings.Contains(err.Error(), "clock-drift") {
		t.Errorf("Verdict() = %v after the fault fired without effect, want a clock-drift error", err)
	}
	inj.recordEffect()
	if err := w.ledger.Verdict(); err != nil {
		t.Error(err)
	}
}

func TestFaultIsCountedOnce(t *testing.T) {
	w := newWorld(1, "", nil, false)
	inj := w.inject(fault.Cut)
	for range 3 {
		inj.fire()
		inj.recordEffect()
	}
	(*injection)(nil).recordEffect() // a link that is not cut
	if got := w.ledger.Rows()[fault.Cut]; got != (fault.Count{Kind: "cut", Configured: 1, Fired: 1, Effective: 1}) {
		t.Errorf("ledger row = %+v, want each count to be 1", got)
	}
}

// The step runs before the first leader is elected.
func TestLeaderFaultWaitsForLeader(t *testing.T) {
	sc, err := scenario.Parse("test", "servers 3 expect=3\nat 1ms crash leader\nwait 20s")
	if err != nil {
		t.Fatal(err)
	}
	r, err := Play(sc, Options{Seed: 1})
	if err != nil || r.Failure != nil {
		t.Fatal(err, r.Failure)
	}
	if got := r.Ledger.Rows()[fault.Crash]; got != (fault.Count{Kind: "crash", Configured: 1, Fired: 1, Effective: 1}) {
		t.Errorf("ledger row = %+v, want each count to be 1", got)
	}
	sc, _ = scenario.Parse("test", "server n1\ncrash leader\nwait 20s") // the cluster is never bootstrapped
	r, err = Play(sc, Options{Seed: 1})
	if got := r.Ledger.Rows()[fault.Crash]; err != nil || got != (fault.Count{Kind: "crash", Configured: 1, Fired: 0, Effective: 0}) {
		t.Errorf("ledger row = %+v, error %v; want a fault that never fired", got, err)
	}
}

// A built-in scenario fails if it requests a fault that never fires, because it then
// does not test what it claims to. Other scenarios, such as random ones, may request
// such faults.
func TestBuiltInScenarioMustFireAllFaults(t *testing.T) {
	for _, text := range []string{
		"servers 1 bootstrap=1\nwait 1s\nkill n1\nkill n1\nrestart n1\n", // n1 is already down at the second kill
		"servers 1 bootstrap=1\nwait 1s\n",
	} {
		for text, hasUnfiredFault := range map[string]bool{
			text: false, text + "doom n1 at=install\nwait 1s\n": true, "when n1 snapshots: kill it\n" + text: true,
		} {
			s, err := scenario.Parse("kept", text)
			if err != nil {
				t.Fatal(err)
			}
			for _, s.Kept = range []bool{false, true} {
				r, err := Play(s, Options{Seed: 1})
				if err != nil {
					t.Fatal(err)
				}
				if failed := r.Failure != nil; failed != (hasUnfiredFault && s.Kept) {
					t.Errorf("Kept=%v, scenario %q: unexpected result, failure = %v", s.Kept, text, r.Failure)
				}
			}
		}
	}
}
