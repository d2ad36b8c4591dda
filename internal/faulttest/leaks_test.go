package faulttest

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing/synctest"
	"time"
)

// raceDetector reports whether the race detector is on. It would object to a census.
var raceDetector bool

// releaseTimeout exceeds the idle timeouts of HTTP connections, and the waits of the agents' own
// blocking queries. What lives longer, such as a cache's watch, has an allowance instead.
const releaseTimeout = 3 * time.Minute

// idleTables must be empty while an agent has no request in progress.
var idleTables = []string{
	"access.remoteTokens.inFlight", "access.remoteTokens.slots", "agent.driver.pending", "cache.entry.pins",
	"coalesce.Group.latest", "lookup.Cache.refetches", "lookup.limiter.pending", "lookup.limiter.total",
	"mux.link.waiting", "transport.Port.pending", "transport.streams.greetings",
}

// An inventory holds the resources that exceed their allowance at one instant, by name.
type inventory map[string]string

func (inv inventory) limit(count, allowance int, format string, args ...any) {
	if count > allowance {
		inv[fmt.Sprintf(format, args...)] = fmt.Sprintf("%d, want at most %d", count, allowance)
	}
}

// expectNoLeaks checks that the agents hold only what they held at the start of the run, or what
// a watch, a check or a connection accounts for. The cluster must be healthy and without users.
//
// Background work holds resources briefly, so one has leaked only if it is over its allowance
// in every sample.
func (o *operator) expectNoLeaks(goroutinesAtStart map[string]int) {
	if raceDetector {
		return
	}
	for _, n := range o.guests {
		n.kill()
	}
	checks := map[*node]int{}
	for _, n := range o.nodes {
		for kind := range strings.FieldsSeq(o.viaAgent(n).get("agent/checks").field("*.Type")) {
			checks[n] += toInt(kind != "ttl" && kind != "maintenance")
		}
	}
	rng, start := o.newUser(0).rng, time.Now() // the number of samples must not affect the next episode
	sample := func() inventory {
		for _, n := range running(o.nodes) {
			n.process.Load().http.CloseIdleConnections()
			n.process.Load().host.ResetOrphans()
		}
		o.sleep(randomDuration(rng, 100*time.Millisecond, time.Second+time.Since(start)/10))
		synctest.Wait()
		return o.takeInventory(goroutinesAtStart, checks)
	}
	leaks := sample()
	for len(leaks) > 0 && time.Since(start) < releaseTimeout {
		latest := sample()
		maps.DeleteFunc(latest, func(name, _ string) bool { return leaks[name] == "" })
		leaks = latest
	}
	if len(leaks) > 0 {
		var report string
		for _, name := range slices.Sorted(maps.Keys(leaks)) {
			report += "\n  " + name + ": " + leaks[name]
		}
		o.asserting(noLeaks).failf("%v after the last user has left:%s", releaseTimeout, report)
	}
	o.logAction("nothing has leaked")
}

// owners counts, in the whole cluster, the things that may keep a goroutine running.
type owners struct{ agents, servers, sockets, links, watches, checks int }

func (o *operator) takeInventory(goroutinesAtStart map[string]int, checks map[*node]int) inventory {
	inv, total := inventory{}, owners{agents: len(o.nodes)}
	var queries, waiters int
	for _, n := range running(o.nodes) {
		sizes := takeCensus(n.process.Load().agent)
		for _, table := range idleTables {
			inv.limit(sizes[table], 0, "%s at %s", table, n)
		}
		inv.limit(sizes["cache.Cache.watches"], sizes["cache.Cache.entries"], "cache watches at %s", n)
		total.sockets += inv.limitConnections(n, sizes, checks[n])
		total.servers += toInt(n.server)
		total.links += sizes["transport.Links.byID"]
		total.watches += sizes["cache.Cache.watches"]
		total.checks += checks[n]
		queries += sizes["api.API.waiting"]
		waiters += sizes["radix.Waiter"]
	}
	inv.limit(queries, total.watches, "blocking queries")
	inv.limit(waiters, queries+total.servers, "waiters in the state") // each server may replicate ACLs
	goroutines := goroutinesByFunction()
	for function, count := range goroutines {
		inv.limit(count, total.allowance(function, goroutinesAtStart[function]), "goroutines that run %s", function)
	}
	inv.limit(total.watches, goroutines[cacheWatch], "watches that the caches count")
	return inv
}

const cacheWatch = "praetor/internal/lib/cache.(*Cache[...]).watch"

// allowance returns how many goroutines may run a function.
func (t owners) allowance(function string, atStart int) int {
	has := func(part string) bool { return strings.Contains(function, part) }
	switch {
	case has("/faulttest."):
		return math.MaxInt
	case function == cacheWatch: // ends 20 minutes after the entry's last use
		return t.watches
	case has("probe.(*Runner)."):
		return t.checks
	case has("clientStream)."), has("serverConn).runHandler"):
		const maxHops = 3 // to a local server, to another datacenter, and to its leader
		return maxHops * (t.watches + t.servers)
	case has("transport.(*link).run"): // ends after 10 idle minutes
		return t.links
	case has("transport.(*protocols).drain"): // ends 15 minutes after a change of credentials
		return math.MaxInt
	case has("dns.(*udpReader)."):
		const maxIdleWorkers = 128
		return maxIdleWorkers * t.agents
	case has("net/http"), has("/transport"):
		return atStart + t.sockets
	}
	return max(atStart, t.agents) // a restarted agent may still be trying to join, for example
}

// limitConnections checks the sockets of an agent, and returns how many it has.
func (inv inventory) limitConnections(n *node, sizes map[string]int, checks int) int {
	const serverPort, firstEphemeralPort = 8300, 32768
	var ended, accepted, fromUsers, toOthers int
	toServer := map[string]int{}
	sockets := n.process.Load().host.Connections()
	for _, c := range sockets {
		switch {
		case c.Ended:
			ended++
		case c.Remote.Port() == serverPort:
			toServer[c.Remote.String()]++
		case c.Local.Port() >= firstEphemeralPort:
			toOthers++
		case c.Local.Port() != serverPort || c.Remote.Addr() == userAddr:
			fromUsers++
		default:
			accepted++
		}
	}
	inv.limit(ended, 0, "connections at %s that only the peer has closed", n)
	inv.limit(fromUsers, 0, "HTTP, DNS and gossip connections to %s", n)
	forLogins := 2 * toInt(n.server && n.hasACLs()) // idle ones to an identity provider last a minute
	inv.limit(toOthers, checks+forLogins, "connections from %s to other ports than the server port", n)
	inv.limit(sizes["transport.Port.conns"], accepted, "transport.Port.conns at %s", n)
	for addr, count := range toServer {
		const forRequests = 4 // frames, HTTP/2, uploads, and a spare one from concurrent dials
		inv.limit(count, forRequests+sizes["transport.Links.byID"], "connections from %s to %s", n, addr)
	}
	return len(sockets)
}
