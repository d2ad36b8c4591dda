package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// deleteLog kills the agent and deletes its Raft log, as users do when the log is
// corrupt. The server keeps its ID.
func (p *agentProcess) deleteLog() {
	p.t.Helper()
	p.kill()
	if err := os.RemoveAll(filepath.Join(p.flagValue("data-dir"), "raft")); err != nil {
		p.t.Fatal(err)
	}
}

// awaitValue waits until key has the given value in the server's local state.
func (p *agentProcess) awaitValue(key, value string) {
	p.t.Helper()
	eventually(p.t, func() string {
		resp, err := p.do("GET", "/v1/kv/"+key+"?raw&stale", "")
		if err != nil || resp.status != 200 || resp.body != value {
			return fmt.Sprintf("%s on %s: %d %q %v", key, p.ip, resp.status, resp.body, err)
		}
		return ""
	})
}

// Two of three servers have an acknowledged write. One of them loses its log and the
// other is down. The third server, which lacks the write, must not become the leader.
// The write reappears when the server that has it returns.
func TestAcknowledgedWriteSurvivesDeletedLog(t *testing.T) {
	t.Parallel()
	expectElections(t, "kills every server")
	ps := startCluster(t, 3)
	first := awaitLeader(t, ps)
	second, third := except(ps, first)[0], except(ps, first)[1]
	awaitReplicated(first) // a server with an empty log does not campaign
	third.kill()
	first.mustDo(200, "PUT", "/v1/kv/precious", "x")
	second.deleteLog()
	first.kill()
	second.run()
	third.run()
	second.awaitLog("start the servers that still have their logs")
	// Without a leader, the body is an empty JSON string.
	if resp, err := third.do("GET", "/v1/status/leader", ""); err != nil || len(resp.body) > 3 {
		t.Errorf("a leader was elected while the only server with the complete log was down: %s %v", resp.body, err)
	}
	first.run()
	for _, p := range ps {
		p.awaitReady().awaitValue("precious", "x")
	}
}

// A server that has lost its log gets it back from the leader and may then vote, so the
// cluster survives the loss of another server.
func TestServerWithDeletedLogCatchesUp(t *testing.T) {
	t.Parallel()
	ps := startCluster(t, 3)
	leader := awaitLeader(t, ps)
	wiped, third := except(ps, leader)[0], except(ps, leader)[1]
	leader.mustDo(200, "PUT", "/v1/kv/precious", "x")
	awaitReplicated(leader)
	wiped.deleteLog()
	wiped.run()
	leader.awaitLog("which has lost entries that it had acknowledged")
	wiped.awaitLog("and may vote")
	wiped.awaitValue("precious", "x")
	eventually(t, func() string {
		resp, err := leader.do("GET", "/v1/operator/autopilot/health", "")
		if err != nil || resp.status != 200 {
			return fmt.Sprintf("a server is not healthy: %d %s %v", resp.status, resp.body, err)
		}
		return ""
	})
	leader.kill()
	third.awaitReady()
	eventually(t, func() string {
		resp, err := third.do("PUT", "/v1/kv/after", "y")
		if err != nil || resp.status != 200 {
			return fmt.Sprintf("write failed: %d %s %v", resp.status, resp.body, err)
		}
		return ""
	})
}
