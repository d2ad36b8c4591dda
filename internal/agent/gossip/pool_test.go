package gossip

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"praetor/internal/agent/loop"
	"praetor/internal/dev/loopback"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/network"
	"praetor/swim"
)

// socketMember is a member of a gossip pool with real sockets, without the rest
// of an agent.
type socketMember struct {
	*Pool
	name string
	stop context.CancelFunc
	done chan struct{}
}

// startMember starts member i at an address with the given network prefix.
func startMember(t *testing.T, prefix string, i int, log *slog.Logger) *socketMember {
	t.Helper()
	addr := netip.MustParseAddrPort(fmt.Sprintf("%s%d:8301", prefix, i))
	cfg := swim.DefaultLAN()
	cfg.Name, cfg.ID, cfg.Addr, cfg.Rand = fmt.Sprintf("m%03d", i), fmt.Sprintf("id-%03d", i), addr, rand.New(rand.NewPCG(uint64(i), 1))
	cfg.ProbeInterval, cfg.ProbeTimeout = 500*time.Millisecond, 250*time.Millisecond
	port, err := Listen(network.System, addr, newGuard("", log), log)
	if err != nil {
		t.Fatal(err)
	}
	c := loop.NewClock()
	core, err := swim.New(c.Now(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	p := NewPool(c, core, port, Join{Port: 8301, RequiredPeers: 1}, Events{}, log)
	ctx, cancel := context.WithCancel(t.Context())
	m := &socketMember{Pool: p, name: cfg.Name, stop: cancel, done: make(chan struct{})}
	go p.Loop.Run(ctx)
	go func() { p.Run(ctx); close(m.done) }()
	t.Cleanup(func() { cancel(); <-m.done })
	return m
}

// liveMembers returns the number of members that m considers alive, and whether other
// is among them.
func (m *socketMember) liveMembers(other string) (n int, found bool) {
	for _, v := range m.Members() {
		if v.State == swim.Alive || v.State == swim.Suspect {
			n++
			found = found || v.Name == other
		}
	}
	return n, found
}

// waitTimeout is how long a test waits for something that must happen. It is generous
// because a busy machine may be slow; it only stops a test that would otherwise hang.
const waitTimeout = 2 * time.Minute

// eventually waits until ok returns true.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(waitTimeout); !ok(); {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("%s: timed out after %v", what, waitTimeout)
		}
	}
}

// A hundred members on real sockets must find each other. One is killed; all
// others must notice, and must not believe that any other member has failed.
func TestHundredMembersOnRealSockets(t *testing.T) {
	testdepth.SkipIfShort(t, "starts 100 members")
	n := testdepth.Pick(25, 100, 100)
	log := slog.New(slog.DiscardHandler)
	prefix := loopback.Net(t)
	start := time.Now()
	members := make([]*socketMember, n)
	for i := range members {
		members[i] = startMember(t, prefix, i+1, log)
	}
	first := members[0].Members()
	for _, m := range members[1:] {
		go m.requestJoin(t.Context(), first[0].Addr)
	}
	eventually(t, "all members join", func() bool {
		for _, m := range members {
			if live, _ := m.liveMembers(""); live != n {
				return false
			}
		}
		return true
	})
	t.Logf("%d members converged after %v", n, time.Since(start).Round(time.Millisecond))

	victim := members[n/2]
	victim.stop()
	<-victim.done
	start = time.Now()
	eventually(t, "all members mark only the victim as failed", func() bool {
		for _, m := range members {
			if live, found := m.liveMembers(victim.name); m != victim && (found || live != n-1) {
				return false
			}
		}
		return true
	})
	t.Logf("all members detected the failure after %v", time.Since(start).Round(time.Millisecond))
}

// A program may list the members of either agent as soon as its join has returned.
func TestBothSidesListEachOtherWhenJoinReturns(t *testing.T) {
	log, prefix := slog.New(slog.DiscardHandler), loopback.Net(t)
	seed, joiner := startMember(t, prefix, 1, log), startMember(t, prefix, 2, log)
	// The seed's loop is slow to apply effects: here it never does.
	if err := seed.Loop.Call(t.Context(), func(time.Duration) { seed.Loop.Flush = func(time.Duration) {} }); err != nil {
		t.Fatal(err)
	}
	if err := joiner.requestJoin(t.Context(), seed.Members()[0].Addr); err != nil {
		t.Fatal(err)
	}
	for _, m := range []*socketMember{seed, joiner} {
		if got := m.Members(); len(got) != 2 {
			t.Errorf("%s lists %v, want both members", m.name, got)
		}
	}
}
