package faulttest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"praetor/internal/lib/network/memnet"
)

// A meter measures what happens at the servers from its creation on.
type meter struct {
	site        *site
	unreachable *node // a server whose metrics cannot be read

	start       time.Time
	sent        int64
	traffic     map[memnet.Route]memnet.Traffic
	first, last map[*process]reading
}

// A reading holds the metrics of one run of a server.
type reading struct {
	requests int // that have arrived, whether or not they have ended
	waiting  int // blocking queries
	wins     int // elections
}

func (s *site) newMeter() *meter {
	m := &meter{site: s, last: map[*process]reading{}}
	m.read()
	m.first = maps.Clone(m.last)
	m.start, m.sent, m.traffic = time.Now(), s.serverRequests.Load(), s.net.Traffic()
	return m
}

// read fetches the metrics of all servers. They end with their process, so it must be
// called before a server stops.
func (m *meter) read() {
	for _, dc := range m.site.dcs {
		for _, n := range running(without(dc.servers, m.unreachable)) {
			var metrics struct {
				Gauges, Counters []struct {
					Name         string
					Value, Count float64
				}
			}
			r := m.site.viaAgent(n).do("GET", "agent/metrics", nil).wantOK()
			panicOnError(json.Unmarshal([]byte(r.body), &metrics))
			values := map[string]int{}
			for _, s := range slices.Concat(metrics.Gauges, metrics.Counters) {
				values[s.Name] += int(s.Value + s.Count)
			}
			waiting := values["consul.rpc.queries_blocking"]
			m.last[n.process.Load()] = reading{
				requests: values["consul.rpc.request"] + waiting, waiting: waiting, wins: values["consul.raft.state.leader"],
			}
		}
	}
}

func (m *meter) waitingAt(n *node) int { return m.last[n.process.Load()].waiting }

// busiest returns the server that held the most blocking queries at the last reading.
func (m *meter) busiest(servers []*node) *node {
	return slices.MaxFunc(servers, func(a, b *node) int { return m.waitingAt(a) - m.waitingAt(b) })
}

// A cost is what a meter has measured.
type cost struct {
	elections int
	// requests is how many more API requests the servers have received than users have
	// asked for. No metric counts DNS lookups, probes, token lookups or anti-entropy runs,
	// but bytes includes them.
	requests int
	bytes    int // from client agents to server ports

	clients, servers dialCost
}

// A dialCost describes the dials of a group of agents to server ports.
type dialCost struct {
	connected, failed         int // by all of them
	mostConnected, mostFailed int // by any one
}

func (c *dialCost) add(t memnet.Traffic) {
	failed := t.Dials - t.Connections
	c.connected, c.mostConnected = c.connected+t.Connections, max(c.mostConnected, t.Connections)
	c.failed, c.mostFailed = c.failed+failed, max(c.mostFailed, failed)
}

func (c dialCost) String() string {
	return fmt.Sprintf("%d connections and %d failed dials (at most %d and %d each)",
		c.connected, c.failed, c.mostConnected, c.mostFailed)
}

func (m *meter) total() (c cost) {
	m.read()
	c.requests = int(m.sent - m.site.serverRequests.Load())
	for p, r := range m.last {
		c.requests += r.requests - m.first[p].requests
		c.elections += r.wins - m.first[p].wins
	}
	sent := map[netip.Addr]memnet.Traffic{}
	for route, now := range m.site.net.Traffic() {
		if sum, old := sent[route.From], m.traffic[route]; route.To.Port() == 8300 {
			sum.Dials += now.Dials - old.Dials
			sum.Connections += now.Connections - old.Connections
			sum.Bytes += now.Bytes - old.Bytes
			sent[route.From] = sum
		}
	}
	for _, n := range m.site.nodes {
		if n.server {
			c.servers.add(sent[n.addr])
		} else {
			c.clients.add(sent[n.addr])
			c.bytes += sent[n.addr].Bytes
		}
	}
	return c
}

// A baseline holds the costs of a site without failures.
type baseline struct {
	requestRate, byteRate float64 // per second
	wake                  cost    // of wakeWatchers, beyond those rates
}

// measureBaseline also lets the blocking queries age.
func (s *site) measureBaseline() {
	s.sleep(time.Second)
	wake := s.newMeter()
	s.wakeWatchers()
	c, took := wake.total(), time.Since(wake.start)
	m := s.newMeter()
	s.sleep(2 * tokenTTL) // a whole number of refreshes
	idle, seconds := m.total(), time.Since(m.start).Seconds()
	s.baseline = baseline{requestRate: float64(idle.requests) / seconds, byteRate: float64(idle.bytes) / seconds}
	s.baseline.wake = s.baseline.subtractFrom(c, took)
	s.logAction("%d client agents hold %d blocking queries", len(s.clients), len(s.watchers))
}

// subtractFrom returns the part of c, which was measured for d, that the site would not
// have cost anyway.
func (b baseline) subtractFrom(c cost, d time.Duration) cost {
	c.requests -= int(b.requestRate*d.Seconds()) + b.wake.requests
	c.bytes -= int(b.byteRate*d.Seconds()) + b.wake.bytes
	return c
}

// Upper limits of what a client agent sends to a server.
const (
	handshakeBytes = 4000 // with TLS and a certificate
	requestBytes   = 250  // including its cancellation
	probeBytes     = 3000 // for all its probes during one failover
)

// judge checks what the trial has cost.
func (t *trial) judge() {
	s, took := t.site, time.Since(t.meter.start)
	c := s.baseline.subtractFrom(t.meter.total(), took)
	var seen symptoms
	s.record(func() { seen, s.symptoms = s.symptoms, symptoms{} })
	t.logAction("  client agents: %v; servers: %v", c.clients, c.servers)
	t.logAction("  elections: %d; extra requests: %d; extra bytes: %d", c.elections, c.requests, c.bytes)
	t.logAction("  failed: %d blocking queries, %d reads, %d writes; slowest read: %v",
		len(seen.badQueries), len(seen.failedReads), len(seen.failedWrites), seen.slowestRead.Round(time.Millisecond))
	t.judgeSymptoms(seen)

	atMost := func(i invariant, what string, got, limit int) {
		if got > limit {
			t.asserting(i).failf("%s: %d, want at most %d", what, got, limit)
		}
	}
	atMost(stableLeader, "elections", c.elections, t.elections)
	if r := seen.slowestResponse; seen.slowestRead > t.readTimeout {
		t.asserting(available).failf("%v, sent at %v; want a response within %v", r, r.span().from, t.readTimeout)
	}

	// None of the limits on dials depends on the number of queries. An agent needs one
	// connection for each of its two protocols. It usually opens them to one server, but
	// probes the others too, and moves on if its first choice has no leader yet.
	failovers, peers := max(1, t.failovers), -1
	for _, n := range s.Servers {
		peers += n
	}
	atMost(noStampede, "connections of one client agent", c.clients.mostConnected, failovers*2*len(t.dc.servers))
	atMost(noStampede, "failed dials of one client agent", c.clients.mostFailed, failovers*maxFailedDials)
	atMost(noStampede, "connections of one server", c.servers.mostConnected, failovers*4*peers)
	atMost(noStampede, "failed dials of one server", c.servers.mostFailed, failovers*maxFailedDials+int(5*took.Seconds()))

	// The baseline is an estimate, so half of it is added as a margin. A query for another
	// datacenter reaches two servers.
	margin := func(rate float64) int { return int(max(0, rate) * took.Seconds() / 2) }
	bursts := failovers * burstSize
	atMost(noStampede, "extra requests", c.requests, 2*t.moves+bursts+len(s.clients)+margin(s.baseline.requestRate))
	bytes := (t.moves+bursts)*requestBytes + c.clients.connected*handshakeBytes + failovers*len(s.clients)*probeBytes
	atMost(noStampede, "extra bytes from client agents", c.bytes, bytes+margin(s.baseline.byteRate))
}

// maxFailedDials is how often an agent may dial a server that is down during one failover.
// A server also keeps dialing its Raft peers.
const maxFailedDials = 10

func (t *trial) judgeSymptoms(seen symptoms) {
	if len(seen.badQueries) > 0 {
		t.asserting(queriesSurvive).failf("%s", seen.badQueries[0])
	}
	inDoubt := func(r *response) bool {
		return !strings.Contains(r.body, "is stopping") &&
			slices.ContainsFunc(t.doubts, func(p period) bool { return !r.sent.After(p.to) && !r.received.Before(p.from) })
	}
	if failed := append(seen.failedReads, slices.DeleteFunc(seen.failedWrites, inDoubt)...); len(failed) > 0 {
		t.asserting(available).failf("%v; it was sent at %v", failed[0], failed[0].sent.Sub(t.startTime))
	}
}
