package main

import (
	"os"
	"path/filepath"
	"testing"

	"praetor/api"
)

// A server leaves right after another has died. The remaining server must accept
// writes, and the other two must rejoin as soon as they restart.
func TestServerLeavesRightAfterAnotherDied(t *testing.T) {
	t.Parallel()
	expectElections(t, "removes two of three servers")
	config := filepath.Join(t.TempDir(), "gossip.json")
	if err := os.WriteFile(config, []byte(fastGossip), 0o600); err != nil {
		t.Fatal(err)
	}
	ps := startCluster(t, 3, "-config-file="+config)
	ps[0].awaitMembers("", api.MemberAlive, serverNames...)
	awaitVoters(t, ps[0], serverNames...)

	survivor, leaver, crashed := ps[0], ps[1], ps[2]
	crashed.kill()
	if out, stderr, code := runCLI(t, "leave", "-http-addr="+leaver.ip+":8500"); code != 0 || out != "Graceful leave complete\n" {
		t.Fatalf("leave: exit %d: %s%s", code, out, stderr)
	}
	if code := leaver.wait(); code != 0 {
		t.Errorf("the server that left exited with %d, want 0", code)
	}
	survivor.awaitReady().mustDo(200, "PUT", "/v1/kv/a", "1")
	awaitVoters(t, survivor, "s1")
	leaver.run()
	crashed.run()
	awaitVoters(t, survivor, serverNames...)
}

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
	if _, stderr, code := runCLI(t, "leave", "-http-addr="+s.ip+":8500"); code != 0 {
		t.Fatalf("leave: exit %d: %s", code, stderr)
	}
	s.wait()
	c.awaitMembers("", api.MemberLeft, "s1")
	s.run()
	c.awaitMembers("", api.MemberAlive, "c1", "s1")
	c.mustDo(200, "PUT", "/v1/kv/a", "1")
}
