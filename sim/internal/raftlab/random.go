package raftlab

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"praetor/sim/kernel"
	"praetor/sim/scenario"
)

// A generator writes a random scenario.
type generator struct {
	*rand.Rand
	servers int
	writes  int
	text    strings.Builder
}

// An action is something that can happen in the runs of a stage and of all later ones.
type action struct {
	from stage
	add  func(*generator)
}

var actions = []action{
	{elections, func(g *generator) { g.line("isolate leader") }},
	{elections, func(g *generator) { g.line("heal"); g.line("isolate %s", g.target()) }},
	{elections, (*generator).partition},
	{elections, func(g *generator) { g.line("cut %s %s%s", g.host(), pick(g, "", "-> "), g.host()) }},
	{elections, func(g *generator) { g.line("clog %s -> %s", g.host(), g.target()) }},
	{elections, func(g *generator) { g.line("heal %s", g.host()) }},
	{elections, (*generator).network},
	{elections, func(g *generator) { g.line("clock %s drift=%d", g.host(), pick(g, -500_000, 0, 1_000_000)) }},
	{elections, func(g *generator) { g.line("when any leads%s: isolate it", g.delay()) }},
	{replication, func(g *generator) { g.line("when any leads: %s", g.request("it")) }},
	{replication, func(g *generator) { g.line("when any applies: isolate it") }},
	{persistence, func(g *generator) { g.line("restart all"); g.line("crash %s", g.target()) }},
	{persistence, func(g *generator) { g.line("bounce %s", pick(g, g.target(), g.target(), "all")) }},
	{persistence, func(g *generator) { g.line("when any %s%s: bounce it", pick(g, "leads", "applies"), g.delay()) }},
	{persistence, func(g *generator) {
		g.line("doom %s at=save", pick(g, g.target(), "followers"))
		g.line("when any crashes, after 1ms: restart all")
	}},
}

// randomScenario returns a period of faults, after which the cluster must recover. Each
// run uses only some of the actions, so that one kind of fault cannot always mask another.
func (s stage) randomScenario(seed int) *scenario.Scenario {
	g := &generator{Rand: kernel.Stream(uint64(seed), s.String())}
	g.servers = pick(g, 3, 3, 4, 5, 5)
	enabled := []action{{add: func(g *generator) { g.line("heal") }}}
	for _, a := range actions {
		if a.from <= s && g.IntN(2) == 0 {
			enabled = append(enabled, a)
		}
	}
	g.line("# Random faults, after which the cluster must recover.")
	g.line("servers %d", g.servers)
	if g.IntN(2) == 0 {
		g.network()
	}
	// The implementation chooses its own timeouts, so the pace varies between runs.
	pace := pick(g, 300*time.Millisecond, 700*time.Millisecond, 2*time.Second)
	for range 10 + g.IntN(20) {
		pick(g, enabled...).add(g)
		for s >= replication && g.IntN(2) == 0 {
			g.line("%s", g.request(pick(g, "leader", g.target())))
		}
		g.line("wait %v", kernel.Uniform(g.Rand, time.Millisecond, pick(g, 5*time.Millisecond, pace, pace, pace)).
			Round(time.Millisecond))
	}
	g.line("recover all")
	g.line("expect leader within 60s")
	if s >= replication {
		// A leader may commit old entries only along with a new one, so keep writing.
		g.line("clients 1 think=3s")
		g.line("get a within 60s")
		g.line("expect agreement within 60s")
	}
	return mustParse("random", g.text.String())
}

func pick[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (g *generator) line(format string, args ...any) { fmt.Fprintf(&g.text, format+"\n", args...) }

func (g *generator) host() string { return fmt.Sprint("n", 1+g.IntN(g.servers)) }

func (g *generator) target() string { return pick(g, "leader", g.host(), g.host()) }

func (g *generator) delay() string { return pick(g, "", ", after 2ms", ", after 5ms") }

func (g *generator) request(via string) string {
	key := pick(g, "a", "b")
	if g.IntN(4) == 0 {
		return fmt.Sprintf("get %s via %s nowait=1", key, via)
	}
	g.writes++
	return fmt.Sprintf("put %s %d via %s nowait=1", key, g.writes, via)
}

// partition replaces the current partitions with one that separates a minority.
func (g *generator) partition() {
	var minority []string
	for _, i := range g.Perm(g.servers)[:g.servers/2] {
		minority = append(minority, fmt.Sprint("n", i+1))
	}
	g.line("heal")
	g.line("isolate %s", strings.Join(minority, ","))
}

func (g *generator) network() {
	g.line("network jitter=%s loss=%d%% duplicate=%d%% tail=%d%%",
		pick(g, "1ms", "10ms", "100ms", "500ms"), pick(g, 0, 10, 30), pick(g, 0, 20), pick(g, 0, 10, 50))
}
