package world

import (
	"testing"
	"time"

	"praetor/internal/server"
	"praetor/raft"
	"praetor/sim/fault"
	"praetor/sim/scenario"
)

// mustPass runs a scenario with five seeds and fails the test if any run fails.
func mustPass(t *testing.T, text string) {
	t.Helper()
	sc, err := scenario.Parse("test", text)
	if err != nil {
		t.Fatal(err)
	}
	for seed := uint64(1); seed <= 5; seed++ {
		if r, err := Play(sc, Options{Seed: seed}); err != nil || r.Failure != nil {
			t.Fatalf("seed %d: error %v, failure %v", seed, err, r.Failure)
		}
	}
}

// threeServers is a scenario prefix that starts a cluster. Its leader is n1, because
// the server with the lowest ID bootstraps. The final wait lets pending gossip updates
// finish spreading.
const threeServers = `
servers 3 expect=3
expect leader n1 within 5s
expect members 3 alive within 5s
wait 2s
`

func TestStalledMessagesArriveAfterHeal(t *testing.T) {
	mustPass(t, threeServers+`
cut n2 n1 oneway=1
put a 1 via n2 nowait=1
wait 1s
expect no key a
heal
expect key a 1 within 2s
`)
}

func TestStalledMessagesTimeOut(t *testing.T) {
	mustPass(t, threeServers+`
cut n2 n1 oneway=1
put a 1 via n2 nowait=1 outcome=unknown
expect no key a for 13s
heal
expect no key a for 10s
`)
}

func TestForwardToKilledServerHasUnknownOutcome(t *testing.T) {
	mustPass(t, threeServers+"kill n1\nput a 1 via n2 outcome=unknown within 10ms\n")
}

func TestUndeliveredForwardWaitsForNextLeader(t *testing.T) {
	mustPass(t, threeServers+"kill n1\nwait 70ms\nput a 1 via n2 outcome=ok within 3s\n")
}

func TestPendingRequestFailsWhenServerIsKilled(t *testing.T) {
	mustPass(t, threeServers+"isolate n2\nput b 2 via n2 nowait=1 outcome=unknown\nkill n2\nheal\nput a 1 via n1\n")
}

// Messages on a connection stay in order even if individual packets are delayed or
// lost.
func TestConnectionPreservesOrder(t *testing.T) {
	r := startCluster(t)
	r.net.base = profile{delay: time.Millisecond, jitter: 50 * time.Millisecond, rates: [fault.NetworkRates]fault.PPM{fault.Loss: 200_000}}
	c := r.hosts[0].proc.connTo(r.hosts[2])
	if c.state != connOpen {
		t.Fatalf("connection state = %d, want connOpen", c.state)
	}
	overtaken := false
	for range 200 {
		latency := c.outbound().reliableLatency("append", 100)
		c.transmit(server.PeerMessage{Body: server.PeerBody{Raft: &raft.Message{From: "n1", To: "n3", Body: raft.StaleTerm{}}}})
		n := c.inFlight.len()
		if n > 1 && c.inFlight.all()[n-1].at < c.inFlight.all()[n-2].at {
			t.Fatalf("frame %d arrives at %v, before its predecessor at %v", n, c.inFlight.all()[n-1].at, c.inFlight.all()[n-2].at)
		}
		overtaken = overtaken || n > 1 && r.now+latency < c.inFlight.all()[n-2].at
	}
	if !overtaken {
		t.Error("no packet would have overtaken another: the test did not exercise reordering")
	}
}

// The mean latency of a link matches its profile.
func TestMeanLatencyMatchesProfile(t *testing.T) {
	w := newWorld(1, "", nil, false)
	w.net.base = profile{delay: time.Millisecond, jitter: 2 * time.Millisecond}
	l := newLink(w.addHost("a", spec{}), w.addHost("b", spec{}))
	const samples = 200_000
	var sum time.Duration
	for range samples {
		sum += l.latency(100)
	}
	if mean := sum / samples; mean < 1900*time.Microsecond || mean > 2100*time.Microsecond {
		t.Errorf("mean latency %v, want 2ms", mean)
	}
}
