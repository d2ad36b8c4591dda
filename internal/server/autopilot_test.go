package server

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"praetor/internal/dev/testdepth"
	"praetor/internal/state"
)

// setAutopilot applies change to the default autopilot configuration and stores the
// result.
func (g *serverGroup) setAutopilot(change func(*state.AutopilotConfig)) {
	g.t.Helper()
	c := state.DefaultAutopilot
	change(&c)
	g.mustApply(g.leader(), state.SetAutopilotCommand(c))
}

// health requests the leader's health report through n.
func (g *serverGroup) health(n *node) Health {
	g.t.Helper()
	h, err := DecodeHealth(g.mustApply(n, HealthCommand()).Data)
	if err != nil {
		g.t.Fatal(err)
	}
	return h
}

// entryFor returns the report's entry for n.
func (h Health) entryFor(n *node) ServerHealth {
	for _, s := range h.Servers {
		if s.ID == n.cfg.ID {
			return s
		}
	}
	return ServerHealth{}
}

func TestFirstThreeVotersSkipStabilizationTime(t *testing.T) {
	g := newGroup(t, 1, func(_ int, c *Config) { c.Bootstrap = true })
	g.leader()
	for i := 1; i < 3; i++ {
		g.waitVoter(g.join(i), true, 2*time.Second)
	}
}

func TestFourthServerIsPromotedAfterStabilizationTime(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	n := g.join(3)
	g.waitUntil("the new server is healthy", 2*time.Second, func() bool { return g.health(l).entryFor(n).Healthy })
	g.advance(9 * time.Second)
	if l.raft.Config().IsVoter(n.cfg.ID) {
		t.Fatal("server was promoted before the stabilization time elapsed")
	}
	n.partitioned = true // a brief outage restarts the stabilization time
	g.advance(time.Second)
	n.partitioned = false
	g.advance(8 * time.Second)
	if l.raft.Config().IsVoter(n.cfg.ID) {
		t.Fatal("outage did not restart the stabilization time")
	}
	g.waitVoter(n, true, 4*time.Second)
}

func TestDeadServerIsRemovedOnceReplaced(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.leader()
	dead := g.follower()
	dead.up = false
	g.advance(time.Minute)
	if l := g.leader(); !l.raft.Config().IsVoter(dead.cfg.ID) {
		t.Fatal("dead server was removed without a replacement")
	}
	g.waitVoter(g.join(3), true, 15*time.Second)
	g.waitVoter(dead, false, time.Second)
	if c := g.leader().raft.Config(); len(c.Voters) != 3 {
		t.Errorf("configuration = %v, want 3 voters", c)
	}
	// If the dead server returns, it is added again.
	// The digit in an ID such as "id-3" is the node's index plus one.
	i := int(dead.cfg.ID[3] - '1')
	restarted := g.start(i, nil, dead.log)
	restarted.Join(g.now, g.nodes[3].cfg.Gossip.Addr)
	g.drain()
	g.waitVoter(restarted, true, 30*time.Second)
}

// The configuration must have current addresses, because a restarted cluster uses it
// until gossip is available.
func TestConfigurationTracksAddressChange(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	f := g.follower()
	f.up = false
	g.advance(time.Second)
	// The digit in an ID such as "id-3" is the node's index plus one.
	i := int(f.cfg.ID[3] - '1')
	newAddr := netip.MustParseAddrPort("10.0.9.9:8300")
	restarted := g.start(i, func(_ int, c *Config) {
		c.Addr, c.Gossip.Addr = newAddr, netip.AddrPortFrom(newAddr.Addr(), 8301)
	}, f.log)
	restarted.Join(g.now, g.leader().cfg.Gossip.Addr)
	g.drain()
	g.waitUntil("the configuration has the new address", 20*time.Second, func() bool {
		p, _ := g.leader().raft.Config().Peer(f.cfg.ID)
		return p.Addr == newAddr.String()
	})
	index := g.leader().raft.LastIndex()
	g.advance(2 * time.Minute)
	if last := g.leader().raft.LastIndex(); last > index+2 { // allow for the catalog update
		t.Errorf("log grew from %d to %d, want at most 2 new entries", index, last)
	}
}

// One new server replaces one dead server, not two.
func TestNewServerReplacesOnlyOneDeadServer(t *testing.T) {
	g := newGroup(t, 5, withExpect(5))
	l := g.leader()
	g.advance(time.Second)
	for n, dead := 0, 0; dead < 2; n++ {
		if g.nodes[n] != l {
			g.nodes[n].up = false
			dead++
		}
	}
	g.advance(30 * time.Second)
	n := g.start(5, nil, diskLog{})
	n.Join(g.now, l.cfg.Gossip.Addr)
	g.drain()
	g.waitVoter(n, true, 15*time.Second)
	g.advance(5 * time.Second)
	if c := l.raft.Config(); len(c.Voters) != 5 {
		t.Errorf("configuration = %v, want 5 voters", c)
	}
}

func TestDeadVotersAreRemovedIfQuorumShrinks(t *testing.T) {
	testdepth.SkipIfShort(t, "it simulates many minutes")
	for name, c := range map[string]struct {
		initial, added, dead int
		leaderDies           bool // the leader is among the dead servers
		newLeader            bool // a live server takes over before the failures are detected
		settings             func(*state.AutopilotConfig)
		want                 int
	}{
		"one replacement":        {initial: 3, added: 1, dead: 1, want: 3},
		"the leader is replaced": {initial: 3, added: 1, dead: 1, leaderDies: true, want: 3},
		"the leader changes":     {initial: 3, added: 1, dead: 1, newLeader: true, want: 3},
		"two replacements":       {initial: 3, added: 2, dead: 2, leaderDies: true, want: 3},
		"one of five replaced":   {initial: 5, added: 1, dead: 1, want: 5},
		"two of five replaced":   {initial: 5, added: 2, dead: 2, want: 5},
		"one of three reboots":   {initial: 3, dead: 1, want: 3},
		"one of five reboots":    {initial: 3, added: 2, dead: 1, want: 5},
		"two of five reboot":     {initial: 5, dead: 2, want: 5},
		"cleanup is off": {initial: 3, added: 1, dead: 1, want: 4,
			settings: func(c *state.AutopilotConfig) { c.CleanupDeadServers = false }},
		"MinQuorum forbids it": {initial: 3, added: 1, dead: 1, want: 4, settings: func(c *state.AutopilotConfig) { c.MinQuorum = 4 }},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGroup(t, c.initial, withExpect(c.initial))
			l := g.leader()
			if c.settings != nil {
				g.setAutopilot(c.settings)
			}
			for i := range c.added {
				g.waitVoter(g.join(c.initial+i), true, 15*time.Second)
			}
			g.advance(time.Second)
			old := slices.DeleteFunc(slices.Clone(g.nodes[:c.initial]), func(n *node) bool { return n == l })
			if c.leaderDies {
				old = slices.Insert(old, 0, l)
			}
			for _, n := range old[:c.dead] {
				n.up = false
			}
			if c.newLeader {
				if err := l.raft.Transfer(g.now, g.nodes[c.initial].cfg.ID); err != nil {
					t.Fatal(err)
				}
			}
			g.advance(time.Minute)
			if got := g.leader().raft.Config(); len(got.Voters) != c.want {
				t.Errorf("configuration = %v, want %d voters", got, c.want)
			}
		})
	}
}

func TestDeadServerIsRemovedAfterTimeout(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	g.leader()
	dead := g.follower()
	dead.up = false
	g.advance(deadServerTimeout)
	if l := g.leader(); !l.raft.Config().IsVoter(dead.cfg.ID) {
		t.Fatal("dead server was removed before deadServerTimeout")
	}
	g.waitVoter(dead, false, time.Minute)
}

func TestAutopilotSettingsPreventDeadServerRemoval(t *testing.T) {
	testdepth.SkipIfShort(t, "it simulates many minutes")
	for name, change := range map[string]func(*state.AutopilotConfig){
		"if cleanup is off":                        func(c *state.AutopilotConfig) { c.CleanupDeadServers = false },
		"if fewer than MinQuorum would be healthy": func(c *state.AutopilotConfig) { c.MinQuorum = 3 },
	} {
		g := newGroup(t, 3, withExpect(3))
		g.setAutopilot(change)
		dead := g.follower()
		dead.up = false
		g.advance(deadServerTimeout + 10*time.Minute)
		if l := g.leader(); !l.raft.Config().IsVoter(dead.cfg.ID) {
			t.Errorf("%s: dead server was removed, want it retained", name)
		}
	}
}

// Two of five voters are dead. Removing them one at a time leaves a quorum of
// responsive voters after each change.
func TestDeadServersAreRemovedSinglyWithoutLosingQuorum(t *testing.T) {
	testdepth.SkipIfShort(t, "it simulates many minutes")
	g := newGroup(t, 5, withExpect(5))
	l := g.leader()
	g.advance(time.Second)
	var dead []*node
	for _, n := range g.nodes {
		if n != l && len(dead) < 2 {
			n.up = false
			dead = append(dead, n)
		}
	}
	sizes := []int{5}
	for end := g.now + deadServerTimeout + 2*time.Minute; g.now < end; g.advance(10 * time.Millisecond) {
		if n := len(l.raft.Config().Voters); n != sizes[len(sizes)-1] {
			sizes = append(sizes, n)
		}
		if l.raft.Config().Joint() {
			t.Fatal("two servers were removed in one change")
		}
	}
	if d := cmp.Diff([]int{5, 4, 3}, sizes); d != "" {
		t.Error(d)
	}
}

func TestHealthReportsEveryServer(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.advance(time.Second)
	f := g.follower()
	h := g.health(f) // any server accepts the request
	if !h.Healthy || h.FailureTolerance != 1 || len(h.Servers) != 3 {
		t.Fatalf("health = %+v, want 3 healthy servers and a failure tolerance of 1", h)
	}
	want := ServerHealth{
		ID: f.cfg.ID, Name: f.cfg.Name, Address: f.cfg.Addr.String(), Gossip: "alive", Version: "test",
		Voter: true, Healthy: true, LastTerm: l.raft.Term(), LastIndex: l.raft.LastIndex(),
	}
	got := h.entryFor(f)
	got.StableFor, got.LastContact = 0, 0
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
	if lh := h.entryFor(l); !lh.Leader || lh.LastContact != 0 {
		t.Errorf("leader's health = %+v, want Leader set and LastContact 0", lh)
	}
	f.partitioned = true
	g.advance(300 * time.Millisecond)
	if h := g.health(l); h.Healthy || h.entryFor(f).Healthy || h.FailureTolerance != 0 || h.entryFor(f).LastContact < 200*time.Millisecond {
		t.Errorf("health with a partitioned server = %+v, want unhealthy with a failure tolerance of 0", h)
	}
	f.partitioned = false
	f.up = false
	g.waitUntil("gossip reports the follower as failed", time.Minute, func() bool { return g.health(l).entryFor(f).Gossip == "failed" })
	g.advance(5 * time.Second)
	if sh := g.health(l).entryFor(f); sh.StableFor < 5*time.Second {
		t.Errorf("StableFor = %v, want at least 5s", sh.StableFor)
	}
}

func TestLaggingServerIsUnhealthy(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	g.setAutopilot(func(c *state.AutopilotConfig) { c.MaxTrailingLogs = 5 })
	c := l.machine.View.AutopilotConfig()
	if sh := (ServerHealth{Gossip: "alive", LastIndex: 94}); l.isHealthy(sh, 100) {
		t.Errorf("isHealthy(6 entries behind) = true with %+v, want false", c)
	}
	if sh := (ServerHealth{Gossip: "alive", LastIndex: 95}); !l.isHealthy(sh, 100) {
		t.Errorf("isHealthy(5 entries behind) = false with %+v, want true", c)
	}
}

func TestAutopilotConfigIsReplicatedAndSupportsCAS(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l := g.leader()
	if d := cmp.Diff(state.DefaultAutopilot, l.View().AutopilotConfig()); d != "" {
		t.Error(d)
	}
	first, second := state.DefaultAutopilot, state.DefaultAutopilot
	first.MinQuorum, second.MaxTrailingLogs = 3, 9
	if resp := g.request(l, state.CASAutopilotCommand(first, 99)); resp.Err != nil || resp.Result.OK {
		t.Errorf("CAS with the wrong index = %+v, want not OK", resp)
	}
	created := g.mustApply(l, state.CASAutopilotCommand(first, 0)).Index
	modified := g.mustApply(g.follower(), state.CASAutopilotCommand(second, created)).Index
	g.advance(time.Second)
	for _, n := range g.nodes {
		if d := cmp.Diff(state.Autopilot{Config: second, CreateIndex: created, ModifyIndex: modified}, n.View().Autopilot); d != "" {
			t.Errorf("%s: %s", n.cfg.Name, d)
		}
	}
	g.wantRejected(l, state.SetAutopilotCommand(state.AutopilotConfig{}), "LastContactThreshold")
	g.wantRejected(l, state.SetAutopilotCommand(state.AutopilotConfig{LastContactThreshold: 1}), "MaxTrailingLogs")
}

func FuzzDecodeHealth(f *testing.F) {
	f.Add(appendHealth(nil, Health{Healthy: true, Servers: []ServerHealth{{ID: "a", StableFor: time.Second}}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		h, err := DecodeHealth(b)
		if err != nil {
			return
		}
		if decoded, err := DecodeHealth(appendHealth(nil, h)); err != nil || !cmp.Equal(h, decoded) {
			t.Fatalf("round trip of %+v = %+v, %v", h, decoded, err)
		}
	})
}

// A server that restarts with an empty disk has lost entries that it once acknowledged.
// The leader must not assume that the server still has them.
func TestServerThatLostItsLogIsUnhealthyUntilCaughtUp(t *testing.T) {
	g := newGroup(t, 3, withExpect(3))
	l, f := g.leader(), g.follower()
	g.put(l, "a", "x")
	// The digit in an ID such as "id-3" is the node's index plus one.
	i := int(f.cfg.ID[3] - '1')
	restartEmpty := func(diskHangs bool) *node {
		g.nodes[i].up = false
		n := g.start(i, nil, diskLog{})
		n.diskHangs = diskHangs
		n.Join(g.now, l.cfg.Gossip.Addr)
		g.drain()
		return n
	}
	n := restartEmpty(true) // its disk never persists an entry
	g.advance(time.Second)
	for range 20 {
		if h := g.health(l); h.entryFor(n).Healthy || h.Healthy || h.FailureTolerance > 0 {
			t.Fatalf("health while the server has no log = %+v, want unhealthy", h)
		}
		g.advance(100 * time.Millisecond)
	}
	n = restartEmpty(false)
	g.waitUntil("the server is healthy again", 2*time.Second, func() bool { return g.health(l).entryFor(n).Healthy })
	if l != g.leader() || n.raft.LastIndex() < l.raft.LastIndex() {
		t.Errorf("LastIndex() = %d, want %d and an unchanged leader", n.raft.LastIndex(), l.raft.LastIndex())
	}
}
