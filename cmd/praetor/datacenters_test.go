package main

import (
	"strings"
	"testing"
)

// fastWANGossip is like fastGossip, for the WAN pool.
const fastWANGossip = `-hcl=gossip_wan { probe_interval = "200ms" probe_timeout = "100ms" gossip_interval = "50ms" suspicion_mult = 10 }`

// Two datacenters join, separate and rejoin. Then one of them is lost permanently.
func TestDatacenterJoinLeaveAndForceLeave(t *testing.T) {
	t.Parallel()
	ips := reserveAddrs(t, 3)
	args := func(i int, extraArgs ...string) []string {
		return append([]string{"-server", "-bind=" + ips[i], "-client=" + ips[i], "-data-dir=" + t.TempDir(), fastWANGossip}, extraArgs...)
	}
	startAgent(t, ips[0], args(0, "-bootstrap", "-node=s1")...)
	startAgent(t, ips[1], args(1, "-retry-join="+ips[0], "-node=s2")...)
	remote := startAgent(t, ips[2], args(2, "-bootstrap", "-node=s4", "-datacenter=dc2", "-retry-join-wan="+ips[0])...)
	env := []string{"CONSUL_HTTP_ADDR=" + ips[1] + ":8500"}
	run := func(args ...string) string {
		stdout, stderr, code := runCLIWithEnv(t, env, args...)
		if code != 0 {
			return stderr
		}
		return stdout
	}
	expect := func(want string, args ...string) {
		t.Helper()
		eventually(t, func() string {
			if got := run(args...); !strings.Contains(got, want) {
				return "got: " + got
			}
			return ""
		})
	}
	expect("dc1\ndc2\n", "catalog", "datacenters")
	eventually(t, func() string {
		if got := remote.mustDo(200, "GET", "/v1/operator/usage?global", "").body; strings.Count(got, `"Nodes"`) != 2 {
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
	eventually(t, func() string {
		if got := run("catalog", "datacenters"); got != "dc1\n" {
			return "want only dc1, got " + got
		}
		return ""
	})
	expect("Successfully joined", "join", "-wan", ips[2])
	expect("s4.dc2", "members", "-wan", "-status=alive")

	remote.kill()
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
