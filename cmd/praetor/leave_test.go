package main

import (
	"testing"

	"praetor/api"
	"praetor/internal/dev/process"
)

// All servers leave, as they might before an upgrade. After restarting they know none
// of the clients, so the clients must find them.
func TestClientsRediscoverServersAfterLeave(t *testing.T) {
	t.Parallel()
	s := startSingleServer(t, "-node=s1")
	c := process.StartAgent(t, "-node=c1", "-retry-join="+s.IP, "-retry-interval=1s").AwaitReady()
	out, stderr, code := runCLI(t, "leave", s.AddrFlag())
	if code != 0 || out != "Graceful leave complete\n" {
		t.Fatalf("leave: exit %d: %s%s", code, out, stderr)
	}
	if code := s.Wait(t); code != 0 {
		t.Errorf("the server that left exited with %d, want 0", code)
	}
	awaitMembers(c, "", api.MemberLeft, "s1")
	s.Start()
	awaitMembers(c, "", api.MemberAlive, "c1", "s1")
	c.MustDo(200, "PUT", "/v1/kv/a", "1")
}
