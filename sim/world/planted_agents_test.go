package world

import (
	"testing"
	"time"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/dev/testdepth"
	"praetor/internal/server"
	"praetor/raft"
	"praetor/sim/check"
	"praetor/sim/scenario"
	"praetor/swim"
)

// The tests in this file check the invariants about agents that are never the first to
// catch a bug of package sim/bugs in a random run.

// startClusterWithAgent returns a world with three running servers and the client agent
// a1, which has the service web registered. It also runs the extra steps.
func startClusterWithAgent(t *testing.T, extraSteps string) *runner {
	t.Helper()
	sc, err := scenario.Parse("agent", "servers 3 expect=3\nagents 1\nexpect leader n1 within 5s\nexpect members 4 alive within 5s\n"+
		"register a1 web every=1s\nexpect service web 1 within 5s\nwait 2s\n"+extraSteps)
	if err != nil {
		t.Fatal(err)
	}
	r := &runner{world: newWorld(1, "", nil, false), scenario: sc}
	if err := r.runSteps(); err != nil || r.failed != nil {
		t.Fatal(err, r.failed)
	}
	return r
}

// setStableFor pretends that the last fault occurred d ago.
func (r *runner) setStableFor(d time.Duration) { r.disturbedAt = r.now - d }

var webQuery = catalog.Query{Name: "q", Service: catalog.ServiceQuery{Service: "web"}}

// agentViolations lists a violation of each of these invariants. Each entry has
// scenario steps to run first, and a function that then fakes incorrect behavior.
var agentViolations = []struct {
	rule, steps string
	plant       func(r *runner, agent *host)
}{
	{"agent and catalog agree", "catalog-register a1 stray status=passing\nwait 1s\n",
		func(r *runner, _ *host) { r.check.Services.Quiet() }},

	{"DNS stays available", "", func(r *runner, a *host) {
		r.setStableFor(2 * check.BoundStable)
		r.check.Discovery.LookedUp(a, "web", r.now, check.Answer{Err: dns.ErrServerFailure})
	}},
	{"DNS returns every healthy instance", "wait 10s\n", func(r *runner, a *host) {
		r.setStableFor(2 * check.BoundStable)
		r.check.Discovery.LookedUp(a, "web", r.now, check.Answer{})
	}},
	{"DNS stops returning critical instances", "turn a1 web critical\nwait 10s\n", func(r *runner, a *host) {
		r.setStableFor(2 * check.BoundStable)
		r.check.Discovery.LookedUp(a, "web", r.now, check.Answer{
			Places: []dns.Place{{Node: "a1", Port: uint16(a.app("web").def.Spec.Port)}},
		})
	}},

	{"prepared queries stop returning critical instances", "wait 10s\n", func(r *runner, a *host) {
		r.setStableFor(2 * check.BoundStable)
		a.app("web").status, a.app("web").since = catalog.Critical, 0 // without the agent noticing
		web := dns.Place{Node: "a1", Port: uint16(a.app("web").def.Spec.Port)}
		r.check.Discovery.Executed(r.hosts[0], r.hosts[0].proc.server.View(), &webQuery,
			r.now+time.Hour, check.Answer{Places: []dns.Place{web}})
	}},

	{"dead members are not resurrected", "", func(r *runner, a *host) {
		r.check.News(r.hosts[0].proc, []swim.Event{{Kind: swim.Updated, Member: swim.Member{Name: "a1", ID: "a1", State: swim.Dead}}})
		r.check.News(r.hosts[0].proc, []swim.Event{{Kind: swim.Joined, Member: swim.Member{Name: "a1", ID: "a1"}}})
	}},
	{"dead members are not resurrected", "", func(r *runner, a *host) {
		r.check.News(r.hosts[0].proc, []swim.Event{{Kind: swim.Reaped, Member: swim.Member{Name: "a1", ID: "a1", State: swim.Left}}})
		a.crash() // so only another member's stale list can revive it
		r.check.News(r.hosts[0].proc, []swim.Event{{Kind: swim.Joined, Member: swim.Member{Name: "a1", ID: "a1"}}})
	}},
	{"crashed members are eventually detected", "", func(r *runner, a *host) {
		a.crash()
		r.check.Liveness.Seen(a, r.now)
	}},

	{"no live voter is removed", "", func(r *runner, _ *host) {
		r.fakeStatus(r.hosts[0], func(st *server.Status) {
			st.ConfigIndex++
			st.Config = raft.Configuration{Voters: st.Config.Voters[:2]}
		})
	}},
}

func TestAgentInvariantsDetectViolations(t *testing.T) {
	testdepth.SkipIfShort(t, "runs many scenarios")
	for _, c := range agentViolations {
		t.Run(c.rule, func(t *testing.T) {
			r := startClusterWithAgent(t, c.steps)
			c.plant(r, r.hostNamed("a1"))
			r.wantFailure(t, c.rule)
		})
	}
}

// An agent is alternately isolated and reconnected for 3 s each, for ten minutes. No
// healthy service may be deregistered, and no queue may grow.
func TestFlappingLinkIsHarmless(t *testing.T) {
	testdepth.SkipIfShort(t, "it simulates ten minutes")
	sc, err := scenario.Parse("flapping", `
servers 3 expect=3
agents 3
expect leader within 5s
expect members 6 alive within 5s
services 6
register agents web
expect service web 3 within 10s
flap a1 every=3s for 10m
expect queues 20 for 10m
expect registered web 3
expect queues 2 within 20s
expect service web 3 within 60s
quiet 95s
`)
	if err != nil {
		t.Fatal(err)
	}
	for seed := uint64(1); seed <= 2; seed++ {
		if r, err := Play(sc, Options{Seed: seed}); err != nil || r.Failure != nil {
			t.Errorf("seed %d: error %v, failure %v", seed, err, r.Failure)
		}
	}
}
