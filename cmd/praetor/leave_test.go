package main

import (
	"testing"

	"praetor/api"
)

// All servers leave, as they might before an upgrade. After restarting they know none
// of the clients, so the clients must find them.
func TestClientsRediscoverServersAfterLeave(t *testing.T) {
	t.Parallel()
	ips := reserveAddrs(t, 2)
	agent := func(ip string, args ...string) *agentProcess {
		return startAgent(t, ip, append(args, "-bind="+ip, "-client="+ip, "-data-dir="+t.TempDir())...).awaitReady()
	}
	s := agent(ips[0], "-server", "-bootstrap", "-node=s1")
	c := agent(ips[1], "-node=c1", "-retry-join="+s.ip, "-retry-interval=1s")
	out, stderr, code := runCLI(t, "leave", "-http-addr="+s.ip+":8500")
	if code != 0 || out != "Graceful leave complete\n" {
		t.Fatalf("leave: exit %d: %s%s", code, out, stderr)
	}
	if code := s.wait(); code != 0 {
		t.Errorf("the server that left exited with %d, want 0", code)
	}
	c.awaitMembers("", api.MemberLeft, "s1")
	s.run()
	c.awaitMembers("", api.MemberAlive, "c1", "s1")
	c.mustDo(200, "PUT", "/v1/kv/a", "1")
}
