package faulttest

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// runScript runs a fixed sequence of steps in a cluster whose machines are configured,
// but whose agents have not been started. The script starts the ones that it needs.
func runScript(t *testing.T, l layout, script func(*incident)) {
	t.Helper()
	testdepth.SkipIfShort(t, "runs a cluster of whole agents")
	r := simulate(t, *fromFlag, l, func(o *operator) { script(&incident{operator: o, user: o.inDC(o.dcs[0])}) })
	if r.failure != nil {
		t.Error(r.failureReport(t, fmt.Sprint("-from ", *fromFlag)))
	}
}

// plainLayout returns a layout without security that has the given number of servers in
// each datacenter.
func plainLayout(servers ...int) layout { return layout{Servers: servers, Encryption: "none"} }

// startServers starts the servers of the incident's datacenter, and waits until they
// have settled after their first election.
func (in *incident) startServers() (leader, follower *node) {
	for _, n := range in.dc.servers {
		n.start()
		in.sleep(13 * time.Millisecond) // keeps their timers from firing together
	}
	in.awaitLeader(in.dc.servers[0])
	in.sleep(20 * time.Second)
	leader = in.findLeader()
	if followers := without(in.dc.servers, leader); len(followers) > 0 {
		follower = followers[0]
	}
	return leader, follower
}

// newServer returns a machine outside the layout for a server of the named datacenter.
// It bootstraps a cluster by itself, and joins the WAN pool through dc1.
func (in *incident) newServer(name, dc string) *node {
	n := in.newGuest(&datacenter{name: dc}, true)
	n.name = name
	n.configure()
	n.config["bootstrap_expect"] = 1
	delete(n.config, "retry_join")
	// The count seeds the agent's IDs, which must be new even if it takes over an address.
	n.startCount.Store(int64(1000 * len(in.operator.guests)))
	return n
}

// moveTo gives a stopped node another address. It keeps its data and its configuration.
func (n *node) moveTo(addr netip.Addr) {
	n.addr = addr
	n.config["data_dir"], n.config["bind_addr"], n.config["client_addr"] = n.path("data"), addr, addr
}

// wantText asserts that the response has the given status, and contains each text.
func (r *response) wantText(status int, texts ...string) *response {
	if r.status != status {
		r.failf("%v; want status %d", r, status)
	}
	for _, text := range texts {
		if !strings.Contains(r.body, text) {
			r.failf("%v; want %q in %.2000s", r, text, r.body)
		}
	}
	return r
}

// expect sends a request without a body to the agent on n. See wantText.
func (in *incident) expect(n *node, method, path string, status int, texts ...string) *response {
	return in.viaAgent(n).send(method, path, nil).wantText(status, texts...)
}

// await is like expect, but repeats the request for up to a minute.
func (in *incident) await(n *node, method, path string, status int, texts ...string) {
	in.within(time.Minute, func() { in.expect(n, method, path, status, texts...) })
}

// expectWarning checks that the agent on n has logged text at level Warn or above.
func (in *incident) expectWarning(n *node, text string) {
	if log := strings.Join(in.warningsOf(n.name), "\n"); !strings.Contains(log, text) {
		in.failf("%s has not logged %q:\n%s", n, text, log)
	}
}

// logRecorder collects an agent's log.
type logRecorder struct {
	mu   sync.Mutex
	text strings.Builder
}

// recordLog collects what the agent logs at level Info and above from its next start on.
func (n *node) recordLog() *logRecorder {
	l := new(logRecorder)
	n.log = slog.New(slog.NewMultiHandler(n.logger(n.name).Handler(), slog.NewTextHandler(l, nil)))
	return l
}

// recordLogs calls recordLog for every node.
func (c *cluster) recordLogs() map[*node]*logRecorder {
	logs := map[*node]*logRecorder{}
	for _, n := range c.nodes {
		logs[n] = n.recordLog()
	}
	return logs
}

func (l *logRecorder) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logRecorder) count(s string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), s)
}

// awaitLog waits up to a minute until the log contains text.
func (in *incident) awaitLog(l *logRecorder, text string) {
	in.within(time.Minute, func() {
		if l.count(text) == 0 {
			in.failf("the agent has not logged %q", text)
		}
	})
}

// tryCase runs one case of a script's table. Unlike a violation elsewhere, a failure does not
// end the script, so one run reports all cases that fail.
func tryCase(t *testing.T, name string, f func()) {
	if v, finished := attempt(f); v != nil {
		t.Errorf("%s violates %q: %s", name, v.invariant, v.detail)
	} else if !finished {
		panic(abandoned{})
	}
}
