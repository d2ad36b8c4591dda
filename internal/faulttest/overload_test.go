package faulttest

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// reconfigure changes one key of a running agent's configuration.
func (in *incident) reconfigure(n *node, key string, value any) *response {
	n.config[key] = value
	n.saveConfig()
	return in.viaAgent(n).do("PUT", "agent/reload", nil)
}

// TestRateLimits checks that a server counts reads and writes separately, whichever agent they
// come through, and that a rejected write has no effect.
func TestRateLimits(t *testing.T) {
	runScript(t, plainLayout(1), func(in *incident) {
		in.operator.setUp()
		server := in.dc.servers[0]
		setMode := func(mode string) {
			in.reconfigure(server, "limits", object{"request_limits": object{"mode": mode, "read_rate": 2, "write_rate": 1}}).wantOK()
		}
		// expectAdmitted allows for a few requests that the agents send on their own.
		expectAdmitted := func(method string, most int) (count int) {
			for i := range 30 {
				if r := in.do(method, fmt.Sprint("kv/limited/", i), nil); r.status != 429 {
					count++
				} else {
					r.wantText(429, "rate limit exceeded")
				}
			}
			if count > most || count < most-2 {
				in.failf("%d of 30 %s requests were admitted, want %d", count, method, most)
			}
			return count
		}
		setMode("enforcing")
		written := expectAdmitted("PUT", 10) // a burst is ten seconds' worth
		expectAdmitted("GET", 20)
		in.expect(server, "GET", "agent/metrics", 200, "rate_limit.exceeded")
		in.sleep(5 * time.Second)
		in.get("kv/limited/?keys").wantField("#", written)
		expectAdmitted("GET", 9)
		expectAdmitted("DELETE", 5)
		in.sleep(time.Minute)
		expectAdmitted("PUT", 10)
		setMode("permissive")
		expectAdmitted("PUT", 30)
		in.expect(server, "GET", "agent/metrics", 200, `"permissive"`)
	})
}

// TestConnectionLimit checks that the limit applies to each address, and to open connections.
func TestConnectionLimit(t *testing.T) {
	runScript(t, plainLayout(1), func(in *incident) {
		n := in.dc.servers[0]
		n.config["limits"] = object{"http_max_conns_per_client": 3}
		in.startServers()
		connect := func(status int) net.Conn {
			conn := must(in.external.host.DialContext(in.ctx, "tcp", n.addr.String()+":8500"))
			io.WriteString(conn, "GET /v1/status/leader HTTP/1.1\r\nHost: agent\r\n\r\n")
			if resp, err := http.ReadResponse(bufio.NewReader(conn), nil); err != nil || resp.StatusCode != status {
				in.failf("a new connection got %v, %v; want status %d", resp, err, status)
			}
			return conn
		}
		first := connect(200)
		connect(200)
		connect(200)
		for range 2 {
			connect(429)
		}
		in.expect(n, "GET", "status/leader", 200) // from another address
		first.Close()
		in.sleep(time.Second)
		connect(200)
		connect(429)
		in.reconfigure(n, "limits", object{"http_max_conns_per_client": 4}).wantOK()
		connect(200)
		connect(429)
	})
}

// TestBlockingQueryLimit checks that each kind of blocking query counts toward the limit for as
// long as it waits.
func TestBlockingQueryLimit(t *testing.T) {
	runScript(t, plainLayout(1), func(in *incident) {
		n := in.dc.servers[0]
		n.config["limits"] = object{"http_max_blocking_queries": 2}
		in.startServers()
		u := in.viaAgent(n)
		for _, path := range []string{"kv/?keys", "catalog/services", "session/list", "event/list", "history/health"} {
			u.put("kv/a", "")
			blocking := withQuery(path, fmt.Sprint("wait=5s&index=", u.get(path).index()))
			u.concurrently(3, func(v *user, i int) {
				if i < 2 {
					v.get(blocking).wantOK()
					return
				}
				v.sleep(time.Second)
				v.get(blocking).wantStatus(429).wantWithin(time.Second)
				v.get(path).wantOK()
			})
		}
	})
}

// TestCacheBypass checks the requests that ?cached must not serve from memory.
func TestCacheBypass(t *testing.T) {
	runScript(t, plainLayout(1), func(in *incident) {
		caching, plain := in.dc.nodes[1], in.dc.nodes[2]
		plain.config["http_config"] = object{"use_cache": false}
		in.operator.setUp()
		for _, want := range []string{"MISS", "HIT"} {
			in.expect(caching, "GET", "catalog/services?cached", 200, "baseline").wantHeader("X-Cache", want)
			in.expect(plain, "GET", "catalog/services?cached", 200, "baseline").wantHeader("X-Cache", "")
			in.expect(caching, "GET", "kv/ready?cached", 200).wantHeader("X-Cache", "MISS")
			in.expect(caching, "GET", "catalog/services?cached&consistent", 400)
			in.expect(caching, "GET", "catalog/nodes?cached&filter=(", 400)
		}
		in.viaAgent(caching).withHeader("Cache-Control", "max-age=0").get("catalog/services?cached").wantHeader("X-Cache", "MISS")
	})
}
