package faulttest

import (
	"bufio"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"
)

// followLines opens a stream. The channel has its lines, and is closed when the stream ends.
func (u *user) followLines(path string) <-chan string {
	ctx, cancel := context.WithCancel(u.ctx)
	resp, err := u.via.process.Load().http.RoundTrip(u.newRequest(u.via, "GET", "/v1/"+path, nil).WithContext(ctx))
	if err != nil || resp.StatusCode != 200 {
		cancel()
		u.failf("GET %s: %v, %v", path, resp, err)
	}
	lines := make(chan string, 10_000)
	go func() {
		defer cancel()
		defer close(lines)
		defer resp.Body.Close()
		for r := bufio.NewReader(resp.Body); ; {
			line, err := r.ReadString('\n')
			if err != nil {
				return
			}
			lines <- line
		}
	}()
	return lines
}

// drain returns the lines that have arrived, and whether the stream has ended.
func drain(lines <-chan string) (text string, ended bool) {
	for {
		select {
		case line, ok := <-lines:
			if !ok {
				return text, true
			}
			text += line
		default:
			return text, false
		}
	}
}

// TestStreamsEndWithTheirToken follows the log and the metrics of a server and of a client agent.
func TestStreamsEndWithTheirToken(t *testing.T) {
	runScript(t, layout{Servers: []int{1}, Encryption: "key", DownPolicy: "extend-cache"}, func(in *incident) {
		in.recordLogs() // ?recent has only the lines at the agent's own level
		in.operator.setUp()
		for _, n := range in.dc.nodes[:2] {
			secret := in.createToken(aclRule("agent:" + n.name + ":read"))
			root, u := in.viaAgent(n), in.viaAgent(n).withToken(secret).asserting(revoked)
			root.put("agent/reload", nil)
			streams := map[string]<-chan string{}
			cases := []struct{ path, want, unwanted string }{
				{"agent/monitor", "check noisy is now passing", "configuration reloaded"},
				{"agent/monitor?recent", "configuration reloaded", secret},
				{"agent/monitor?loglevel=debug&logjson", `"@message":"event: received"`, secret},
				{"agent/monitor?loglevel=error", "", "noisy"},
				{"agent/metrics/stream", "consul.http.blocking_queries", secret},
			}
			for _, c := range cases {
				streams[c.path] = u.followLines(c.path)
			}
			root.put("agent/check/register", object{"Name": "noisy", "TTL": "1h"})
			root.put("agent/check/pass/noisy", nil)
			root.put("event/fire/noisy", nil)
			in.sleep(11 * time.Second)
			for _, c := range cases {
				if text, ended := drain(streams[c.path]); ended || !strings.Contains(text, c.want) || strings.Contains(text, c.unwanted) {
					in.failf("%s at %s (ended: %v) sent %.2000q; want %q and not %q", c.path, n, ended, text, c.want, c.unwanted)
				}
			}
			root.delete("acl/token/" + accessorOf(secret))
			in.sleep(tokenTTL)
			// A stream checks its token before it sends a line, so even the quietest needs one.
			n.writeFile([]byte("{"), "agent.json")
			in.expect(n, "PUT", "agent/reload", 500)
			in.sleep(11 * time.Second)
			for path, lines := range streams {
				if _, ended := drain(lines); !ended {
					u.failf("%s at %s outlives its token", path, n)
				}
			}
		}
	})
}

// TestOperatorSeesAFailure checks what the metrics, the status and the Raft configuration say
// before and after a server fails, and removes the server.
func TestOperatorSeesAFailure(t *testing.T) {
	runScript(t, plainLayout(3), func(in *incident) {
		for _, n := range in.nodes {
			n.config["telemetry"] = object{"enable_host_metrics": true, "prefix_filter": []string{"-consul.runtime"}}
		}
		in.operator.setUp()
		leader, client := in.findLeader(), in.dc.nodes[3]
		victim, metrics := without(in.dc.servers, leader)[0], "agent/metrics?format=prometheus"
		in.put("operator/autopilot/configuration", object{"CleanupDeadServers": false})
		in.await(leader, "GET", metrics, 200, "consul_autopilot_healthy 1", "consul_autopilot_failure_tolerance 1")
		if r := in.expect(client, "GET", metrics, 200); strings.Contains(r.body, "consul_runtime") {
			in.failf("%v; prefix_filter blocks consul.runtime", r)
		}
		in.expect(client, "GET", "agent/status", 200).wantField("Quorum.OK", true)
		in.expect(client, "DELETE", "operator/raft/peer?id=nobody", 400, "nobody")

		in.operator.markUnstable()
		victim.kill()
		in.await(leader, "GET", metrics, 200, "consul_autopilot_healthy 0", "consul_autopilot_failure_tolerance 0")
		in.await(client, "GET", "operator/autopilot/health", 429)
		in.await(client, "GET", "health/state/critical", 200, victim.name)
		in.expect(client, "GET", "agent/status", 200, victim.name).wantField("Quorum.OK", true)
		in.expect(client, "DELETE", "operator/raft/peer?address="+victim.addr.String()+":8300", 200)
		in.expect(client, "GET", "operator/raft/configuration", 200).wantField("Servers.#", 2)

		leader.kill()
		for _, n := range running(in.nodes) {
			in.within(time.Minute, func() {
				in.expect(n, "GET", "agent/status", 200).wantWithin(4*time.Second).wantField("Quorum.OK", false)
			})
		}
	})
}

// TestCompressedResponses checks that a large response is the same with and without gzip.
func TestCompressedResponses(t *testing.T) {
	runScript(t, plainLayout(1), func(in *incident) {
		in.operator.setUp()
		for i := range 40 {
			in.put(fmt.Sprint("kv/large/", i), strings.Repeat("x", 2000))
		}
		for _, n := range in.dc.nodes[:2] {
			for _, path := range []string{"kv/large/?recurse", "kv/large/1?recurse"} {
				u := in.viaAgent(n)
				r := u.withHeader("Accept-Encoding", "gzip").get(path).wantHeader("Content-Encoding", "gzip")
				if plain := must(io.ReadAll(must(gzip.NewReader(strings.NewReader(r.body))))); string(plain) != u.get(path).body {
					in.failf("%v; it expands to %.200s", r, plain)
				}
			}
		}
	})
}
