package faulttest

import (
	"fmt"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// resyncTimeout is how long a running agent may take to register its services again
// after the catalog has lost them.
const resyncTimeout = 15 * time.Second

// registerOnClients registers a service on each client agent. It returns a function that
// checks that DNS lists them all.
func (in *incident) registerOnClients() (expectInDNS func()) {
	clients := without(in.dc.nodes, in.dc.servers...)
	for _, n := range clients {
		in.retry(func() { in.viaAgent(n).put("agent/service/register", object{"Name": "on-" + n.name}) })
	}
	expectInDNS = func() {
		u := in.asserting(recovers).withLocalAgents().withoutThinkTime()
		u.within(resyncTimeout, func() {
			for _, n := range clients {
				u.sendDNS("on-"+n.name+".service", dns.TypeA).wantBody(n.addr.String())
			}
		})
	}
	expectInDNS()
	return expectInDNS
}

// rebuildServers loses all servers of the last datacenter, replaces them with machines
// that may have other names and addresses, and restores a backup. Some clients reboot.
func rebuildServers(in *incident) {
	in.user = in.inDC(in.dcs[len(in.dcs)-1])
	servers, clients := in.dc.servers, without(in.dc.nodes, in.dc.servers...)
	expectServices := in.registerOnClients()
	backup := in.get("snapshot").wantOK().body
	in.powerOff(servers...)
	in.powerOff(clients[:in.rng.IntN(len(clients)+1)]...)
	newNames, newAddresses := in.rng.IntN(4) > 0, in.rng.IntN(4) > 0
	for _, n := range servers {
		if newNames {
			n.name += "n"
		}
		if newAddresses {
			n.addr = address(len(in.dcs)+4, int(n.addr.As4()[3]))
		}
		n.wipe()
	}
	in.logAction("  rebuild as %v; new addresses: %t", servers, newAddresses)
	in.net.SetName(in.dc.name+".test", servers[0].addr, servers[len(servers)-1].addr)
	if early := running(clients); len(early) > 0 && in.rng.IntN(2) == 0 { // a client tells them of the old servers
		servers[0].set("retry_join", []any{in.dc.name + ".test", early[0].addr})
	}
	in.start(servers...)
	in.followAdviceUntil(func(u *user) *response {
		r := u.send("GET", "status/leader", nil)
		if !strings.Contains(r.body, ":") {
			r.status = 500
		}
		return r
	}, servers)
	if hasTwoDatacenters(in.layout) {
		u := in.viaAgent(in.dcs[0].servers[0]).asserting(recovers)
		u.within(recoveryTimeout, func() { u.put("operator/datacenter/accept/"+in.dc.name, nil) })
	}
	in.awaitLeader(servers[0])
	u := in.viaAgent(servers[0])
	if n := servers[len(servers)/2]; in.hasACLs() && n.hasRecoveryToken() { // it is in a cluster now
		in.viaAgent(n).withToken("recover-"+n.name).asserting(authorized).send("PUT", "agent/force-leave/s99", nil).wantStatus(403)
	}
	for _, step := range shuffled(in.rng, []func(){
		func() {
			in.logAction("  restore the backup")
			in.retry(func() { u.put("snapshot", backup) })
		},
		func() {
			for _, n := range running(clients) {
				// An old server's name is taken until the client sees that server fail.
				u.within(recoveryTimeout, func() { u.put(fmt.Sprint("agent/join/", n.addr), nil) })
			}
			in.start(clients...)
		},
	}) {
		step()
		in.sleep(randomDuration(in.rng, 0, 10*time.Second))
	}
	in.restoreService(in.dc.nodes...)
	expectServices()
	in.pruneStrangers()
}

// recoverAgain recovers one server, loses it too, and recovers another of the old ones.
func recoverAgain(in *incident) {
	if !in.toleratesFailure() {
		in.user = in.inDC(in.dcs[0])
	}
	servers, clients := in.loseQuorum(), without(in.dc.nodes, in.dc.servers...)
	var expectServices func()
	for i, n := range servers[:2] {
		in.recoverAsSoleVoter(n)
		in.restoreService(append([]*node{n}, clients...)...)
		if i == 0 {
			expectServices = in.registerOnClients()
			in.crash(n)
			in.sleep(randomDuration(in.rng, time.Second, 30*time.Second))
		}
	}
	expectServices()
	in.replaceServers(without(servers, servers[1])...)
}
