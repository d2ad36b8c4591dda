package faulttest

import (
	"os"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// Consul 1.21 saved this backup while web1, the only node running the web service, was
// down.
func TestImportedFailedNodeStaysUnhealthyUntilAgentJoins(t *testing.T) {
	backup := must(os.ReadFile("testdata/consul-failed-node.snap"))
	runScript(t, plainLayout(3), func(in *incident) {
		in.via, _ = in.startServers()
		in.put("snapshot", string(backup))
		in.sleep(5 * time.Minute)
		in.dig("web.service", dns.TypeA).wantStatus(404)
		web1 := in.startGuest(in.dc, false, func(n *node) {
			n.config["node_name"], n.config["service"] = "web1", object{"name": "web", "port": 80}
		})
		in.within(10*time.Second, func() { in.dig("web.service", dns.TypeA).wantBody(web1.addr.String()) })
	})
}
