package agent

import (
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

// After the machine is suspended, a leader must not serve reads from its old lease. It
// acquires a new one shortly afterward.
func TestSuspendInvalidatesLease(t *testing.T) {
	pool := swim.DefaultLAN()
	pool.Addr = netip.MustParseAddrPort("127.0.0.1:8301")
	core, err := server.New(0, server.Config{
		ID: "a", Name: "a", Datacenter: "dc1", Bootstrap: true, Gossip: pool, Rand: entropy.Source{}.NewRand(),
	}, raft.Stored{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	lan := &gossip.Pool{Loop: loop.New(loop.NewClock())}
	d := newDriver(core, lan, nil)
	acquireLease := func() {
		for !d.hasLease() {
			d.core.Tick(d.Now())
			for _, w := range d.takeEffects(d.Now()).Writes {
				d.core.Persisted(d.Now(), w.ID)
			}
		}
	}
	acquireLease()
	d.suspend.offset.Add(-int64(30 * time.Second)) // as if only the wall clock had advanced
	if d.hasLease() {
		t.Error("hasLease() = true after a suspend, want false")
	}
	d.takeEffects(d.Now())
	if d.core.Current(d.Now()) {
		t.Error("the core still holds its lease after a suspend, want it dropped")
	}
	acquireLease()
}
