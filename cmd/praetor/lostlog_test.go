package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// deleteLog stops the agent and deletes its log, as users do with a damaged
// log. The server keeps its ID.
func (p *process) deleteLog() {
	p.t.Helper()
	p.kill()
	if err := os.RemoveAll(filepath.Join(p.flagValue("data-dir"), "raft")); err != nil {
		p.t.Fatal(err)
	}
}

// awaitOutput waits until the agent has logged the text.
func (p *process) awaitOutput(text string) {
	p.t.Helper()
	eventually(p.t, func() string {
		if strings.Contains(p.out.String(), text) {
			return ""
		}
		return fmt.Sprintf("%s does not say %q", p.ip, text)
	})
}

// awaitValue waits until the server's own copy of the state has the key.
func (p *process) awaitValue(key, value string) {
	p.t.Helper()
	eventually(p.t, func() string {
		a, err := p.do("GET", "/v1/kv/"+key+"?raw&stale", "")
		if err != nil || a.status != 200 || a.body != value {
			return fmt.Sprintf("%s on %s: %d %q %v", key, p.ip, a.status, a.body, err)
		}
		return ""
	})
}

// Two of three servers have an acknowledged write. One loses its log, and the
// other is down. The third server, which does not have the write, must not
// become leader. When the server with the write is back, the write is too.
func TestAcknowledgedWriteSurvivesDeletedLog(t *testing.T) {
	t.Parallel()
	expectElections(t, "kills every server")
	ps := startCluster(t, 3)
	first := awaitLeader(t, ps)
	second, third := except(ps, first)[0], except(ps, first)[1]
	third.kill()
	first.mustDo(200, "PUT", "/v1/kv/precious", "x")
	second.deleteLog()
	first.kill()
	second.run()
	third.run()
	second.awaitOutput("start the servers that still have theirs")
	if a, err := third.do("GET", "/v1/status/leader", ""); err != nil || len(a.body) > 3 {
		t.Errorf("there is a leader without the only server that has everything: %s %v", a.body, err)
	}
	first.run()
	for _, p := range ps {
		p.ready().awaitValue("precious", "x")
	}
}

// A server that has lost its log gets it again from the leader, and may vote
// then, so that the cluster survives the loss of another server.
func TestServerWithDeletedLogCatchesUp(t *testing.T) {
	t.Parallel()
	ps := startCluster(t, 3)
	leader := awaitLeader(t, ps)
	wiped, third := except(ps, leader)[0], except(ps, leader)[1]
	leader.mustDo(200, "PUT", "/v1/kv/precious", "x")
	third.awaitValue("precious", "x")
	wiped.deleteLog()
	wiped.run()
	leader.awaitOutput("it has lost entries that it had acknowledged")
	wiped.awaitOutput("and may vote")
	wiped.awaitValue("precious", "x")
	eventually(t, func() string {
		a, err := leader.do("GET", "/v1/operator/autopilot/health", "")
		if err != nil || a.status != 200 {
			return fmt.Sprintf("a server is not healthy: %d %s %v", a.status, a.body, err)
		}
		return ""
	})
	leader.kill()
	third.ready()
	eventually(t, func() string {
		a, err := third.do("PUT", "/v1/kv/after", "y")
		if err != nil || a.status != 200 {
			return fmt.Sprintf("no write is accepted: %d %s %v", a.status, a.body, err)
		}
		return ""
	})
}
