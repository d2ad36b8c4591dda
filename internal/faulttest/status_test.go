package faulttest

import (
	"strings"
	"testing"
	"time"
)

// Every agent reports the status promptly, whatever has happened to the servers.
func TestStatusDuringOutages(t *testing.T) {
	for name, l := range map[string]layout{
		"open": {Servers: []int{3, 1}, Encryption: "none"},
		"acls": {Servers: []int{3}, Encryption: "none", DownPolicy: "extend-cache"},
	} {
		t.Run(name, func(t *testing.T) {
			if r := simulateAlone(t, 1, l, fault{name: "lose the quorum", inject: loseQuorum}); r.failure != nil {
				t.Error(r.failureReport(t))
			}
		})
	}
}

func TestLostQuorumIsLoggedOnce(t *testing.T) {
	inject := func(in *incident) {
		s := in.dc.servers
		s[2].stop()
		log := s[2].recordLog()
		s[2].start()
		in.operator.awaitHealth()
		s[0].kill()
		s[1].kill()
		in.sleep(5 * time.Minute)
		if log.count("quorum lost") != 1 || log.count("1 of 3 servers reachable, 2 needed; s11 and s12 failed") != 1 {
			in.failf("want one warning that names the failed servers")
		}
		s[0].start()
		in.within(time.Minute, func() {
			if log.count("quorum restored") != 1 {
				in.failf("want one line when the quorum returns")
			}
		})
	}
	if r := simulateAlone(t, 1, layout{Servers: []int{3}, Encryption: "none"},
		fault{name: "lose the quorum", inject: inject}); r.failure != nil {
		t.Error(r.failureReport(t))
	}
}

func loseQuorum(in *incident) {
	const lost = "1 of 3 servers reachable, 2 needed; s11 and s12 failed"
	servers, client := in.dc.servers, in.dc.nodes[3]
	status := func(u *user, query string) *response {
		r := u.send("GET", "agent/status"+query, nil).wantOK()
		if r.received.Sub(r.sent) > 3500*time.Millisecond {
			u.failf("%v; want a response within 3.5s", r)
		}
		return r
	}
	at := func(n *node) *response { return status(in.viaAgent(n), "") }

	in.sleep(time.Minute) // history starts once the leader knows that all servers support it
	in.viaAgent(client).put("agent/service/register", object{"Name": "down", "Check": object{"TTL": "1h"}})
	in.viaAgent(client).put("agent/check/fail/service:down?note=broken", nil)
	for _, n := range in.dc.nodes {
		in.within(10*time.Second, func() {
			at(n).wantField("Quorum.Reachable", 3).wantField("Services.*.Reason", "broken").wantField("Filtered", false)
		})
	}

	in.sleep(time.Minute)
	r := at(client)
	since, _ := time.Parse(time.RFC3339, r.field("Services.0.Since"))
	if age := time.Since(since); age < time.Minute || age > 2*time.Minute {
		r.failf("%v; the service has been failing for a little over a minute, not %v", r, age)
	}

	heal := in.partition(servers, without(in.nodes, servers...), 0) // to the others, the servers hang
	at(client).wantField("Level", "critical").wantField("NoCatalog", true)
	if in.hasACLs() { // this token cannot be checked now
		status(in.viaAgent(client).withToken(in.random.UUID()), "").wantField("Quorum.Voters", 3).wantField("Quorum.Servers.#", 0).
			wantField("Filtered", true)
	}
	heal()
	in.within(2*time.Minute, func() { at(client).wantField("Quorum.Reachable", 3).wantField("FailedNodes.#", 0) })

	servers[0].kill()
	servers[1].kill()
	in.within(time.Minute, func() { at(servers[2]).wantField("Quorum.Summary", lost) })
	for _, n := range []*node{servers[2], client} {
		at(n).wantField("Quorum.Summary", lost).wantField("Stale", true).wantField("Services.*.Name", "down")
	}
	if len(in.dcs) > 1 {
		in.within(time.Minute, func() { status(in.viaAgent(in.dcs[1].nodes[1]), "?dc=dc1").wantField("Quorum.Summary", lost) })
	} else {
		if r := status(in.viaAgent(client).withToken("anonymous"), ""); strings.Contains(r.body, "s11") ||
			strings.Contains(r.body, "broken") {
			r.failf("%v; the anonymous token may read neither nodes nor services", r)
		}
	}

	servers[2].kill()
	in.within(2*time.Minute, func() {
		at(client).wantField("Quorum.Summary", "0 of 3 servers reachable, 2 needed; s11, s12 and s13 failed")
	})
}
