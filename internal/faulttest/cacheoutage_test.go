package faulttest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// catchUpTimeout is how long ?cached may lag once its agent reaches the servers again.
const catchUpTimeout = 5 * time.Second

// changeDuringOutage cuts a client agent off from the servers while services change. Its
// DNS must omit what it knows to be gone, and afterward ?cached must catch up promptly.
func changeDuringOutage(in *incident) {
	const services = 40
	u, neighbor := in.viaAgent(in.client()), in.dc.nodes[len(in.dc.servers)]
	moveTo := func(address string) {
		in.registerMany(services, func(i int) object { return object{"Service": fmt.Sprint("moving", i), "Address": address} })
	}
	wantAt := func(u *user, address string) {
		for i := range services {
			u.send("GET", fmt.Sprint("health/service/moving", i, "?cached"), nil).wantField("*.Service.Address", address)
		}
	}
	moveTo("192.0.2.1")
	in.sleep(time.Second)
	wantAt(u, "192.0.2.1")

	const external = "192.0.2.9"
	in.put("catalog/register", object{"Node": "external", "Address": external, "Service": object{"Service": "web", "Port": 80}})
	for _, n := range []*node{u.via, neighbor} {
		in.viaAgent(n).put("agent/service/register", object{"Name": "web", "Port": 80})
	}
	in.do("POST", "query", object{"Name": "web", "Service": object{"Service": "web"}}).wantOK()
	in.retry(func() { u.wantWebAt(false, external, u.via.addr.String(), neighbor.addr.String()) })

	start := time.Now()
	if in.rng.IntN(2) == 0 {
		in.partition([]*node{u.via}, in.dc.servers, 8300)
	} else {
		for _, n := range in.dc.servers {
			in.crash(n)
		}
	}
	if !in.hasACLs() || in.DownPolicy != "deny" { // which rejects every token
		u := u.asserting(survivesOutage)
		u.wantWebAt(true, external, u.via.addr.String(), neighbor.addr.String())
		u.within(syncTimeout, func() { u.put("agent/service/deregister/web", nil) })
		u.wantWebAt(true, external, neighbor.addr.String())
		in.crash(neighbor)
		u.asserting(recovers).within(recoveryTimeout, func() {
			// Status 4 means failed.
			u.do("GET", "agent/members?filter=Name=="+neighbor.name, nil).wantField("*.Status", 4)
		})
		u.within(time.Second, func() { u.wantWebAt(true, external) })
	}
	in.sleep(time.Until(start.Add(randomDuration(in.rng, 5*time.Second, 40*time.Second))))

	in.logAction("heal")
	for _, heal := range in.healFuncs {
		heal()
	}
	for _, n := range in.nodes {
		n.start()
	}
	in.asserting(recovers).within(recoveryTimeout, func() { moveTo("192.0.2.2") })
	u.asserting(recovers).within(recoveryTimeout, func() {
		u.do("GET", "health/service/moving0?consistent", nil).wantField("*.Service.Address", "192.0.2.2")
	})
	u = u.asserting(catchesUp)
	u.within(catchUpTimeout, func() { wantAt(u, "192.0.2.2") })
}

// wantWebAt checks that the service "web" and the query of that name resolve to exactly
// these addresses. If viaSRV is set, so must the targets of its SRV records.
func (u *user) wantWebAt(viaSRV bool, addresses ...string) {
	want := strings.Join(slices.Sorted(slices.Values(addresses)), ", ")
	u.sendDNS("web.service.consul.", dns.TypeA).wantBody(want)
	u.sendDNS("web.query.consul.", dns.TypeA).wantBody(want)
	if !viaSRV {
		return
	}
	var got []string
	r := u.sendDNS("web.service.consul.", dns.TypeSRV).wantOK()
	for record := range strings.SplitSeq(r.body, ", ") {
		target := record[strings.LastIndex(record, " ")+1:]
		got = append(got, u.sendDNS(target, dns.TypeA).wantOK().body)
	}
	if slices.Sort(got); strings.Join(got, ", ") != want {
		u.failf("%v; the targets resolve to %v, want %s", r, got, want)
	}
}
