package agent

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/agent/config"
	"praetor/internal/datadir"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/network/memnet"
)

// multiDC runs servers in several datacenters. The servers keep their data across
// restarts.
type multiDC struct {
	*memCluster
	dirs       map[int]string
	args       map[int][]string
	startCount int
	logs       sync.Map // server number to *syncLog
}

type syncLog struct {
	mu sync.Mutex
	strings.Builder
}

func (l *syncLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.Builder.Write(b)
}

// runMultiDC runs f as a subtest with two datacenters: server 1 (node a) in dc1, and
// server 2 (node b) in dc2.
func runMultiDC(t *testing.T, name string, f func(m *multiDC), flags ...string) {
	testdepth.SkipIfShort(t, "runs several datacenters of whole agents")
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := &memCluster{t: t, net: memnet.New(1), hosts: map[int]*memnet.Host{}, agents: map[int]*Agent{}, flags: flags}
			c.userHost = c.net.Boot(memAddr(100))
			defer c.stop()
			m := &multiDC{memCluster: c, dirs: map[int]string{}, args: map[int][]string{}}
			m.startFresh(1, "a", "dc1", "-bootstrap")
			m.startFresh(2, "b", "dc2", "-bootstrap", joinDC1)
			m.retry(1, "PUT", "/v1/kv/a?dc=dc2", "real")
			m.retry(2, "PUT", "/v1/kv/a?dc=dc1", "real")
			time.Sleep(5 * time.Second)
			f(m)
		})
	})
}

const (
	joinDC1   = "-retry-join-wan=127.0.0.1"
	acceptDC2 = "/v1/operator/datacenter/accept/dc2"
)

// startFresh starts a server with an empty data directory.
func (m *multiDC) startFresh(n int, node, dc string, flags ...string) {
	m.dirs[n], m.args[n] = m.t.TempDir(), append(flags, "-node="+node, "-datacenter="+dc)
	m.boot(n)
}

// boot starts server n with its existing data directory and arguments.
func (m *multiDC) boot(n int) {
	ip := memAddr(n).String()
	args := append([]string{"-server", "-bind=" + ip, "-client=" + ip, "-data-dir=" + m.dirs[n]}, m.args[n]...)
	cfg, _, err := config.Load(append(args, m.flags...), config.OS())
	m.must(err)
	log := new(syncLog)
	m.logs.Store(n, log)
	m.startCount++
	m.hosts[n] = m.net.Boot(memAddr(n))
	m.agents[n], err = Start(Options{Config: cfg, Version: "test", Log: slog.New(slog.NewTextHandler(log, nil)), Network: m.hosts[n], Rand: entropy.Seeded(fmt.Sprint(m.startCount))})
	m.must(err)
}

func (m *multiDC) kill(n int) {
	m.hosts[n].Kill()
	m.agents[n].Abort()
	delete(m.agents, n)
}

// expectResponse sends a request to server n and checks that the response, formatted as
// "STATUS BODY", contains want.
func (m *multiDC) expectResponse(n int, method, target, want string) {
	m.t.Helper()
	req, _ := http.NewRequest(method, "http://"+memAddr(n).String()+":8500"+target, nil)
	resp, err := (&http.Transport{DialContext: m.userHost.DialContext, DisableKeepAlives: true}).RoundTrip(req)
	m.must(err)
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	if got := fmt.Sprint(resp.StatusCode, " ", string(body)); !strings.Contains(got, want) {
		m.t.Errorf("%s %s on server %d = %s, want %s", method, target, n, got, want)
	}
}

func (m *multiDC) expectLog(n int, want string) {
	m.t.Helper()
	v, _ := m.logs.Load(n)
	log := v.(*syncLog)
	log.mu.Lock()
	defer log.mu.Unlock()
	if !strings.Contains(log.String(), want) {
		m.t.Errorf("log of server %d does not contain %q:\n%s", n, want, log.String())
	}
}

func TestDuplicateClusterNeverReceivesRequests(t *testing.T) {
	outages := map[string]func(m *multiDC){
		"down":   func(m *multiDC) { m.kill(2) },
		"reaped": func(m *multiDC) { m.kill(2); time.Sleep(8 * time.Minute) },
		"left":   func(m *multiDC) { m.must(m.agents[2].server.federation.Pool.Leave(context.Background())); m.kill(2) },
	}
	duplicates := map[string]struct {
		n    int
		node string
	}{"other name": {3, "c"}, "same name": {3, "b"}, "same name and address": {2, "b"}}
	for outage, startOutage := range outages {
		for kind, dup := range duplicates {
			runMultiDC(t, outage+"/"+kind, func(m *multiDC) {
				dir, args := m.dirs[2], m.args[2]
				startOutage(m)
				m.startFresh(dup.n, dup.node, "dc2", "-bootstrap", joinDC1, "-retry-interval-wan=1s")
				time.Sleep(10 * time.Second)
				m.expectResponse(1, "PUT", "/v1/kv/a?dc=dc2", "500 ")
				m.kill(1)
				m.boot(1)
				// Server 4 is a new server in dc1, and server 5 starts a third
				// datacenter. Neither may send requests to the duplicate.
				m.startFresh(4, "d", "dc1", "-retry-join=127.0.0.1")
				m.startFresh(5, "e", "dc3", "-bootstrap", joinDC1)
				time.Sleep(20 * time.Second)
				for _, n := range []int{1, 4, 5} {
					m.expectResponse(n, "PUT", "/v1/kv/a?dc=dc2", "500 ")
				}
				m.expectResponse(dup.n, "PUT", "/v1/kv/a?dc=dc1", "500 ")
				if dup.n == 2 {
					m.kill(2)
				}
				m.dirs[2], m.args[2] = dir, args
				m.boot(2)
				for _, n := range []int{1, 4, 5} {
					m.retry(n, "GET", "/v1/kv/a?dc=dc2", "") // only the real cluster has the key
				}
			}, "-hcl", `reconnect_timeout_wan = "5m"`)
		}
	}
}

func TestBothSidesLogRejectedCluster(t *testing.T) {
	runMultiDC(t, "duplicate", func(m *multiDC) {
		m.startFresh(3, "c", "dc2", "-bootstrap", joinDC1)
		time.Sleep(5 * time.Second)
		m.expectLog(1, "rejected a cluster from the WAN pool")
		m.expectLog(3, "the other datacenters reject this cluster")
		m.expectResponse(3, "PUT", "/v1/agent/join/127.0.0.1?wan=1", "operator datacenter accept dc2")
		m.expectResponse(1, "PUT", acceptDC2, "still running: b.dc2")
		m.expectResponse(1, "GET", "/v1/operator/datacenters", `"Servers":["c.dc2"]}]`)
	})
}

func TestBindingToDuplicateClusterIsCorrected(t *testing.T) {
	runMultiDC(t, "duplicate", func(m *multiDC) {
		m.kill(2)
		time.Sleep(2 * time.Minute)
		m.startFresh(3, "c", "dc2", "-bootstrap")
		m.startFresh(5, "e", "dc3", "-bootstrap", "-retry-join-wan=127.0.0.3")
		m.retry(5, "PUT", "/v1/kv/b?dc=dc2", "")
		m.retry(5, "PUT", "/v1/agent/join/127.0.0.1?wan=1", "")
		time.Sleep(5 * time.Second)
		m.expectResponse(5, "PUT", "/v1/kv/b?dc=dc2", "500 ")
		m.boot(2)
		m.retry(5, "GET", "/v1/kv/a?dc=dc2", "")
		m.retry(1, "GET", "/v1/kv/a?dc=dc2", "")
	})
}

func TestRebuiltDatacenterWorksAfterAccept(t *testing.T) {
	// n is the number of the rebuilt server, which determines its address.
	for name, n := range map[string]int{"same address": 2, "new name": 3, "new address": 4} {
		runMultiDC(t, name, func(m *multiDC) {
			m.startFresh(5, "e", "dc3", "-bootstrap", joinDC1)
			m.startFresh(6, "f", "dc4", "-bootstrap", joinDC1)
			m.retry(6, "GET", "/v1/kv/a?dc=dc2", "")
			time.Sleep(5 * time.Second)
			oldDir, oldArgs := m.dirs[2], m.args[2]
			m.kill(2)
			m.kill(6)
			m.expectResponse(5, "PUT", acceptDC2, "No cluster is waiting")
			m.startFresh(n, map[int]string{2: "b", 3: "c", 4: "b"}[n], "dc2", "-bootstrap", joinDC1)
			time.Sleep(5 * time.Second)
			m.expectResponse(1, "PUT", "/v1/kv/new?dc=dc2", "praetor operator datacenter accept dc2")
			m.expectResponse(5, "PUT", acceptDC2, `"Unreached":["f.dc4"]`)
			m.expectResponse(1, "PUT", "/v1/kv/new?dc=dc2", "200 true")
			m.expectResponse(n, "PUT", "/v1/kv/new?dc=dc3", "200 true")
			m.expectResponse(1, "PUT", acceptDC2, "200 ")

			m.dirs[7], m.args[7] = oldDir, oldArgs // the old cluster returns
			m.boot(7)
			m.boot(6)
			time.Sleep(10 * time.Second)
			for _, caller := range []int{1, 5, 6} {
				m.expectResponse(caller, "GET", "/v1/kv/new?dc=dc2", "200 ")
			}
			m.expectResponse(7, "PUT", "/v1/kv/old?dc=dc1", "two clusters are called")
			m.kill(7)
			time.Sleep(3 * time.Minute) // until gossip frees the old server's name
			m.expectResponse(1, "GET", "/v1/agent/members?wan=1", fmt.Sprintf(`"id":%q`, m.agents[n].nodeID))
		}, "-encrypt=pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=")
	}
}

func TestAcceptRequiresChoiceAmongCandidates(t *testing.T) {
	runMultiDC(t, "two candidates", func(m *multiDC) {
		m.kill(2)
		m.startFresh(3, "c", "dc2", "-bootstrap", joinDC1)
		m.startFresh(4, "d", "dc2", "-bootstrap", joinDC1)
		time.Sleep(5 * time.Second)
		m.expectResponse(1, "PUT", acceptDC2, "Select one with -cluster")
		m.expectResponse(3, "PUT", acceptDC2, "cannot accept itself")
		m.expectResponse(1, "PUT", acceptDC2+"?cluster="+fmt.Sprintf("%x", uint64(m.agents[4].server.federation.Self().Cluster)), `200 `)
		m.expectResponse(1, "PUT", "/v1/kv/new?dc=dc2", "200 true")
		m.expectResponse(4, "GET", "/v1/kv/new", "200 ")
	})
}

func TestSecondaryAcceptsRebuiltPrimaryWithRecoveryToken(t *testing.T) {
	runMultiDC(t, "deny", func(m *multiDC) {
		m.kill(1)
		m.kill(2)
		m.flags = []string{"-hcl", `primary_datacenter = "dc1"
			acl { enabled = true, default_policy = "deny", down_policy = "deny", tokens { agent_recovery = "rescue" } }`}
		m.boot(2)
		m.startFresh(1, "a", "dc1", "-bootstrap")
		time.Sleep(5 * time.Second)
		m.expectResponse(2, "PUT", "/v1/operator/datacenter/accept/dc1", "403 ")
		m.expectResponse(2, "PUT", "/v1/operator/datacenter/accept/dc1?token=rescue", "200 ")
		m.expectResponse(2, "PUT", "/v1/operator/datacenter/accept/dc1", "lacks permission")
	})
}

func TestRestartedServerRemembersDatacenters(t *testing.T) {
	expectServfail := func(m *multiDC) {
		m.t.Helper()
		if err := m.do(1, "DNS", "consul.service.dc2.consul.", ""); err == nil || !strings.Contains(err.Error(), "SERVFAIL") {
			m.t.Errorf("DNS lookup error = %v, want SERVFAIL", err)
		}
	}
	runMultiDC(t, "with bindings file", func(m *multiDC) {
		m.kill(1)
		m.kill(2)
		m.boot(1)
		m.expectResponse(1, "GET", "/v1/catalog/datacenters", `["dc1","dc2"]`)
		expectServfail(m)
		m.expectResponse(1, "PUT", "/v1/agent/force-leave/b.dc2", "200 ")
		m.expectResponse(1, "GET", "/v1/catalog/datacenters", `["dc1"]`)
		m.kill(1)
		m.boot(1)
		m.expectResponse(1, "GET", "/v1/kv/a?dc=dc2", "No path to datacenter")
	})
	runMultiDC(t, "after an upgrade", func(m *multiDC) {
		m.must(m.do(1, "POST", "/v1/query", `{"Name": "q", "Service": {"Service": "db", "Failover": {"Datacenters": ["dc2"]}}}`))
		m.kill(1)
		m.kill(2)
		m.must(os.Remove(filepath.Join(m.dirs[1], datadir.Bindings.String())))
		m.boot(1)
		m.expectResponse(1, "GET", "/v1/catalog/datacenters", "500 ")
		expectServfail(m)
		if err := m.do(1, "DNS", "q.query.consul.", ""); err == nil || !strings.Contains(err.Error(), "SERVFAIL") {
			m.t.Errorf("failover query error = %v, want SERVFAIL", err)
		}
		m.boot(2)
		m.retry(1, "GET", "/v1/kv/a?dc=dc2", "")
	})
}

func TestRenamedDatacenterNeedsNoAccept(t *testing.T) {
	runMultiDC(t, "dc5", func(m *multiDC) {
		m.kill(2)
		m.args[2] = []string{"-bootstrap", joinDC1, "-node=b", "-datacenter=dc5"}
		m.boot(2)
		m.retry(1, "GET", "/v1/kv/a?dc=dc5", "")
		m.expectResponse(1, "PUT", "/v1/kv/a?dc=dc2", "500 ")
	})
}
