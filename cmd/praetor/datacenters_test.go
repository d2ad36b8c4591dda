package main

import (
	"strings"
	"testing"

	"praetor/internal/dev/process"
)

// fastWANGossip is like fastGossip, for the WAN pool.
const fastWANGossip = `-hcl=gossip_wan { probe_interval = "200ms" probe_timeout = "100ms" gossip_interval = "50ms" suspicion_mult = 10 }`

// Two datacenters join, separate and rejoin. Then one of them is lost permanently.
func TestDatacenterJoinLeaveAndForceLeave(t *testing.T) {
	t.Parallel()
	s1 := process.StartAgent(t, "-server", fastWANGossip, "-bootstrap", "-node=s1")
	s2 := process.StartAgent(t, "-server", fastWANGossip, "-retry-join="+s1.IP, "-node=s2")
	remote := startSingleServer(t, fastWANGossip, "-node=s4", "-datacenter=dc2", "-retry-join-wan="+s1.IP)
	env := []string{"CONSUL_HTTP_ADDR=" + s2.IP + ":8500"}
	run := func(args ...string) string {
		stdout, stderr, code := runCLIWithEnv(t, env, args...)
		if code != 0 {
			return stderr
		}
		return stdout
	}
	expect := func(want string, args ...string) {
		t.Helper()
		process.Eventually(t, func() string {
			if got := run(args...); !strings.Contains(got, want) {
				return "got: " + got
			}
			return ""
		})
	}
	expect("dc1\ndc2\n", "catalog", "datacenters")
	process.Eventually(t, func() string {
		if got := remote.MustDo(200, "GET", "/v1/operator/usage?global", "").Body; strings.Count(got, `"Nodes"`) != 2 {
			return "want usage for both datacenters, got " + got
		}
		return ""
	})
	expect("s1.dc1", "members", "-wan", "-status=alive")
	expect("using WAN coordinates", "rtt", "-wan", "s2.dc1", "s4.dc2")
	if got := run("force-leave", "-datacenter=dc2"); !strings.Contains(got, "s4.dc2 is alive, so nothing was done") {
		t.Errorf("force-leave of a live datacenter was not rejected: %s", got)
	}

	if got := run("leave", "-wan"); !strings.Contains(got, "left the WAN pool") {
		t.Errorf("leave -wan: %s", got)
	}
	process.Eventually(t, func() string {
		if got := run("catalog", "datacenters"); got != "dc1\n" {
			return "want only dc1, got " + got
		}
		return ""
	})
	expect("Successfully joined", "join", "-wan", remote.IP)
	expect("s4.dc2", "members", "-wan", "-status=alive")

	remote.Kill()
	expect("s4.dc2", "members", "-wan", "-status=failed")
	if got := run("force-leave", "-prune", "-datacenter=dc2"); got != "Forced s4.dc2 to leave\n" {
		t.Errorf("force-leave of a datacenter: %s", got)
	}
	if got := run("members", "-wan"); strings.Contains(got, "dc2") {
		t.Errorf("still listed:\n%s", got)
	}
	if got := run("force-leave", "-datacenter=dc2"); !strings.Contains(got, `no failed server in datacenter "dc2"`) {
		t.Errorf("force-leave with no failed servers: %s", got)
	}
}
