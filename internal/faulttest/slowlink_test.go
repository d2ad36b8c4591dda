package faulttest

import (
	"fmt"
	"time"

	"github.com/miekg/dns"

	"praetor/internal/lib/network/memnet"
)

// slowDownPath slows one hop between the users and the servers of dc1, in both
// directions. It returns an agent whose requests take that hop.
func (in *incident) slowDownPath(bandwidth int) (via *node) {
	up := memnet.Rule{Port: 8300, Bandwidth: bandwidth} // without a Buffer: see package memnet
	switch other := in.otherDC(); pick(in.rng, "client", "client", "user", other.name) {
	case "user":
		via = pick(in.rng, in.dc.nodes...)
		in.logAction("  %d bytes per second between the users and %s", bandwidth, via)
		in.net.AddRule(memnet.Rule{From: userAddr, To: via.addr, Bandwidth: bandwidth})
		in.net.AddRule(memnet.Rule{From: via.addr, To: userAddr, Bandwidth: bandwidth, Buffer: socketBuffer})
		return via
	case "dc2":
		in.logAction("  %d bytes per second between the datacenters", bandwidth)
		in.impair(other.servers, in.dc.servers, up)
		in.impair(in.dc.servers, other.servers, bulkLink(bandwidth))
		return pick(in.rng, other.nodes...)
	}
	in.logAction("  %d bytes per second between %s and the servers", bandwidth, in.client())
	in.net.AddRule(memnet.Rule{From: in.client().addr, Port: 8300, Bandwidth: bandwidth})
	down := bulkLink(bandwidth)
	down.To = in.client().addr
	in.net.AddRule(down)
	return in.client()
}

// transferSlowly reads and writes large values and snapshots over a slow link. They must
// finish, and small requests beside them must be prompt.
func transferSlowly(in *incident) {
	value := in.storeBulkData()
	u := in.viaAgent(in.slowDownPath(pick(in.rng, slowestLink, slowestLink, 5*slowestLink))).targeting(in.dc)
	transport := in.userTransport() // on a shared HTTP/2 connection, users would delay each other
	defer transport.CloseIdleConnections()
	bulk := u.fork().withTransport(transport).asserting(progresses)
	bulk.timeout = 5 * time.Minute
	done := make(chan struct{})
	u.concurrently(2, func(u *user, i int) {
		if i == 0 {
			u.sendSmallRequests(done)
			return
		}
		defer close(done)
		reads := shuffled(bulk.rng, bulkReads(value)[:5]) // keys and snapshots
		bulk.concurrently(1+bulk.rng.IntN(3), func(u *user, i int) { reads[i].wantWhole(reads[i].send(u)) })
		if bulk.rng.IntN(3) == 0 {
			backup := bulk.send("GET", "snapshot?no-history", nil).wantOK().body
			bulk.send("PUT", "snapshot", backup).wantOK()
			return
		}
		bulk.concurrently(pick(bulk.rng, 1, 4, 5), func(u *user, i int) {
			u.send("PUT", fmt.Sprint("kv/upload/", i), value).wantBody("true")
		})
		bulk.viaAgent(in.leader).send("GET", "kv/upload/0?raw", nil).wantBody(value)
	})
}

// sendSmallRequests checks that writes and DNS queries are prompt until done is closed.
func (u *user) sendSmallRequests(done chan struct{}) {
	const prompt = 3 * time.Second
	u = u.asserting(independent)
	for i := 0; ; i++ {
		u.send("PUT", "kv/small", fmt.Sprint(i)).wantBody("true").wantWithin(prompt)
		u.sendDNS("baseline.service", dns.TypeA).wantBody(baselineAddress).wantWithin(prompt)
		u.sendDNS(fmt.Sprint("uncached-", i, ".service"), dns.TypeA).wantStatus(404).wantWithin(prompt)
		select {
		case <-done:
			return
		default:
			u.sleep(randomDuration(u.rng, 0, 4*time.Second))
		}
	}
}
