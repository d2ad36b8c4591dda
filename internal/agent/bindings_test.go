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
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/network/memnet"
)

// multiDC runs servers in several datacenters. The servers keep their data across
// restarts.
type multiDC struct {
	*memCluster
	dirs   map[int]string
	args   map[int][]string
	starts int
	logs   sync.Map // server number to *syncLog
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
func runMultiDC(t *testing.T, name string, f func(s *multiDC), flags ...string) {
	testdepth.SkipIfShort(t, "runs several datacenters of whole agents")
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := &memCluster{t: t, net: memnet.New(1), hosts: map[int]*memnet.Host{}, agents: map[int]*Agent{}, flags: flags}
			c.user = c.net.Boot(memAddr(100))
			defer c.stop()
			s := &multiDC{memCluster: c, dirs: map[int]string{}, args: map[int][]string{}}
			s.startFresh(1, "a", "dc1", "-bootstrap")
			s.startFresh(2, "b", "dc2", "-bootstrap", joinDC1)
			s.retry(1, "PUT", "/v1/kv/a?dc=dc2", "real")
			s.retry(2, "PUT", "/v1/kv/a?dc=dc1", "real")
			time.Sleep(5 * time.Second)
			f(s)
		})
	})
}

const (
	joinDC1   = "-retry-join-wan=127.0.0.1"
	acceptDC2 = "/v1/operator/datacenter/accept/dc2"
)

// startFresh starts a server with an empty data directory.
func (s *multiDC) startFresh(n int, node, dc string, flags ...string) {
	s.dirs[n], s.args[n] = s.t.TempDir(), append(flags, "-node="+node, "-datacenter="+dc)
	s.boot(n)
}

func (s *multiDC) boot(n int) {
	ip := memAddr(n).String()
	args := append([]string{"-server", "-bind=" + ip, "-client=" + ip, "-data-dir=" + s.dirs[n]}, s.args[n]...)
	cfg, _, err := config.Load(append(args, s.flags...), config.OS())
	s.must(err)
	log := new(syncLog)
	s.logs.Store(n, log)
	s.starts++
	s.hosts[n] = s.net.Boot(memAddr(n))
	s.agents[n], err = Start(Options{Config: cfg, Version: "test", Log: slog.New(slog.NewTextHandler(log, nil)), Network: s.hosts[n], Rand: entropy.Seeded(fmt.Sprint(s.starts))})
	s.must(err)
}

func (s *multiDC) kill(n int) {
	s.hosts[n].Kill()
	s.agents[n].Abort()
	delete(s.agents, n)
}

// expectResponse sends a request to server n and checks that the response, formatted as
// "STATUS BODY", contains want.
func (s *multiDC) expectResponse(n int, method, target, want string) {
	s.t.Helper()
	req, _ := http.NewRequest(method, "http://"+memAddr(n).String()+":8500"+target, nil)
	resp, err := (&http.Transport{DialContext: s.user.DialContext, DisableKeepAlives: true}).RoundTrip(req)
	s.must(err)
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	if got := fmt.Sprint(resp.StatusCode, " ", string(body)); !strings.Contains(got, want) {
		s.t.Errorf("%s %s on server %d = %s, want %s", method, target, n, got, want)
	}
}

func (s *multiDC) expectLog(n int, want string) {
	s.t.Helper()
	v, _ := s.logs.Load(n)
	log := v.(*syncLog)
	log.mu.Lock()
	defer log.mu.Unlock()
	if !strings.Contains(log.String(), want) {
		s.t.Errorf("log of server %d does not contain %q:\n%s", n, want, log.String())
	}
}

func TestDuplicateClusterNeverReceivesRequests(t *testing.T) {
	outages := map[string]func(s *multiDC){
		"down":   func(s *multiDC) { s.kill(2) },
		"reaped": func(s *multiDC) { s.kill(2); time.Sleep(8 * time.Minute) },
		"left":   func(s *multiDC) { s.must(s.agents[2].server.wan.Leave(context.Background())); s.kill(2) },
	}
	duplicates := map[string]struct {
		n    int
		node string
	}{"other name": {3, "c"}, "same name": {3, "b"}, "same name and address": {2, "b"}}
	for outage, startOutage := range outages {
		for kind, dup := range duplicates {
			runMultiDC(t, outage+"/"+kind, func(s *multiDC) {
				dir, args := s.dirs[2], s.args[2]
				startOutage(s)
				s.startFresh(dup.n, dup.node, "dc2", "-bootstrap", joinDC1, "-retry-interval-wan=1s")
				time.Sleep(10 * time.Second)
				s.expectResponse(1, "PUT", "/v1/kv/a?dc=dc2", "500 ")
				s.kill(1)
				s.boot(1)
				s.startFresh(4, "d", "dc1", "-retry-join=127.0.0.1")
				s.startFresh(5, "e", "dc3", "-bootstrap", joinDC1)
				time.Sleep(20 * time.Second)
				for _, n := range []int{1, 4, 5} {
					s.expectResponse(n, "PUT", "/v1/kv/a?dc=dc2", "500 ")
				}
				s.expectResponse(dup.n, "PUT", "/v1/kv/a?dc=dc1", "500 ")
				if dup.n == 2 {
					s.kill(2)
				}
				s.dirs[2], s.args[2] = dir, args
				s.boot(2)
				for _, n := range []int{1, 4, 5} {
					s.retry(n, "GET", "/v1/kv/a?dc=dc2", "") // only the real cluster has the key
				}
			}, "-hcl", `reconnect_timeout_wan = "5m"`)
		}
	}
}

func TestBothSidesLogRejectedCluster(t *testing.T) {
	runMultiDC(t, "duplicate", func(s *multiDC) {
		s.startFresh(3, "c", "dc2", "-bootstrap", joinDC1)
		time.Sleep(5 * time.Second)
		s.expectLog(1, "rejected a cluster from the WAN pool")
		s.expectLog(3, "the other datacenters reject this cluster")
		s.expectResponse(3, "PUT", "/v1/agent/join/127.0.0.1?wan=1", "operator datacenter accept dc2")
		s.expectResponse(1, "PUT", acceptDC2, "still running: b.dc2")
		s.expectResponse(1, "GET", "/v1/operator/datacenters", `"Servers":["c.dc2"]}]`)
	})
}

func TestBindingToDuplicateClusterIsCorrected(t *testing.T) {
	runMultiDC(t, "duplicate", func(s *multiDC) {
		s.kill(2)
		time.Sleep(2 * time.Minute)
		s.startFresh(3, "c", "dc2", "-bootstrap")
		s.startFresh(5, "e", "dc3", "-bootstrap", "-retry-join-wan=127.0.0.3")
		s.retry(5, "PUT", "/v1/kv/b?dc=dc2", "")
		s.retry(5, "PUT", "/v1/agent/join/127.0.0.1?wan=1", "")
		time.Sleep(5 * time.Second)
		s.expectResponse(5, "PUT", "/v1/kv/b?dc=dc2", "500 ")
		s.boot(2)
		s.retry(5, "GET", "/v1/kv/a?dc=dc2", "")
		s.retry(1, "GET", "/v1/kv/a?dc=dc2", "")
	})
}

func TestRebuiltDatacenterWorksAfterAccept(t *testing.T) {
	for name, n := range map[string]int{"same address": 2, "new name": 3, "new address": 4} {
		runMultiDC(t, name, func(s *multiDC) {
			s.startFresh(5, "e", "dc3", "-bootstrap", joinDC1)
			s.startFresh(6, "f", "dc4", "-bootstrap", joinDC1)
			s.retry(6, "GET", "/v1/kv/a?dc=dc2", "")
			time.Sleep(5 * time.Second)
			oldDir, oldArgs := s.dirs[2], s.args[2]
			s.kill(2)
			s.kill(6)
			s.expectResponse(5, "PUT", acceptDC2, "No cluster is waiting")
			s.startFresh(n, map[int]string{2: "b", 3: "c", 4: "b"}[n], "dc2", "-bootstrap", joinDC1)
			time.Sleep(5 * time.Second)
			s.expectResponse(1, "PUT", "/v1/kv/new?dc=dc2", "praetor operator datacenter accept dc2")
			s.expectResponse(5, "PUT", acceptDC2, `"Unreached":["f.dc4"]`)
			s.expectResponse(1, "PUT", "/v1/kv/new?dc=dc2", "200 true")
			s.expectResponse(n, "PUT", "/v1/kv/new?dc=dc3", "200 true")
			s.expectResponse(1, "PUT", acceptDC2, "200 ")

			s.dirs[7], s.args[7] = oldDir, oldArgs // the old cluster returns
			s.boot(7)
			s.boot(6)
			time.Sleep(10 * time.Second)
			for _, caller := range []int{1, 5, 6} {
				s.expectResponse(caller, "GET", "/v1/kv/new?dc=dc2", "200 ")
			}
			s.expectResponse(7, "PUT", "/v1/kv/old?dc=dc1", "two clusters are called")
			s.kill(7)
			time.Sleep(3 * time.Minute) // until gossip frees the old server's name
			s.expectResponse(1, "GET", "/v1/agent/members?wan=1", fmt.Sprintf(`"id":%q`, s.agents[n].id))
		}, "-encrypt=pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=")
	}
}

func TestAcceptRequiresChoiceAmongCandidates(t *testing.T) {
	runMultiDC(t, "two candidates", func(s *multiDC) {
		s.kill(2)
		s.startFresh(3, "c", "dc2", "-bootstrap", joinDC1)
		s.startFresh(4, "d", "dc2", "-bootstrap", joinDC1)
		time.Sleep(5 * time.Second)
		s.expectResponse(1, "PUT", acceptDC2, "Select one with -cluster")
		s.expectResponse(3, "PUT", acceptDC2, "cannot accept itself")
		s.expectResponse(1, "PUT", acceptDC2+"?cluster="+formatClusterID(s.agents[4].server.datacenters.Self().Cluster), `200 `)
		s.expectResponse(1, "PUT", "/v1/kv/new?dc=dc2", "200 true")
		s.expectResponse(4, "GET", "/v1/kv/new", "200 ")
	})
}

func TestSecondaryAcceptsRebuiltPrimaryWithRecoveryToken(t *testing.T) {
	runMultiDC(t, "deny", func(s *multiDC) {
		s.kill(1)
		s.kill(2)
		s.flags = []string{"-hcl", `primary_datacenter = "dc1"
			acl { enabled = true, default_policy = "deny", down_policy = "deny", tokens { agent_recovery = "rescue" } }`}
		s.boot(2)
		s.startFresh(1, "a", "dc1", "-bootstrap")
		time.Sleep(5 * time.Second)
		s.expectResponse(2, "PUT", "/v1/operator/datacenter/accept/dc1", "403 ")
		s.expectResponse(2, "PUT", "/v1/operator/datacenter/accept/dc1?token=rescue", "200 ")
		s.expectResponse(2, "PUT", "/v1/operator/datacenter/accept/dc1", "lacks permission")
	})
}

func TestRestartedServerRemembersDatacenters(t *testing.T) {
	expectServfail := func(s *multiDC) {
		s.t.Helper()
		if err := s.do(1, "DNS", "consul.service.dc2.consul.", ""); err == nil || !strings.Contains(err.Error(), "SERVFAIL") {
			s.t.Errorf("DNS lookup error = %v, want SERVFAIL", err)
		}
	}
	runMultiDC(t, "with bindings file", func(s *multiDC) {
		s.kill(1)
		s.kill(2)
		s.boot(1)
		s.expectResponse(1, "GET", "/v1/catalog/datacenters", `["dc1","dc2"]`)
		expectServfail(s)
		s.expectResponse(1, "PUT", "/v1/agent/force-leave/b.dc2", "200 ")
		s.expectResponse(1, "GET", "/v1/catalog/datacenters", `["dc1"]`)
		s.kill(1)
		s.boot(1)
		s.expectResponse(1, "GET", "/v1/kv/a?dc=dc2", "No path to datacenter")
	})
	runMultiDC(t, "after an upgrade", func(s *multiDC) {
		s.must(s.do(1, "POST", "/v1/query", `{"Name": "q", "Service": {"Service": "db", "Failover": {"Datacenters": ["dc2"]}}}`))
		s.kill(1)
		s.kill(2)
		s.must(os.Remove(filepath.Join(s.dirs[1], fileBindings)))
		s.boot(1)
		s.expectResponse(1, "GET", "/v1/catalog/datacenters", "500 ")
		expectServfail(s)
		if err := s.do(1, "DNS", "q.query.consul.", ""); err == nil || !strings.Contains(err.Error(), "SERVFAIL") {
			s.t.Errorf("failover query error = %v, want SERVFAIL", err)
		}
		s.boot(2)
		s.retry(1, "GET", "/v1/kv/a?dc=dc2", "")
	})
}

func TestRenamedDatacenterNeedsNoAccept(t *testing.T) {
	runMultiDC(t, "dc5", func(s *multiDC) {
		s.kill(2)
		s.args[2] = []string{"-bootstrap", joinDC1, "-node=b", "-datacenter=dc5"}
		s.boot(2)
		s.retry(1, "GET", "/v1/kv/a?dc=dc5", "")
		s.expectResponse(1, "PUT", "/v1/kv/a?dc=dc2", "500 ")
	})
}
