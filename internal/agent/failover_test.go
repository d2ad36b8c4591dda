package agent

import (
	"context"
	"crypto/tls"
	"fmt"
	"hash/crc32"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	miekg "github.com/miekg/dns"

	"praetor/internal/agent/config"
	"praetor/internal/agent/pki"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/network/memnet"
)

// failoverLimit is the maximum time from a fault to the first successful request.
const failoverLimit = 2 * time.Second

// memCluster runs complete agents on an in-memory network, in virtual time. Agent n has
// the address 127.0.0.n. Agents 1 to 3 are the servers of dc1.
type memCluster struct {
	t        *testing.T
	seed     int
	net      *memnet.Net
	userHost *memnet.Host
	flags    []string
	hosts    map[int]*memnet.Host
	agents   map[int]*Agent
}

const (
	clientAgentNum  = 4 // a client agent of dc1
	remoteServerNum = 5 // the only server of dc2
)

func memAddr(n int) netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, byte(n)}) }

// runMemCluster runs f as a subtest once for each of a few seeds. Even seeds use TLS.
func runMemCluster(t *testing.T, name string, f func(c *memCluster)) {
	testdepth.SkipIfShort(t, "runs a cluster of whole agents")
	for seed := 1; seed <= 2; seed++ {
		// Unless this is a full test run, each case uses only one seed, chosen by its
		// name.
		if !testdepth.Full() && int(crc32.ChecksumIEEE([]byte(t.Name()+name))%2) != seed%2 {
			continue
		}
		t.Run(fmt.Sprintf("%s/seed %d", name, seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := &memCluster{t: t, seed: seed, net: memnet.New(uint64(seed)), hosts: map[int]*memnet.Host{}, agents: map[int]*Agent{}}
				c.userHost = c.net.Boot(memAddr(100))
				defer c.stop()
				if seed%2 == 0 {
					c.useTLS()
				}
				for n := 1; n <= 3; n++ {
					c.start(n, "-server", "-bootstrap-expect=3", "-retry-join=127.0.0.1")
				}
				c.retry(1, "PUT", "/v1/kv/a", "0")
				time.Sleep(20 * time.Second) // let the cluster settle after the first election
				f(c)
			})
		})
	}
}

func (c *memCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *memCluster) useTLS() {
	ca, err := pki.NewCA(pki.Request{Name: "ca", Lifetime: time.Hour})
	c.must(err)
	leaf, err := pki.Issue(ca, pki.Request{Name: "server.dc1.consul", DNS: []string{"server.dc2.consul"}, Lifetime: time.Hour})
	c.must(err)
	dir := c.t.TempDir()
	for name, pair := range map[string]*tls.Certificate{"ca": ca, "own": leaf} {
		cert, key, err := pki.Encode(pair)
		c.must(err)
		c.must(os.WriteFile(filepath.Join(dir, name+".pem"), cert, 0o600))
		c.must(os.WriteFile(filepath.Join(dir, name+".key"), key, 0o600))
	}
	c.flags = []string{"-hcl", fmt.Sprintf("tls { internal_rpc { ca_file = %q, cert_file = %q, key_file = %q, verify_incoming = true, verify_outgoing = true } }",
		filepath.Join(dir, "ca.pem"), filepath.Join(dir, "own.pem"), filepath.Join(dir, "own.key"))}
}

func (c *memCluster) start(n int, flags ...string) {
	ip := memAddr(n).String()
	flags = append(flags, fmt.Sprint("-node=n", n), "-bind="+ip, "-client="+ip, "-retry-interval=1s", "-data-dir="+c.t.TempDir())
	cfg, _, err := config.Load(append(flags, c.flags...), config.OS())
	c.must(err)
	cfg.Storage.InMemory = true
	c.hosts[n] = c.net.Boot(memAddr(n))
	a, err := Start(Options{Config: cfg, Version: "test", Log: slog.New(slog.DiscardHandler), Network: c.hosts[n], Rand: entropy.Seeded(fmt.Sprint(c.seed, ip))})
	c.must(err)
	c.agents[n] = a
	time.Sleep(13 * time.Millisecond)
}

func (c *memCluster) stop() {
	for n, a := range c.agents {
		c.hosts[n].Kill()
		a.Abort()
	}
	c.userHost.Kill()
	time.Sleep(time.Minute) // lets dials and retransmissions time out
}

// startForwarder starts agent n, which is either the client agent or the dc2 server. It
// temporarily blocks the other two dc1 servers, so that the agent forwards its requests
// to the given server.
func (c *memCluster) startForwarder(n, server int) {
	for other := 1; other <= 3; other++ {
		if other != server {
			// AddRule takes effect now. The deferred call removes the rule.
			defer c.net.AddRule(memnet.Rule{From: memAddr(n), To: memAddr(other), Port: 8300, Loss: 1})()
		}
	}
	if n == clientAgentNum {
		c.start(n, "-retry-join=127.0.0.1")
	} else {
		c.start(n, "-server", "-bootstrap", "-datacenter=dc2", "-retry-join-wan=127.0.0.1")
	}
	time.Sleep(10 * time.Second)
	c.retry(n, "PUT", "/v1/kv/a?dc=dc1", "0")
	c.retry(n, "PUT", "/v1/txn?dc=dc1", sampleTxn)
	time.Sleep(3 * time.Second)
}

const sampleTxn = `[{"KV":{"Verb":"set","Key":"a","Value":"MQ=="}}]`

// leaderAndFollower returns the numbers of the leader and of one follower.
func (c *memCluster) leaderAndFollower() (leader, follower int) {
	for n := 1; n <= 3; n++ {
		if c.agents[n].server.driver.core.Status().Leading {
			return n, n%3 + 1
		}
	}
	c.t.Fatal("no leader")
	return 0, 0
}

// drop drops all packets that agent from sends to the given agents.
func (c *memCluster) drop(from int, to ...int) {
	for _, n := range to {
		c.net.AddRule(memnet.Rule{From: memAddr(from), To: memAddr(n), Loss: 1})
	}
}

// partition drops all packets between agent n and the given agents, in both directions.
func (c *memCluster) partition(n int, others ...int) {
	for _, other := range others {
		c.drop(n, other)
		c.drop(other, n)
	}
}

// do sends one request to agent n. The pseudo-method "DNS" looks up target as a name.
func (c *memCluster) do(n int, method, target, body string) error {
	if method == "DNS" {
		conn, err := c.userHost.DialContext(context.Background(), "tcp", memAddr(n).String()+":8600")
		if err != nil {
			return err
		}
		defer conn.Close()
		m, _, err := (&miekg.Client{Timeout: 5 * time.Second}).ExchangeWithConn(new(miekg.Msg).SetQuestion(target, miekg.TypeA), &miekg.Conn{Conn: conn})
		if err == nil && len(m.Answer) == 0 {
			err = fmt.Errorf("no records: %s", miekg.RcodeToString[m.Rcode])
		}
		return err
	}
	req, _ := http.NewRequest(method, "http://"+memAddr(n).String()+":8500"+target, strings.NewReader(body))
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: c.userHost.DialContext, DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", resp.Status, text)
	}
	return err
}

// retry repeats a request until it succeeds. It returns the elapsed time and the errors
// of the failed attempts.
func (c *memCluster) retry(n int, method, target, body string) (elapsed time.Duration, errs []error) {
	for start := time.Now(); time.Since(start) < time.Minute; time.Sleep(10 * time.Millisecond) {
		err := c.do(n, method, target, body)
		if err == nil {
			return time.Since(start), errs
		}
		errs = append(errs, err)
	}
	c.t.Fatalf("%s %s still fails after a minute: %v", method, target, errs[len(errs)-1])
	return 0, nil
}

// expectSuccessWithin checks that a request succeeds within limit, after at most
// maxErrors failed attempts.
func (c *memCluster) expectSuccessWithin(limit time.Duration, maxErrors, n int, method, target, body string) {
	c.t.Helper()
	elapsed, errs := c.retry(n, method, target, body)
	c.t.Logf("took %v", elapsed.Round(time.Millisecond))
	if elapsed >= limit || len(errs) > maxErrors {
		c.t.Errorf("%s %s succeeded after %v, want less than %v; errors: %v", method, target, elapsed, limit, errs)
	}
}

var leaderFaults = map[string]func(c *memCluster, leader int){
	"isolated":                 func(c *memCluster, l int) { c.partition(l, 1, 2, 3, clientAgentNum, remoteServerNum) },
	"partitioned from servers": func(c *memCluster, l int) { c.partition(l, 1, 2, 3) },
	"cannot send":              func(c *memCluster, l int) { c.drop(l, 1, 2, 3, clientAgentNum, remoteServerNum) },
	"cannot receive": func(c *memCluster, l int) {
		for n := 1; n <= remoteServerNum; n++ {
			c.drop(n, l)
		}
	},
	"power failure": func(c *memCluster, l int) { c.hosts[l].PowerOff() },
}

func TestFailoverAfterLeaderFault(t *testing.T) {
	requests := []struct {
		name, method, target, body string
		maxErrors                  int
	}{
		{"write", "PUT", "/v1/kv/a?dc=dc1", "1", 2},
		{"txn", "PUT", "/v1/txn?dc=dc1", sampleTxn, 2},
		{"read", "GET", "/v1/kv/a?consistent&dc=dc1", "", 0},
		{"dns", "DNS", "n1.node.dc1.consul.", "", 0},
	}
	for i, name := range slices.Sorted(maps.Keys(leaderFaults)) {
		fault := leaderFaults[name]
		for j, path := range []string{"client-leader", "client-follower", "follower", "dc2-leader"} {
			for k, r := range requests {
				// Unless this is a full test run, cover every pairwise combination of
				// fault, path and request instead of all combinations.
				if !testdepth.Full() && (i+j)%len(requests) != k {
					continue
				}
				runMemCluster(t, name+"/"+path+"/"+r.name, func(c *memCluster) {
					leader, via := c.leaderAndFollower()
					switch follower := via; path {
					case "client-leader":
						via = clientAgentNum
						c.startForwarder(via, leader)
					case "client-follower":
						via = clientAgentNum
						c.startForwarder(via, follower)
					case "dc2-leader":
						via = remoteServerNum
						c.startForwarder(via, leader)
					}
					fault(c, leader)
					c.expectSuccessWithin(failoverLimit, r.maxErrors, via, r.method, r.target, r.body)
				})
			}
		}
	}
}

func TestFailoverMovesBlockingQuery(t *testing.T) {
	for name, fault := range leaderFaults {
		runMemCluster(t, name, func(c *memCluster) {
			leader, follower := c.leaderAndFollower()
			c.startForwarder(clientAgentNum, leader)
			index := c.agents[leader].server.driver.View().Index
			time.AfterFunc(5*time.Second, func() {
				fault(c, leader)
				time.Sleep(time.Second)
				_ = c.do(follower, "PUT", "/v1/kv/a", "changed") // if this fails, the query times out
			})
			// The fault occurs after 5s, and the query has another 4s to return.
			c.expectSuccessWithin((5+4)*time.Second, 0, clientAgentNum, "GET", fmt.Sprintf("/v1/kv/a?index=%d&wait=30s", index), "")
		})
	}
}

// A server that has lost its leader rejects a write without applying it, so the write
// is retried on another server.
func TestFailoverSkipsServerWithoutLeader(t *testing.T) {
	for name, via := range map[string]int{"client": clientAgentNum, "dc2": remoteServerNum} {
		for target, body := range map[string]string{"kv/a": "1", "txn": sampleTxn} {
			runMemCluster(t, name+"/"+target, func(c *memCluster) {
				_, follower := c.leaderAndFollower()
				c.startForwarder(via, follower)
				c.partition(follower, 1, 2, 3)
				time.Sleep(time.Second)
				c.expectSuccessWithin(time.Second, 0, via, "PUT", "/v1/"+target+"?dc=dc1", body)
			})
		}
	}
}

// A prepared query's time limit for another datacenter is shorter than the dial
// timeout, so failover must not wait for the dial.
func TestFailoverQuerySkipsFirewalledServer(t *testing.T) {
	runMemCluster(t, "dc2", func(c *memCluster) {
		_, follower := c.leaderAndFollower()
		c.startForwarder(remoteServerNum, follower)
		c.retry(1, "PUT", "/v1/catalog/register", `{"Node":"db1","Address":"10.2.0.5","Service":{"Service":"db"}}`)
		c.retry(remoteServerNum, "POST", "/v1/query", `{"Name":"db","Service":{"Service":"db","Failover":{"Datacenters":["dc1"]}}}`)
		c.net.AddRule(memnet.Rule{From: memAddr(remoteServerNum), To: memAddr(follower), Port: 8300, Loss: 1})
		time.Sleep(15 * time.Second)
		c.expectSuccessWithin(failoverLimit, 0, remoteServerNum, "DNS", "db.query.consul.", "")
	})
}

func TestFailoverToleratesSlowServer(t *testing.T) {
	for name, slow := range map[string]func(c *memCluster, server int){
		"slow links": func(c *memCluster, _ int) {
			c.net.AddRule(memnet.Rule{From: memAddr(clientAgentNum), Delay: 300 * time.Millisecond, Jitter: 300 * time.Millisecond})
		},
		"one slow link": func(c *memCluster, n int) {
			c.net.AddRule(memnet.Rule{From: memAddr(n), To: memAddr(clientAgentNum), Delay: 2 * time.Second})
		},
		"pause": func(c *memCluster, n int) {
			// AddRule takes effect now, and the timer removes the rule.
			time.AfterFunc(3*time.Second, c.net.AddRule(memnet.Rule{From: memAddr(n), Delay: 3 * time.Second}))
		},
	} {
		runMemCluster(t, name, func(c *memCluster) {
			_, follower := c.leaderAndFollower()
			c.startForwarder(clientAgentNum, follower)
			slow(c, follower)
			for range 5 {
				c.must(c.do(clientAgentNum, "PUT", "/v1/kv/a", "1"))
				c.must(c.do(clientAgentNum, "PUT", "/v1/kv/a", strings.Repeat("x", 400<<10)))
				c.must(c.do(clientAgentNum, "GET", "/v1/kv/a", ""))
			}
		})
	}
}

// An unresponsive follower may only be paused, so a write waits longer before it fails
// over.
func TestFailoverAfterFollowerFault(t *testing.T) {
	runMemCluster(t, "power failure", func(c *memCluster) {
		_, follower := c.leaderAndFollower()
		c.startForwarder(clientAgentNum, follower)
		c.hosts[follower].PowerOff()
		c.expectSuccessWithin(5*time.Second, 1, clientAgentNum, "PUT", "/v1/kv/a", "1")
	})
}

func TestFailoverHoldsRequestsWithoutLeader(t *testing.T) {
	runMemCluster(t, "client", func(c *memCluster) {
		leader, follower := c.leaderAndFollower()
		c.startForwarder(clientAgentNum, follower)
		c.partition(leader, 1, 2, 3)
		c.partition(follower, 1, 2, 3)
		time.Sleep(time.Second)
		for _, method := range []string{"PUT", "GET"} {
			start := time.Now()
			err := c.do(clientAgentNum, method, "/v1/kv/a", "")
			if took := time.Since(start); err == nil || !strings.Contains(err.Error(), ": No cluster leader") || took.Round(time.Second) != 7*time.Second {
				c.t.Errorf("%s returned after %v with error %v, want No cluster leader after 7s", method, took, err)
			}
		}
		c.expectSuccessWithin(100*time.Millisecond, 0, clientAgentNum, "GET", "/v1/kv/a?stale", "")
	})
}

// Gossip is slow to notice that a partition has healed. Requests must not wait for it.
func TestFailoverUsesServersMarkedFailed(t *testing.T) {
	runMemCluster(t, "client", func(c *memCluster) {
		c.startForwarder(clientAgentNum, 1)
		healInbound := c.net.AddRule(memnet.Rule{To: memAddr(clientAgentNum), Loss: 1})
		healOutbound := c.net.AddRule(memnet.Rule{From: memAddr(clientAgentNum), Loss: 1})
		time.Sleep(2 * time.Minute)
		healInbound()
		healOutbound()
		c.expectSuccessWithin(failoverLimit, 0, clientAgentNum, "PUT", "/v1/kv/a", "1")
	})
}
