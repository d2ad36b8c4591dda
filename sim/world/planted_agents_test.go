package world

import (
	"testing"
	"time"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/dev/testdepth"
	"praetor/internal/local"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/raft"
	"praetor/sim/check"
	"praetor/sim/scenario"
	"praetor/swim"
)

// The tests of this file plant, one for each rule about agents, what the rule
// is there to see.

// withAgent returns a world in which three servers and the agent a1 run, on
// which the service web is registered.
func withAgent(t *testing.T, extraSteps string) *runner {
	t.Helper()
	sc, err := scenario.Parse("agent", "servers 3 expect=3\nagents 1\nexpect leader n1 within 5s\nexpect members 4 alive within 5s\n"+
		"register a1 web every=1s\nexpect service web 1 within 5s\nwait 2s\n"+extraSteps)
	if err != nil {
		t.Fatal(err)
	}
	p := &runner{world: newWorld(1, "", nil, false), scenario: sc}
	if err := p.runSteps(); err != nil || p.failed != nil {
		t.Fatal(err, p.failed)
	}
	return p
}

// setCalmFor lets a world believe that nothing has gone wrong for long.
func (p *runner) setCalmFor(d time.Duration) { p.disturbedAt = p.now - d }

var webQuery = catalog.Query{Name: "q", Service: catalog.ServiceQuery{Service: "web"}}

// agentViolations are what breaks each rule about agents: a story, and then what the
// world would never do.
var agentViolations = []struct {
	rule, steps string
	plant       func(p *runner, agent *host)
}{
	{"agent and catalog agree", "catalog-register a1 stray status=passing\nwait 1s\n", func(p *runner, _ *host) { p.check.Services.Quiet() }},
	{"an agent knows what was registered with it", "", func(p *runner, a *host) {
		a.app("web").registeredAt = 0
		p.check.Services.Quiet()
	}},
	{"an agent knows how its services are", "turn a1 web critical\n", func(p *runner, _ *host) { p.check.Services.Quiet() }},
	{"no agent deregisters a service that is registered with it", "", func(p *runner, a *host) {
		p.check.Services.Calls(a.proc, local.Call{Kind: local.Deregister, Deregistration: catalog.Deregistration{Node: "a1", ServiceID: "web"}})
	}},
	{"no flap deregisters a healthy service", "", func(_ *runner, a *host) { a.onReaped("web") }},

	{"DNS answers what the catalog says", "", func(p *runner, _ *host) {
		p.check.Discovery.LookedUp(p.hosts[0], "web", p.now, check.Answer{})
	}},
	{"DNS answers", "", func(p *runner, a *host) {
		p.setCalmFor(2 * check.BoundCalm)
		p.check.Discovery.LookedUp(a, "web", p.now, check.Answer{Err: dns.ErrServerFailure})
	}},
	{"DNS answers every healthy instance", "wait 10s\n", func(p *runner, a *host) {
		p.setCalmFor(2 * check.BoundCalm)
		p.check.Discovery.LookedUp(a, "web", p.now, check.Answer{})
	}},
	{"DNS never answers a critical instance for long", "turn a1 web critical\nwait 10s\n", func(p *runner, a *host) {
		p.setCalmFor(2 * check.BoundCalm)
		p.check.Discovery.LookedUp(a, "web", p.now, check.Answer{Places: []dns.Place{{Node: "a1", Port: uint16(a.app("web").def.Spec.Port)}}})
	}},

	{"a query answers what the catalog says", "wait 10s\n", func(p *runner, _ *host) {
		p.check.Discovery.Executed(p.hosts[0], p.hosts[0].proc.server.View(), &webQuery, p.now, check.Answer{})
	}},
	{"a query never gives a critical instance for long", "wait 10s\n", func(p *runner, a *host) {
		p.setCalmFor(2 * check.BoundCalm)
		a.app("web").status, a.app("web").since = catalog.Critical, 0 // and nobody has noticed
		web := dns.Place{Node: "a1", Port: uint16(a.app("web").def.Spec.Port)}
		p.check.Discovery.Executed(p.hosts[0], p.hosts[0].proc.server.View(), &webQuery, p.now+time.Hour, check.Answer{Places: []dns.Place{web}})
	}},
	{"a query ends with its session", "session s1\nquery q web session=s1\nwait 1s\n", func(p *runner, _ *host) {
		v := *p.hosts[0].proc.server.View()
		v.KV = kv.New()
		p.check.Discovery.Bound(p.hosts[0], &v)
	}},

	{"a user event is taken in once", "", func(p *runner, a *host) {
		p.check.UserEvents.Took(a.proc, []swim.UserEvent{{Name: "deploy"}, {Name: "deploy"}})
	}},
	{"a user event reaches everybody", "", func(p *runner, _ *host) {
		p.check.UserEvents.Fired(p.hosts[0].proc, swim.UserEvent{Name: "deploy"}) // but nobody hears of it
		p.run(p.now + 15*time.Second)
		p.check.UserEvents.Quiet()
	}},
	{"only a member raises its incarnation", "", func(p *runner, _ *host) {
		p.check.News(p.hosts[0].proc, []swim.Event{{Kind: swim.Updated, Member: swim.Member{Name: "a1", Incarnation: 99}}})
	}},
	{"no member rises from the dead", "", func(p *runner, a *host) {
		p.check.News(p.hosts[0].proc, []swim.Event{{Kind: swim.Updated, Member: swim.Member{Name: "a1", ID: "a1", State: swim.Dead}}})
		p.check.News(p.hosts[0].proc, []swim.Event{{Kind: swim.Joined, Member: swim.Member{Name: "a1", ID: "a1"}}})
	}},
	{"no member rises from the dead", "", func(p *runner, a *host) {
		p.check.News(p.hosts[0].proc, []swim.Event{{Kind: swim.Reaped, Member: swim.Member{Name: "a1", ID: "a1", State: swim.Left}}})
		a.crash() // so that it must be somebody's old list that raises it
		p.check.News(p.hosts[0].proc, []swim.Event{{Kind: swim.Joined, Member: swim.Member{Name: "a1", ID: "a1"}}})
	}},
	{"nobody who is well is declared dead", "wait 120s\n", func(p *runner, _ *host) {
		p.check.News(p.hosts[0].proc, []swim.Event{{Kind: swim.Failed, Member: swim.Member{Name: "a1", ID: "a1", State: swim.Dead}}})
	}},
	{"the dead are seen dead", "", func(p *runner, a *host) {
		a.crash()
		p.check.Liveness.Seen(a, p.now)
	}},
	{"the living are seen alive", "isolate a1\nwait 40s\n", func(p *runner, a *host) { p.check.Liveness.Seen(a, p.now) }},

	{"no live voter is taken out", "", func(p *runner, _ *host) {
		p.fakeStatus(p.hosts[0], func(st *server.Status) {
			st.ConfigIndex++
			st.Config = raft.Configuration{Voters: st.Config.Voters[:2]}
		})
	}},
	{"a node that has not left stays in the catalog", "", func(p *runner, _ *host) {
		p.hosts[0].proc.submit(state.DeregisterCommand(catalog.Deregistration{Node: "a1"}), func(server.Response) {})
		p.run(p.now + time.Second)
	}},
	{"whom gossip has given up is critical in the catalog", "crash a1\nexpect health a1 critical within 30s\n", func(p *runner, _ *host) {
		p.hosts[0].proc.submit(state.RegisterCommand(catalog.Registration{
			Node: catalog.Node{Node: "a1"}, SkipNodeUpdate: true,
			Checks: []catalog.Check{{Node: "a1", CheckID: catalog.SerfHealth, Status: catalog.Passing}},
		}), func(server.Response) {})
		m, _ := p.hosts[0].proc.core.Member("a1")
		p.check.News(p.hosts[0].proc, []swim.Event{{Kind: swim.Failed, Member: m}})
		p.run(p.now + 10*time.Second)
	}},
}

func TestAgentInvariantsDetectViolations(t *testing.T) {
	for _, c := range agentViolations {
		t.Run(c.rule, func(t *testing.T) {
			p := withAgent(t, c.steps)
			c.plant(p, p.hostNamed("a1"))
			p.wantFailure(t, c.rule)
		})
	}
}

// TestFlappingLinkIsHarmless: every 3 s an agent is cut off,
// for 3 s. No healthy service is deregistered, and no queue grows.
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
			t.Errorf("seed %d: %v %v", seed, err, r.Failure)
		}
	}
}
