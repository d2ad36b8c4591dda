package agent

import (
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"praetor/internal/agent/gossip"
	"praetor/internal/agent/loop"
	"praetor/internal/lib/entropy"
	"praetor/internal/server"
	"praetor/raft"
	"praetor/swim"
)

// After a standstill of the machine, a leader must not answer reads from its
// old lease. It soon gets a new one.
func TestAStandstillEndsTheLease(t *testing.T) {
	pool := swim.DefaultLAN()
	pool.Addr = netip.MustParseAddrPort("127.0.0.1:8301")
	brain, err := server.New(0, server.Config{ID: "a", Name: "a", Datacenter: "dc1", Bootstrap: true, Gossip: pool, Rand: entropy.Source{}.NewRand()}, raft.Stored{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	lan := &gossip.Pool{Loop: loop.New(loop.NewClock())}
	d := newDriver(brain, lan, nil, log)
	lease := func() {
		for !d.leased() {
			d.server.Tick(d.Now())
			for _, w := range d.effects(d.Now()).Writes {
				d.server.Persisted(d.Now(), w.ID)
			}
		}
	}
	lease()
	d.standstillCheck.apart.Add(-int64(30 * time.Second)) // as if the wall clock had gone on alone
	if d.leased() {
		t.Error("it reads from a lease of before")
	}
	d.effects(d.Now())
	if d.server.Current(d.Now()) {
		t.Error("it has its lease again without having asked anybody")
	}
	lease()
}
