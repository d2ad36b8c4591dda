package swim

import (
	"fmt"
	"hash/fnv"
	"runtime"
	"slices"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// runChaos runs a 12-member cluster for three minutes with crashes, restarts at new
// addresses, leaves, partitions, packet loss and slow members. It then clears the
// network faults and slowness and returns the cluster.
func runChaos(t testing.TB, seed uint64) *cluster {
	g := newCluster(t, seed)
	g.jitter = 20 * time.Millisecond
	g.startConverged(12)
	for range 30 {
		n := g.nodes[g.rng.IntN(len(g.nodes))]
		switch g.rng.IntN(8) {
		case 0:
			n.up = false
		case 1, 2:
			g.restartDownNodes()
		case 3:
			if n.up && g.rng.IntN(3) == 0 {
				n.pool.Leave(g.now)
				g.applyEffects(n)
			}
		case 4:
			side := g.rng.Uint64()
			g.linkDown = func(from, to int) bool { return side>>(from%64)&1 != side>>(to%64)&1 }
		case 5:
			g.linkDown = nil
		case 6:
			g.loss = float64(g.rng.IntN(4)) / 10
		case 7:
			n.slow = time.Duration(g.rng.IntN(2000)) * time.Millisecond
		}
		g.run(time.Duration(g.rng.IntN(12000)) * time.Millisecond)
	}
	g.linkDown, g.loss = nil, 0
	for _, n := range g.nodes {
		n.slow = 0
	}
	return g
}

// restartDownNodes restarts each node that is down, sometimes at a new address, and
// joins it through a few random nodes.
func (g *cluster) restartDownNodes() {
	for i, n := range slices.Clone(g.nodes) {
		if n.up {
			continue
		}
		host := n.host
		if g.rng.IntN(3) == 0 {
			host = 20 + int(g.seq)%200*100 + i
		}
		m := g.start(n.name, n.id, host)
		for range 3 {
			g.join(m, g.nodes[g.rng.IntN(len(g.nodes))].host)
		}
	}
}

// Once the network has recovered and all nodes are up, their views converge within a
// few minutes and then stay stable, regardless of earlier faults.
func TestAllViewsAgreeAfterChaos(t *testing.T) {
	for seed := range testdepth.Pick[uint64](1, 4, 12) {
		g := runChaos(t, seed)
		// A join fails if the node was partitioned or every node it contacted is down.
		// A real driver retries, and so does this test.
		agreed := false
		for range 10 {
			for _, n := range g.nodes {
				if n.up && n.pool.Alive() == 1 {
					g.join(n, g.nodes[g.rng.IntN(len(g.nodes))].host)
				}
			}
			g.restartDownNodes()
			for range 60 {
				if g.run(time.Second); g.converged() {
					agreed = true
					break
				}
			}
			if agreed {
				break
			}
		}
		if !agreed {
			t.Errorf("seed %d: no agreement in ten minutes after the last fault", seed)
			for _, n := range g.nodes {
				t.Log(n.name, n.host, n.up, n.pool.Members())
			}
			return
		}
		// Let any remaining suspicions expire. No events should follow.
		g.run(3 * time.Minute)
		g.events = nil
		g.run(2 * time.Minute)
		if !g.converged() || len(g.events) > 0 {
			t.Errorf("seed %d: the cluster did not stay converged: %q", seed, g.events)
		}
	}
}

// The same seed and the same inputs give the same outputs, byte for byte and
// in the same order.
func TestSameSeedGivesTheSameRun(t *testing.T) {
	digest := func() uint64 {
		h := fnv.New64a()
		g := runChaos(t, 42)
		for _, e := range g.events {
			fmt.Fprintln(h, e)
		}
		for _, n := range g.nodes {
			fmt.Fprintf(h, "%s %v %+v\n", n.name, n.pool.Members(), n.pool.Stats())
		}
		return h.Sum64()
	}
	first := digest()
	for range 3 {
		if again := digest(); again != first {
			t.Fatalf("same seed produced digests %x and %x", first, again)
		}
	}
}

// Every member detects a crashed peer within one probing pass plus the maximum
// suspicion timeout, and declares no other member dead.
func TestDeadMembersAreDeclaredDeadInTime(t *testing.T) {
	for seed := range testdepth.Pick[uint64](2, 10, 10) {
		g := newCluster(t, seed)
		g.startConverged(20)
		g.run(10 * time.Second)
		g.events = nil
		for _, i := range []int{3, 7, 11} {
			g.nodes[i].up = false
		}
		for _, n := range g.nodes {
			if n.up && n.pool.Alive() != 20 {
				t.Fatal("cluster was incomplete before the crashes")
			}
		}
		g.run(60 * time.Second)
		if !g.converged() {
			t.Errorf("seed %d: not all members detected the three failures: %q", seed, g.events)
		}
		if want := 17 * 3; len(g.events) != want {
			t.Errorf("seed %d: %d events, want %d failures: %q", seed, len(g.events), want, g.events)
		}
	}
}

// With a third of all datagrams dropped for ten minutes, stream probes and refutations
// keep every member in the pool.
func TestLossyNetworkLosesNoMember(t *testing.T) {
	g := newCluster(t, 8)
	g.startConverged(16)
	g.loss, g.jitter, g.events = 0.33, 30*time.Millisecond, nil
	g.run(10 * time.Minute)
	if len(g.events) > 0 {
		t.Errorf("membership changed although no node failed: %q", g.events)
	}
}

// Each member of a large pool uses at most 2 KiB of memory, including its tags.
func TestMemoryPerMember(t *testing.T) {
	p := newTestPool(t)
	const n = 5000
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	tags, err := encodeTags(map[string]string{"role": "consul", "dc": "dc1", "id": "0f4b2c9e-1d2f-4a6b-8c7d-0123456789ab", "build": "1.0.0", "port": "8300", "vsn": "1"})
	if err != nil {
		t.Fatal(err)
	}
	for i := range n {
		m := &member{description: &description{Name: fmt.Sprintf("node-%06d.dc1", i), ID: fmt.Sprintf("0f4b2c9e-1d2f-4a6b-8c7d-%012d", i), Addr: hostAddr(10 + i), Protocols: supported, tags: tags}}
		p.Packet(time.Duration(i), hostAddr(2), buildMessage(appendClaim(nil, m, "")))
		p.Effects()
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	perMember := (after.HeapAlloc - before.HeapAlloc) / n
	t.Logf("%d bytes per member", perMember)
	if p.Alive() != n+3 || perMember > 2048 {
		t.Errorf("got %d members at %d bytes each, want 5003 at no more than 2048", p.Alive(), perMember)
	}
	runtime.KeepAlive(p)
}

// startThousandMembers returns a cluster of 1000 members that joined concurrently.
func startThousandMembers(b *testing.B) *cluster {
	g := newCluster(b, 1)
	g.loss = 0.01
	g.startAll(1000)
	g.run(20 * time.Second)
	return g
}

// BenchmarkThousandMembersJoin joins 1000 members concurrently through one host.
func BenchmarkThousandMembersJoin(b *testing.B) {
	for b.Loop() {
		if g := startThousandMembers(b); !g.converged() {
			b.Error("cluster did not converge")
		}
	}
}

// BenchmarkThousandMembersMinute runs 1000 members for one minute of virtual time with
// 1% packet loss.
func BenchmarkThousandMembersMinute(b *testing.B) {
	g := startThousandMembers(b)
	for b.Loop() {
		g.sent = 0
		g.run(time.Minute)
		b.ReportMetric(float64(g.sent), "datagrams/op")
	}
}
