package faulttest

import (
	"fmt"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// TestProceduresInChosenLayouts runs procedures that need a specific layout, which
// TestRandomFaults may not select.
func TestProceduresInChosenLayouts(t *testing.T) {
	testdepth.SkipIfShort(t, "each case runs a cluster of whole agents")
	twoDCs := layout{Servers: []int{3, 1}, Encryption: "key", WANDelay: 5 * time.Millisecond}
	secure := layout{Servers: []int{3, 1}, Encryption: "certificates", DownPolicy: "deny", WANDelay: 5 * time.Millisecond}
	threeServers := layout{Servers: []int{3}, Encryption: "none", LANDelay: time.Millisecond}
	fiveServers := layout{Servers: []int{5}, Encryption: "certificates", DownPolicy: "deny"}
	for _, c := range []struct {
		name   string
		layout layout
		seeds  uint64
		inject func(*incident)
	}{
		{"gossip key", twoDCs, 1, rotateKey},
		{"gossip key with ACLs and TLS", secure, 1, rotateKey},
		{"remote session", secure, 1, func(in *incident) {
			in.operator.markStable()
			in.sleep(time.Second)
			remoteSession(in.user, in.otherDC())
		}},
		{"copied datacenter", twoDCs, 1, copyDatacenter},
		{"rebuilt datacenter", twoDCs, 1, rebuildDatacenter},
		{"rebuilt datacenter with ACLs and TLS", secure, 1, rebuildDatacenter},
		{"secondary promoted before replication", secure, 1, promoteUnreplicated},
		{"one server restarts", threeServers, 3, restartAlone},
		{"one server restarts with ACLs", fiveServers, 1, restartAlone},
		{"no read before catching up", threeServers, 1, readBeforeCatchUp},
		{"DNS staleness limits", twoDCs, 1, dnsStalenessLimits},
		{"DNS during an outage", twoDCs, 2, resolveDuringOutage},
		{
			"DNS during an outage with use_cache", layout{
				Servers: []int{3, 1}, Encryption: "key", DownPolicy: "extend-cache", CopyTokens: true, CacheDNS: true,
			}, 2, resolveDuringOutage,
		},
		{"DNS token during an outage", layout{Servers: []int{3}, Encryption: "none", DownPolicy: "extend-cache"}, 1, revokeBeforeOutage},
		{"DNS token during an outage with deny",
			layout{Servers: []int{3}, Encryption: "none", DownPolicy: "deny", CacheDNS: true}, 1, revokeBeforeOutage},
		{"cached reads during an outage", threeServers, 1, readCachedDuringOutage},
		{"abandoned UI streams", secure, 1, abandonStreams},
		{"cut responses", twoDCs, 1, cutResponses},
		{"slow link", twoDCs, 1, transferSlowly},
		{"stalled readers over HTTP/2", secure, 2, stopReading},
		{"services change during an outage", threeServers, 2, changeDuringOutage},
		{"recover twice", fiveServers, 2, recoverTwice},
		{"recover twice in a partition", threeServers, 2, recoverTwicePartitioned},
		{"recover a healthy cluster", threeServers, 2, recoverNeedlessly},
		{"recover a lagging server", threeServers, 2, recoverLaggard},
		{"peers.json on one server", threeServers, 2, peersFileOnOneServer},
		{"peers.json with a lagging server", fiveServers, 2, peersFileWithLaggard},
		{"peers.json with wiped servers", threeServers, 1, peersFileWithWipedServers},
		{"old servers return", threeServers, 3, reviveOldServers},
		{"old servers have diverged", threeServers, 2, divergeOldServers},
		{"old servers contact a restarted client", threeServers, 1, func(in *incident) { reviveWithWitness(in, in.dc.nodes[3:]) }},
		{"old servers contact another datacenter", twoDCs, 1, func(in *incident) { reviveWithWitness(in, in.dcs[1].nodes) }},
		{"a lagging server restarts alone", threeServers, 1, restartLaggard},
		{"agents with weaker ACL settings", secure, 6, startWeakerAgent},
		{"all servers lose their ACL settings", layout{Servers: []int{3}, Encryption: "key", DownPolicy: "deny"}, 1, dropACLSettings},
		{"caches follow the default policy",
			layout{Servers: []int{3}, Encryption: "key", DownPolicy: "extend-cache", CacheDNS: true}, 1, denyWithWarmCaches},
		{"caches for outages follow it too",
			layout{Servers: []int{3}, Encryption: "key", DownPolicy: "extend-cache"}, 1, denyWithWarmCaches},
		{"gossip and TLS verification disabled", secure, 1, disableVerification},
		{"initial TTL status", layout{Servers: []int{1}, Encryption: "none"}, 8, restartBeforeReport},
	} {
		for seed := range testdepth.Pick(1, 1, c.seeds) {
			t.Run(fmt.Sprint(c.name, "/", seed), func(t *testing.T) {
				r := simulateAlone(t, seed, c.layout, fault{name: c.name, inject: c.inject})
				switch {
				case r.failure == nil:
				case r.failure.known != nil:
					t.Skipf("known failure: %s\n%s", r.failure.known.name, r.failureReport(t))
				default:
					t.Error(r.failureReport(t))
				}
			})
		}
	}
}
