package dns

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"praetor/catalog"
	"praetor/internal/dev/testdepth"
	"praetor/internal/lib/panics"
)

// A flow is a steady stream of queries.
type flow struct {
	name   string // %d is replaced by the number of the query
	rate   int    // per second
	want   string // see testNet.resolve
	within time.Duration
}

// run runs the flows side by side for six seconds, and checks every query.
func (n *testNet) run(network string, flows ...flow) {
	testdepth.SkipIfShort(n.t, "it sends thousands of queries")
	var running sync.WaitGroup
	var mu sync.Mutex
	wrong := map[string]int{}
	for _, f := range flows {
		running.Go(func() {
			for i := range 6 * f.rate {
				running.Go(func() {
					start := time.Now()
					got := n.resolve(network, strings.ReplaceAll(f.name, "%d", fmt.Sprint(i)))
					if late := time.Since(start) > f.within; got != f.want || late {
						mu.Lock()
						defer mu.Unlock()
						wrong[fmt.Sprintf("%s: got %s (late: %v), want %s", f.name, got, late, f.want)]++
					}
				})
				time.Sleep(time.Second / time.Duration(f.rate))
			}
		})
	}
	running.Wait()
	for problem, count := range wrong {
		n.t.Errorf("%d queries for %s", count, problem)
	}
}

// sourceWithAliases returns a Source in which db.node.consul and lost.node.consul are
// aliases.
func sourceWithAliases() Source {
	src := sampleSource()
	src.addNode("dc1", &catalog.Node{Node: "db", Address: "db.example.test"}, "")
	src.addNode("dc1", &catalog.Node{Node: "lost", Address: "db.dead.example.test"}, "")
	return src
}

// exceptDead is a recursor that takes 100 ms, and is silent about names with "dead".
func exceptDead(name string) time.Duration {
	if strings.Contains(name, "dead") {
		return never
	}
	return 100 * time.Millisecond
}

// overEachTransport runs f with limits so low that the flows exceed them many times.
func overEachTransport(t *testing.T, f func(n *testNet, network string)) {
	for _, network := range []string{"udp", "tcp"} {
		t.Run(network, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNet(t)
				n.limits.Queries, n.limits.Connections, n.limits.Recursions = 32, 32, 64
				f(n, network)
			})
		})
	}
}

var localFlow = flow{"n1.node.consul.", 20, "10.0.0.1", 10 * time.Millisecond}

func TestDeadRecursorFailsNoQuery(t *testing.T) {
	overEachTransport(t, func(n *testNet, network string) {
		var back atomic.Bool
		first := n.addRecursor(func(string) time.Duration {
			if back.Load() {
				return 300 * time.Millisecond
			}
			return never
		})
		second := n.addRecursor(after(time.Millisecond))
		n.start(sourceWithAliases())
		const timeout = 2100 * time.Millisecond
		n.run(network, flow{"n%d.example.test.", 400, second, timeout},
			flow{"db.node.consul.", 20, second, timeout}, flow{"www.d%d.test.", 1, second, timeout}, localFlow)
		n.wantResolved(network, "a.test.", second, 2*silentWait)
		if got := n.logged("failed to answer"); got != 1 || n.logged(first) != 1 {
			n.t.Errorf("%d warnings, want one about %s", got, first)
		}

		back.Store(true)
		n.wantResolved(network, "a.test.", second, 2*silentWait)
		time.Sleep(time.Second)
		n.wantResolved(network, "a.test.", first, time.Second)
		if got := n.logged("responds again"); got != 1 {
			n.t.Errorf("the return was logged %d times, want once", got)
		}
	})
}

func TestDeadDomainAffectsOnlyItsOwnQueries(t *testing.T) {
	for name, dead := range map[string][]string{
		"one domain":          {"n%d.dead.example.test."},
		"one name":            {"dead.example.test."},
		"several domains":     {"n%d.dead.test.", "n%d.dead.example.test.", "a.n%d.dead.invalid."},
		"beside healthy ones": {"dead%d.example.test."},
		"alias":               {"lost.node.consul."},
	} {
		t.Run(name, func(t *testing.T) {
			overEachTransport(t, func(n *testNet, network string) {
				first := n.addRecursor(exceptDead)
				n.addRecursor(exceptDead)
				n.start(sourceWithAliases())
				const prompt = 110 * time.Millisecond
				flows := []flow{localFlow,
					{"n%d.example.test.", 10, first, prompt}, {"db.node.consul.", 10, first, prompt}}
				for _, name := range dead {
					flows = append(flows, flow{name, 200 / len(dead), "SERVFAIL", 4100 * time.Millisecond})
				}
				n.run(network, flows...)
				if got := n.logged("failed to answer"); got != 2 {
					n.t.Errorf("%d warnings, want one for each recursor", got)
				}
			})
		})
	}
}

// The healthy names would be evicted if only age counted.
func TestDeadRecursorAndDeadDomainAtOnce(t *testing.T) {
	overEachTransport(t, func(n *testNet, network string) {
		n.addRecursor(after(never))
		second := n.addRecursor(exceptDead)
		n.start(sourceWithAliases())
		time.AfterFunc(5*time.Second, func() {
			if got := n.server.waiting.Load(); got > 2*64+2 {
				n.t.Errorf("%d queries are waiting, want about 64 for each recursor", got)
			}
		})
		n.run(network, localFlow, flow{"n%d.dead.example.test.", 800, "SERVFAIL", 4100 * time.Millisecond},
			flow{"a.b.n%d.example.test.", 50, second, 2200 * time.Millisecond})
		time.Sleep(n.limits.Time)
		synctest.Wait()
		n.checkIdle()
	})
}

// A later recursor may not know the names that an earlier one does.
func TestDeadDomainDoesNotChangeOrderOfRecursors(t *testing.T) {
	overEachTransport(t, func(n *testNet, network string) {
		first := n.addRecursor(exceptDead)
		n.addRecursor(func(name string) time.Duration { return min(exceptDead(name), 0) })
		n.start(sampleSource())
		n.wantResolved(network, "dead.test.", "SERVFAIL", 4100*time.Millisecond)
		n.wantResolved(network, "a.test.", first, time.Second)
	})
}

func TestDomainThatOnlyOneRecursorCannotReachDoesNotChangeOrder(t *testing.T) {
	overEachTransport(t, func(n *testNet, network string) {
		first := n.addRecursor(func(name string) time.Duration {
			if exceptDead(name) == never {
				return never
			}
			return 3 * silentWait
		})
		second := n.addRecursor(after(time.Millisecond))
		n.start(sampleSource())
		n.run(network, flow{"n%d.dead.test.", 5, second, 2100 * time.Millisecond})
		n.wantResolved(network, "a.test.", first, time.Second)
	})
}

func TestSlowRecursorUnderLoadStaysWithinDefaultLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t)
		only := n.addRecursor(after(1900 * time.Millisecond))
		n.start(sampleSource())
		n.run("udp", flow{"n%d.example.test.", 500, only, 2 * time.Second})
		if n.server.Shed() > 0 || n.logged("\n") > 0 {
			t.Errorf("%d queries were shed, and the log is %q", n.server.Shed(), &n.log)
		}
	})
}

func TestOverloadedRecursorStillAnswersSomeQueries(t *testing.T) {
	overEachTransport(t, func(n *testNet, network string) {
		only := n.addRecursor(after(time.Second))
		n.start(sampleSource())
		var clients sync.WaitGroup
		var answered atomic.Int64
		for i := range 1000 { // 200 a second
			clients.Go(func() {
				if n.resolve(network, fmt.Sprint("n", i, ".test.")) == only {
					answered.Add(1)
				}
			})
			time.Sleep(5 * time.Millisecond)
		}
		clients.Wait()
		if got, want := answered.Load(), int64(5*n.limits.Recursions/2); got < want {
			n.t.Errorf("%d queries were answered, want at least %d", got, want)
		}
	})
}

func TestEveryRecursorGetsItsFullTimeout(t *testing.T) {
	const s = time.Second
	for _, test := range []struct {
		timeout time.Duration
		delays  []time.Duration
		winner  int
		took    time.Duration
	}{
		{2 * s, []time.Duration{s * 3 / 2, s * 3 / 2, s * 3 / 2}, 0, s * 3 / 2},
		{5 * s, []time.Duration{s * 9 / 2, never}, 0, s * 9 / 2},
		{5 * s, []time.Duration{never, s * 9 / 2}, 1, s * 13 / 2},
		{3 * s, []time.Duration{never, never, never, 0}, 3, 3 * s},
		{1 * s, []time.Duration{never, s / 2, 0}, 1, s * 3 / 2},
		{1 * s, []time.Duration{s * 3 / 2, s * 9 / 10}, 1, s * 19 / 10},
	} {
		for _, name := range []string{"a.test.", "db.node.consul."} {
			overEachTransport(t, func(n *testNet, network string) {
				n.cfg.Recursion.Timeout = test.timeout
				var addrs []string
				for _, d := range test.delays {
					addrs = append(addrs, n.addRecursor(after(d)))
				}
				n.start(sourceWithAliases())
				n.wantResolved(network, name, addrs[test.winner], test.took+10*time.Millisecond)
			})
		}
	}
}

func TestSRVAnswerDoesNotOutwaitLimitForAdditionalRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, src := newTestNet(t), sampleSource()
		n.cfg.Recursion.Timeout = 10 * time.Second
		n.addRecursor(after(never))
		for i := range 3 {
			n.must(src.addService("n1", &catalog.Service{Service: "db", Address: fmt.Sprint("db", i, ".test")}, ""))
		}
		n.start(src)
		start := time.Now()
		r := n.exchange("udp", newQuery("db.service.consul.", dns.TypeSRV))
		if took := time.Since(start); len(r.Answer) != 3 || took > n.limits.Time+10*time.Millisecond {
			t.Errorf("got after %v:\n%v\nwant 3 records within %v", took, r, n.limits.Time)
		}
	})
}

func TestPendingRecursionsDoNotBlockTheirConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNet(t)
		n.addRecursor(after(never))
		n.start(sourceWithAliases())
		conn, start := n.dial("tcp"), time.Now()
		defer conn.Close()
		for range 300 {
			n.must(conn.WriteMsg(newQuery("a.test.", dns.TypeA)))
			n.must(conn.WriteMsg(newQuery("lost.node.consul.", dns.TypeA)))
		}
		n.must(conn.WriteMsg(newQuery("n1.node.consul.", dns.TypeA)))
		if r, err := conn.ReadMsg(); err != nil || len(r.Answer) != 1 || time.Since(start) > 10*time.Millisecond {
			t.Errorf("got %v, %v after %v; want the address of n1 immediately", r, err, time.Since(start))
		}
	})
}

// panickingSource panics on every service lookup.
type panickingSource struct{ Source }

func (panickingSource) Service(context.Context, string, string) ([]catalog.Instance, error) {
	panic("bug in the source")
}

func TestPanicFailsOnlyItsQuery(t *testing.T) {
	overEachTransport(t, func(n *testNet, network string) {
		n.limits.Queries, n.limits.Recursions = 1, 1 // so that a leaked slot shows
		n.cfg.Recursion.Servers = []string{"192.0.2.53"}
		n.cfg.Recursion.Exchange = func(_ context.Context, q *dns.Msg, _ Transport, _ string) (*dns.Msg, error) {
			if q.Question[0].Name != "nil.test." {
				panic("bug in the exchange")
			}
			r := new(dns.Msg).SetReply(q)
			r.Answer = []dns.RR{(*dns.A)(nil)}
			return r, nil
		}
		n.start(panickingSource{sourceWithAliases()})
		for i, name := range []string{"web.service.consul.", "a.test.", "db.node.consul.", "nil.test."} {
			n.wantResolved(network, name, "SERVFAIL", time.Second)
			n.wantResolved(network, "n1.node.consul.", "10.0.0.1", time.Second)
			if got := n.logged(panics.Message); got != i+1 {
				n.t.Errorf("after %s, %d panics are logged, want %d", name, got, i+1)
			}
		}
		if n.logged("panickingSource.Service") != 1 {
			n.t.Errorf("the log lacks the stack:\n%s", &n.log)
		}
	})
}
