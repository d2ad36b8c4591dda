package agent

import (
	"os"
	"testing"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
)

// Consul 1.21 saved this backup while web1, the only node running the web service, was
// down.
func TestImportedFailedNodeStaysUnhealthyUntilAgentJoins(t *testing.T) {
	backup, err := os.ReadFile("testdata/consul-failed-node.snap")
	if err != nil {
		t.Fatal(err)
	}
	runMemCluster(t, "import", func(c *memCluster) {
		c.must(c.do(1, "PUT", "/v1/snapshot", string(backup)))
		<-time.After(5 * time.Minute) // in virtual time
		if c.do(1, "DNS", "web.service.consul.", "") == nil {
			c.t.Fatal("DNS returned the failed node, want no records")
		}
		c.flags = append(c.flags, "-node=web1")
		c.start(clientAgentNum, "-retry-join=127.0.0.1", "-hcl", `service { name = "web", port = 80 }`)
		if took, _ := c.retry(1, "DNS", "web.service.consul.", ""); took > 10*time.Second {
			c.t.Errorf("the node became healthy %v after its agent started, want at most 10s", took)
		}
	})
}

func TestExternalNodesFollowDatacenterRename(t *testing.T) {
	runMemCluster(t, "rename", func(c *memCluster) {
		leader, _ := c.leaderAndFollower()
		d := c.agents[leader].server.driver
		_, err := d.Write(c.t.Context(), state.RegisterCommand(catalog.Registration{
			Node:    catalog.Node{Node: "db", Address: "192.0.2.1", Datacenter: "former", Meta: map[string]string{"rack": "a"}},
			Service: &catalog.Service{ID: "db", Service: "db"},
		}))
		c.must(err)
		c.start(4, "-server", "-retry-join=127.0.0.1")
		<-time.After(20 * time.Second) // in virtual time
		if n, services, _ := d.View().Catalog.NodeServices("db", nil); n.Datacenter != "dc1" || n.Meta["rack"] != "a" || len(services) != 1 {
			c.t.Errorf("node = %+v with %d services, want it in dc1 with its metadata and one service", n, len(services))
		}
	})
}
