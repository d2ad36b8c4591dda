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
	cl := newCluster(t, seed)
	cl.jitter = 20 * time.Millisecond
	cl.startConverged(12)
	for range 30 {
		n := cl.nodes[cl.rng.IntN(len(cl.nodes))]
		switch cl.rng.IntN(8) {
		case 0:
			n.up = false
		case 1, 2:
			cl.restartDownNodes()
		case 3:
			if n.up && cl.rng.IntN(3) == 0 {
				n.pool.Leave(cl.now)
				cl.applyEffects(n)
			}
		case 4:
			// Partition the cluster at random: each host's bit in sideMask selects its
			// side.
			sideMask := cl.rng.Uint64()
			cl.linkDown = func(from, to int) bool { return sideMask>>(from%64)&1 != sideMask>>(to%64)&1 }
		case 5:
			cl.linkDown = nil
		case 6:
			cl.loss = float64(cl.rng.IntN(4)) / 10
		case 7:
			n.receiveDelay = time.Duration(cl.rng.IntN(2000)) * time.Millisecond
		}
		cl.run(time.Duration(cl.rng.IntN(12000)) * time.Millisecond)
	}
	cl.linkDown, cl.loss = nil, 0
	for _, n := range cl.nodes {
		n.receiveDelay = 0
	}
	return cl
}

// restartDownNodes restarts each node that is down, sometimes at a new address, and
// joins it through a few random nodes.
func (cl *cluster) restartDownNodes() {
	for i, n := range slices.Clone(cl.nodes) {
		if n.up {
			continue
		}
		host := n.host
		if cl.rng.IntN(3) == 0 {
			// Move to an address outside the original 12. Adding i keeps the nodes
			// apart.
			host = 20 + int(cl.seq)%200*100 + i
		}
		m := cl.start(n.name, n.id, host)
		for range 3 {
			cl.join(m, cl.nodes[cl.rng.IntN(len(cl.nodes))].host)
		}
	}
}

// Once the network has recovered and all nodes are up, their views converge within a
// few minutes and then stay stable, regardless of earlier faults.
func TestViewsConvergeAfterChaos(t *testing.T) {
	for seed := range testdepth.Pick[uint64](1, 4, 12) {
		cl := runChaos(t, seed)
		// A join fails if the node was partitioned or every node it contacted is down.
		// A real driver retries, and so does this test.
		converged := false
		for range 10 {
			for _, n := range cl.nodes {
				if n.up && n.pool.Alive() == 1 {
					cl.join(n, cl.nodes[cl.rng.IntN(len(cl.nodes))].host)
				}
			}
			cl.restartDownNodes()
			for range 60 {
				if cl.run(time.Second); cl.converged() {
					converged = true
					break
				}
			}
			if converged {
				break
			}
		}
		if !converged {
			t.Errorf("seed %d: no agreement in ten minutes after the last fault", seed)
			for _, n := range cl.nodes {
				t.Log(n.name, n.host, n.up, n.pool.Members())
			}
			return
		}
		// Let any remaining suspicions expire. No events should follow.
		cl.run(3 * time.Minute)
		cl.events = nil
		cl.run(2 * time.Minute)
		if !cl.converged() || len(cl.events) > 0 {
			t.Errorf("seed %d: the cluster did not stay converged: %q", seed, cl.events)
		}
	}
}

// The same seed and the same inputs give the same outputs, byte for byte and
// in the same order.
func TestRunIsDeterministic(t *testing.T) {
	digest := func() uint64 {
		h := fnv.New64a()
		cl := runChaos(t, 42)
		for _, e := range cl.events {
			fmt.Fprintln(h, e)
		}
		for _, n := range cl.nodes {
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
func TestCrashesAreDetectedInTime(t *testing.T) {
	for seed := range testdepth.Pick[uint64](2, 10, 10) {
		cl := newCluster(t, seed)
		cl.startConverged(20)
		cl.run(10 * time.Second)
		cl.events = nil
		for _, i := range []int{3, 7, 11} {
			cl.nodes[i].up = false
		}
		for _, n := range cl.nodes {
			if n.up && n.pool.Alive() != 20 {
				t.Fatal("cluster was incomplete before the crashes")
			}
		}
		cl.run(60 * time.Second)
		if !cl.converged() {
			t.Errorf("seed %d: not all members detected the three failures: %q", seed, cl.events)
		}
		// Each of the 17 survivors reports each of the 3 crashes.
		if want := 17 * 3; len(cl.events) != want {
			t.Errorf("seed %d: %d events, want %d failures: %q", seed, len(cl.events), want, cl.events)
		}
	}
}

// With a third of all datagrams dropped for ten minutes, stream probes and refutations
// keep every member in the pool.
func TestPacketLossCausesNoFalseFailures(t *testing.T) {
	cl := newCluster(t, 8)
	cl.startConverged(16)
	cl.loss, cl.jitter, cl.events = 0.33, 30*time.Millisecond, nil
	cl.run(10 * time.Minute)
	if len(cl.events) > 0 {
		t.Errorf("membership changed although no node failed: %q", cl.events)
	}
}

// Each member of a large pool uses at most 2 KiB of memory, including its tags.
func TestMemoryPerMember(t *testing.T) {
	p := newTestPool(t)
	const n = 5000
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	tags, err := encodeTags(map[string]string{
		"role": "consul", "dc": "dc1", "id": "0f4b2c9e-1d2f-4a6b-8c7d-0123456789ab", "build": "1.0.0", "port": "8300", "vsn": "1",
	})
	if err != nil {
		t.Fatal(err)
	}
	for i := range n {
		m := &member{
			description: &description{
				Name: fmt.Sprintf("node-%06d.dc1", i), ID: fmt.Sprintf("0f4b2c9e-1d2f-4a6b-8c7d-%012d", i),
				Addr: hostAddr(10 + i), Protocols: supportedProtocols, encodedTags: tags,
			},
		}
		p.Packet(time.Duration(i), hostAddr(2), buildMessage(appendClaim(nil, m, "")))
		p.Effects()
	}
	runtime.GC()
	runtime.ReadMemStats(&after)
	perMember := (after.HeapAlloc - before.HeapAlloc) / n
	t.Logf("%d bytes per member", perMember)
	// newTestPool starts with 3 members.
	if p.Alive() != n+3 || perMember > 2048 {
		t.Errorf("got %d members at %d bytes each, want 5003 at no more than 2048", p.Alive(), perMember)
	}
	runtime.KeepAlive(p)
}

// startThousandMembers returns a cluster of 1000 members that joined concurrently.
func startThousandMembers(b *testing.B) *cluster {
	cl := newCluster(b, 1)
	cl.loss = 0.01
	cl.startAll(1000)
	cl.run(20 * time.Second)
	return cl
}

// BenchmarkThousandMembersJoin joins 1000 members concurrently through one host.
func BenchmarkThousandMembersJoin(b *testing.B) {
	for b.Loop() {
		if cl := startThousandMembers(b); !cl.converged() {
			b.Error("cluster did not converge")
		}
	}
}

// BenchmarkThousandMembersMinute runs 1000 members for one minute of virtual time with
// 1% packet loss.
func BenchmarkThousandMembersMinute(b *testing.B) {
	cl := startThousandMembers(b)
	for b.Loop() {
		cl.datagramsSent = 0
		cl.run(time.Minute)
		b.ReportMetric(float64(cl.datagramsSent), "datagrams/op")
	}
}
