package world

import (
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
	"praetor/sim/scenario"
)

// stableCluster is a scenario prefix that starts a cluster whose members know each
// other.
const stableCluster = "servers 3 expect=3\nexpect leader n1 within 5s\nexpect members 3 alive within 5s\nwait 2s\n"

// Each case violates one of the invariants that the "progress" step checks.
func TestProgressChecksQuorumInvariants(t *testing.T) {
	testdepth.SkipIfShort(t, "runs a long scenario")
	for _, c := range []struct{ rule, text string }{
		{"a quorum elects a leader", "crash all\nrecover n1\nprogress\n"},
		{"a quorum elects a leader", "crash all\nrecover n1,n2\ncut n1 n2\n" + lateHealStep + "progress\n"},
		{"a quorum makes progress", "recover n3\ncut n3 n1 oneway=1\nwait 1s\nprogress\n"},
		{"quorum members see each other alive", "recover n1,n2,n3\nisolate n3\nwait 20s\nprogress\n"},
	} {
		sc, err := scenario.Parse("phases", stableCluster+c.text)
		if err != nil {
			t.Fatal(err)
		}
		if r, err := Play(sc, Options{Seed: 1}); err != nil || r.Failure == nil || r.Failure.Rule != c.rule {
			t.Errorf("error %v, failure %v; want a violation of %q", err, r.Failure, c.rule)
		}
	}
}

// lateHealStep is a trigger that heals all links 35 s after the first pre-vote request.
const lateHealStep = "when any says \"asks for pre-votes\", after 35s: heal\n"

// The partition lasts as long as in the second case of
// TestProgressChecksQuorumInvariants, but n1 and n2 cannot know each other's new
// addresses, so the election gets extra time.
func TestProgressAllowsTimeToDiscoverMovedServers(t *testing.T) {
	mustPass(t, stableCluster+"crash all\nmove n1\nmove n2\nrecover n1,n2\ncut n1 n2\n"+lateHealStep+"progress\n")
}

func TestQuorumPassingChecksCatalog(t *testing.T) {
	r := startCluster(t)
	r.quorum = r.groupHosts()
	if !r.quorumPassing()() {
		t.Error("quorumPassing = false with all servers healthy, want true")
	}
	r.hosts[2].crash()
	r.run(r.now + 20*time.Second)
	if r.quorumPassing()() {
		t.Error("quorumPassing = true with n3 down, want false")
	}
}

// Hosts outside the quorum keep their faults until "recover all".
func TestQuorumProgressesWhileOthersStayFaulty(t *testing.T) {
	mustPass(t, "servers 5 expect=5\nexpect leader within 5s\nexpect members 5 alive within 5s\nwait 2s\n"+
		"crash all\nisolate n4\ndisk n5 sync=400ms\nrecover n1,n2,n3\nprogress\n"+
		"expect down n4\nexpect down n5\nrecover all\nprogress\nquiet 30s\n")
}

// A quorum is a minimal majority and excludes servers that have lost their disks.
func TestPickQuorum(t *testing.T) {
	r := startCluster(t)
	seen := map[string]bool{}
	for line := range 50 {
		r.step.Line = line
		hs := r.pickQuorum()
		if len(hs) != 2 {
			t.Fatalf("quorum = %s, want two of the three servers", joinNames(hs))
		}
		seen[joinNames(hs)] = true
	}
	if len(seen) != 3 {
		t.Errorf("picked only %d of the three quorums: %v", len(seen), seen)
	}
	r.hosts[0].faults.bitRot = &injection{}
	if hs := r.pickQuorum(); joinNames(hs) != "n2,n3" {
		t.Errorf("quorum = %s after n1 lost its disk, want n2,n3", joinNames(hs))
	}
	r.hosts[1].faults.bitRot = &injection{}
	if hs := r.pickQuorum(); hs != nil {
		t.Errorf("quorum = %s with only n3 left, want none", joinNames(hs))
	}
}

// Recovery also cancels a trigger whose condition was met but whose delay has not
// expired.
func TestRecoverCancelsDelayedTriggers(t *testing.T) {
	mustPass(t, stableCluster+"when n1 appends, after 2s: crash n1\nput a 1\nrecover all\nwait 5s\nexpect leader n1\n")
}

// A server that is shutting down stops once it has transferred leadership. That may
// happen after the "recover" step, so the quorum must restart the server.
func TestQuorumSurvivesPendingShutdown(t *testing.T) {
	mustPass(t, stableCluster+"disk all sync=50ms\nresign n1\nrecover n1,n2\nprogress\nexpect members 3 alive within 5s\n")
}
