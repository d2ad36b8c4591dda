package world

import (
	"testing"
	"time"

	"praetor/sim/scenario"
)

// stableCluster is a cluster whose members know each other.
const stableCluster = "servers 3 expect=3\nexpect leader n1 within 5s\nexpect members 3 alive within 5s\nwait 2s\n"

// TestProgressChecksQuorumInvariants breaks each promise once.
func TestProgressChecksQuorumInvariants(t *testing.T) {
	for _, c := range []struct{ rule, text string }{
		{"a quorum elects a leader", "crash all\nrecover n1\nprogress\n"},
		{"a quorum elects a leader", "crash all\nrecover n1,n2\ncut n1 n2\n" + healsLate + "progress\n"},
		{"a quorum makes progress", "recover n3\ncut n3 n1 oneway=1\nwait 1s\nprogress\n"},
		{"a quorum sees itself alive", "recover n1,n2,n3\nisolate n3\nwait 20s\nprogress\n"},
	} {
		sc, err := scenario.Parse("phases", stableCluster+c.text)
		if err != nil {
			t.Fatal(err)
		}
		if r, err := Play(sc, Options{Seed: 1}); err != nil || r.Failure == nil || r.Failure.Rule != c.rule {
			t.Errorf("%v %v, want %q", err, r.Failure, c.rule)
		}
	}
}

// healsLate ends all cuts half a minute and more after somebody asked in vain for
// votes.
const healsLate = "when any says \"asks for pre-votes\", after 35s: heal\n"

// TestProgressAllowsTimeToDiscoverMovedServers: the network is cut for as long as in the
// test above, but nobody can know the address that n1 and n2 have now.
func TestProgressAllowsTimeToDiscoverMovedServers(t *testing.T) {
	mustPass(t, stableCluster+"crash all\nmove n1\nmove n2\nrecover n1,n2\ncut n1 n2\n"+healsLate+"progress\n")
}

func TestQuorumPassingChecksCatalog(t *testing.T) {
	p := startCluster(t)
	p.quorum = p.members()
	if !p.quorumPassing()() {
		t.Error("all are well, and the catalog does not say so")
	}
	p.hosts[2].crash()
	p.run(p.now + 20*time.Second)
	if p.quorumPassing()() {
		t.Error("n3 is down, and nobody minds")
	}
}

// TestQuorumProgressesWhileOthersStayFaulty: what is not of the quorum is as
// it was, until all recover.
func TestQuorumProgressesWhileOthersStayFaulty(t *testing.T) {
	mustPass(t, "servers 5 expect=5\nexpect leader within 5s\nexpect members 5 alive within 5s\nwait 2s\n"+
		"crash all\nisolate n4\ndisk n5 sync=400ms\nrecover n1,n2,n3\nprogress\n"+
		"expect down n4\nexpect down n5\nrecover all\nprogress\nquiet 30s\n")
}

// TestPickQuorum: of four voters it takes three,
// and of those that have lost their disk none.
func TestPickQuorum(t *testing.T) {
	p := startCluster(t)
	seen := map[string]bool{}
	for line := range 50 {
		p.step.Line = line
		hs := p.pickQuorum()
		if len(hs) != 2 {
			t.Fatalf("quorum %s of three", joinNames(hs))
		}
		seen[joinNames(hs)] = true
	}
	if len(seen) != 3 {
		t.Errorf("drew %d of the three quorums: %v", len(seen), seen)
	}
	p.hosts[0].faults.bitRot = &injection{}
	if hs := p.pickQuorum(); joinNames(hs) != "n2,n3" {
		t.Errorf("quorum %s, and n1 has lost its disk", joinNames(hs))
	}
	p.hosts[1].faults.bitRot = &injection{}
	if hs := p.pickQuorum(); hs != nil {
		t.Errorf("quorum %s of n3 alone", joinNames(hs))
	}
}

// TestRecoverCancelsDelayedTriggers: a trap that was sprung and waits for its
// delay belongs to the time of the faults.
func TestRecoverCancelsDelayedTriggers(t *testing.T) {
	mustPass(t, stableCluster+"when n1 appends, after 2s: crash n1\nput a 1\nrecover all\nwait 5s\nexpect leader n1\n")
}

// TestQuorumSurvivesPendingShutdown: the server stops when it has
// handed over, which may be after the recovery.
func TestQuorumSurvivesPendingShutdown(t *testing.T) {
	mustPass(t, stableCluster+"disk all sync=50ms\nresign n1\nrecover n1,n2\nprogress\nexpect members 3 alive within 5s\n")
}
