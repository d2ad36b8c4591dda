package agent

import (
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/lib/network/memnet"
)

func TestRejectedCoordinateIsRetriedAtTheNormalInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &memCluster{t: t, seed: 1, net: memnet.New(1), hosts: map[int]*memnet.Host{}, agents: map[int]*Agent{}}
		c.userHost = c.net.Boot(memAddr(100))
		c.flags = []string{"-hcl", `acl { enabled = true, default_policy = "deny" }`}
		defer c.stop()
		c.start(1, "-server", "-bootstrap-expect=1")
		c.start(clientAgentNum, "-retry-join=127.0.0.1") // it has no token
		time.Sleep(time.Minute)
		before, _ := c.agents[clientAgentNum].client.servers.Requests()
		time.Sleep(4 * coordinateInterval)
		// Two coordinates at least, four at most, and up to two runs of anti-entropy.
		if after, _ := c.agents[clientAgentNum].client.servers.Requests(); after-before < 2 || after-before > 8 {
			t.Errorf("the agent sent %d requests in four intervals, want 2 to 8", after-before)
		}
	})
}
