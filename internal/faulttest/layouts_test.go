package faulttest

import (
	"fmt"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// The random tests choose the layout. These cases need particular ones.
func TestProceduresInChosenLayouts(t *testing.T) {
	testdepth.SkipIfShort(t, "each case runs a cluster of whole agents")
	two := layout{Servers: []int{3, 1}, Encryption: "key", WAN: 5 * time.Millisecond}
	secure := layout{Servers: []int{3, 1}, Encryption: "certificates", DownPolicy: "deny", WAN: 5 * time.Millisecond}
	three := layout{Servers: []int{3}, Encryption: "none", LAN: time.Millisecond}
	five := layout{Servers: []int{5}, Encryption: "certificates", DownPolicy: "deny"}
	for _, c := range []struct {
		name   string
		layout layout
		seeds  uint64
		inject func(*incident)
	}{
		{"gossip key", two, 1, rotateKey},
		{"gossip key with ACLs and TLS", secure, 1, rotateKey},
		{"remote session", secure, 1, func(in *incident) {
			in.operator.declareCalm()
			in.sleep(time.Second)
			remoteSession(in.user, in.otherDC())
		}},
		{"copied datacenter", two, 1, copyDatacenter},
		{"rebuilt datacenter", two, 1, rebuildDatacenter},
		{"rebuilt datacenter with ACLs and TLS", secure, 1, rebuildDatacenter},
		{"promoted without a copy", secure, 1, promoteWithoutCopy},
		{"one server restarts", three, 3, restartAlone},
		{"one server restarts with ACLs", five, 1, restartAlone},
		{"no read before catching up", three, 1, readEverythingTooEarly},
		{"DNS bounds", two, 1, boundDNS},
		{"recover twice", five, 2, recoverTwice},
		{"recover twice in a partition", three, 2, recoverTwiceApart},
		{"recover needlessly", three, 2, recoverNeedlessly},
		{"recover a laggard", three, 2, recoverLaggard},
		{"peers.json on one", three, 2, peersFileOnOne},
		{"peers.json with a laggard", five, 2, peersFileWithLaggard},
		{"peers.json with wiped servers", three, 1, peersFileWithWiped},
		{"old servers return", three, 3, reviveOldServers},
		{"old servers have written", three, 2, divergeOldServers},
		{"old servers meet a restarted client", three, 1, func(in *incident) { reviveWithWitness(in, in.dc.nodes[3:]) }},
		{"old servers meet another datacenter", two, 1, func(in *incident) { reviveWithWitness(in, in.dcs[1].nodes) }},
		{"a laggard restarts alone", three, 1, restartLaggard},
		{"weaker agents", secure, 6, startWeakerAgent},
		{"all servers forget ACLs", layout{Servers: []int{3}, Encryption: "key", DownPolicy: "deny"}, 1, forgetACLs},
		{"weaker gossip and TLS", secure, 1, forgetVerification},
		{"initial TTL status", layout{Servers: []int{1}, Encryption: "none"}, 8, restartBeforeReport},
	} {
		for seed := range testdepth.Pick(1, 1, c.seeds) {
			t.Run(fmt.Sprint(c.name, "/", seed), func(t *testing.T) {
				r := simulate(t, seed, c.layout, func(o *operator) {
					o.setUp()
					o.disturb()
					o.locked(func() { o.injected = append(o.injected, c.name) })
					in := &incident{operator: o, user: o.in(o.dcs[0])}
					in.leader = in.findLeader()
					c.inject(in)
				})
				switch {
				case r.failure == nil:
				case r.failure.known != nil:
					t.Skipf("known failure: %s\n%s", r.failure.known.name, r.explain())
				default:
					t.Error(r.explain())
				}
			})
		}
	}
}
