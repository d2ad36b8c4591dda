package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"praetor/api"
	"praetor/internal/dev/loopback"
	"praetor/internal/dev/testdepth"
	"praetor/internal/state"
)

// The black-box tests drive the real binary as users do: through HTTP, DNS and signals.
// Each agent is a separate process with its own loopback address and Consul's default
// ports.

// buildBinary builds the binary under test once and returns its path.
var buildBinary = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "praetor-test-")
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "praetor")
	out, err := exec.Command("go", "build", "-ldflags=-w", "-o", path, ".").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("go build: %v\n%s", err, out)
	}
	return path, nil
})

func TestMain(m *testing.M) {
	// These tests mostly wait, so run more of them at once than there are cores.
	// An explicit -parallel overrides this default.
	flag.Set("test.parallel", fmt.Sprint(max(12, runtime.GOMAXPROCS(0))))
	code := m.Run()
	if binaryBuilt.Load() {
		if path, err := buildBinary(); err == nil {
			os.RemoveAll(filepath.Dir(path))
		}
	}
	os.Exit(code)
}

var binaryBuilt atomic.Bool

// binaryPath returns the path of the binary under test. It skips the test under -short.
func binaryPath(t testing.TB) string {
	t.Helper()
	testdepth.SkipIfShort(t, "builds and runs the praetor binary")
	binaryBuilt.Store(true)
	path, err := buildBinary()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// reserveAddrs reserves n loopback addresses for the duration of the test.
func reserveAddrs(t testing.TB, n int) []string {
	t.Helper()
	net := loopback.Net(t)
	ips := make([]string, n)
	for i := range ips {
		ips[i] = fmt.Sprint(net, i+1)
	}
	return ips
}

// agentProcess is one running agent.
type agentProcess struct {
	t    testing.TB
	ip   string
	args []string

	binary  string   // path of the binary; "" means the current version
	wrapper []string // wrapper command, such as ip netns exec
	cmd     *exec.Cmd
	out     *syncBuffer
	done    chan struct{} // closed when the process exits
}

// syncBuffer collects what a process prints. It is safe for concurrent use.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(b)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// startAgent runs `praetor agent` with args and kills it when the test ends. ip is the
// address of its HTTP and DNS listeners.
func startAgent(t testing.TB, ip string, args ...string) *agentProcess {
	t.Helper()
	return startProcess(t, &agentProcess{t: t, ip: ip, args: args})
}

func startProcess(t testing.TB, p *agentProcess) *agentProcess {
	t.Helper()
	p.run()
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			t.Logf("agent %v:\n%s", p.args, p.out)
		}
	})
	return p
}

// run starts or restarts the process.
func (p *agentProcess) run() {
	p.t.Helper()
	p.out = &syncBuffer{}
	argv := slices.Concat(p.wrapper, []string{cmp.Or(p.binary, binaryPath(p.t)), "agent"}, p.args)
	p.cmd = exec.Command(argv[0], argv[1:]...)
	p.cmd.Stdout, p.cmd.Stderr = p.out, p.out
	p.cmd.SysProcAttr = processGroupAttr()
	if err := p.cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.done = make(chan struct{})
	go func(cmd *exec.Cmd, done chan struct{}) { cmd.Wait(); close(done) }(p.cmd, p.done)
}

// flagValue returns the value of a flag that the agent was started with, or "".
func (p *agentProcess) flagValue(name string) string {
	for _, a := range p.args {
		if value, ok := strings.CutPrefix(a, "-"+name+"="); ok {
			return value
		}
	}
	return ""
}

func (p *agentProcess) signal(s syscall.Signal) { p.cmd.Process.Signal(s) }

// kill sends SIGKILL and waits for the process to exit.
func (p *agentProcess) kill() {
	p.signal(syscall.SIGKILL)
	<-p.done
}

// hangTimeout is how long a test waits for something that must happen. It is not a
// performance requirement; it only ends tests that would otherwise hang.
const hangTimeout = 2 * time.Minute

// wait waits for the process to exit and returns its exit code.
func (p *agentProcess) wait() int {
	p.t.Helper()
	select {
	case <-p.done:
		return p.cmd.ProcessState.ExitCode()
	case <-time.After(hangTimeout):
		p.t.Fatalf("agent %v has not exited after %v:\n%s", p.args, hangTimeout, p.out)
		return -1
	}
}

// httpClient sends requests to the agents. It does not reuse connections, because an
// agent may be killed between requests.
var httpClient = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: hangTimeout}

// response is an HTTP response with its body read.
type response struct {
	status int
	header http.Header
	body   string
}

// do sends a request to the agent, as in do("PUT", "/v1/kv/a", "x").
func (p *agentProcess) do(method, path, body string) (response, error) {
	return p.doWithTimeout(hangTimeout, method, path, body)
}

func (p *agentProcess) doWithTimeout(timeout time.Duration, method, path, body string) (response, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+p.ip+":8500"+path, strings.NewReader(body))
	if err != nil {
		return response{}, err
	}
	resp, err := httpClient.Do(req)
	if err != nil {
		return response{}, err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	return response{resp.StatusCode, resp.Header, string(b)}, err
}

// electionTests holds the names of the top-level tests that expect elections.
var electionTests sync.Map

// expectElections declares that t deliberately causes elections from now until it ends,
// which allows mustDo to retry a request that an election interrupts. In any other
// test, such a failure reveals an unnecessary election. Servers started afterward have
// the default election timeouts, so a busy machine may cause further elections. A test
// whose steps cannot all be repeated must therefore pass slowElections.
func expectElections(t testing.TB, reason string) {
	t.Helper()
	t.Log("elections are expected:", reason)
	name, _, _ := strings.Cut(t.Name(), "/")
	electionTests.Store(name, true)
	t.Cleanup(func() { electionTests.Delete(name) })
}

func electionsExpected(t testing.TB) bool {
	name, _, _ := strings.Cut(t.Name(), "/")
	_, ok := electionTests.Load(name)
	return ok
}

// isElectionError reports whether an election explains a failed request: there was no
// leader, or the old leader stepped down or did not reply.
func isElectionError(resp response) bool {
	return resp.status == 500 && slices.ContainsFunc([]error{state.ErrNoLeader, state.ErrLeadershipLost, state.ErrTimeout},
		func(err error) bool { return strings.Contains(resp.body, err.Error()) })
}

// mustDo is like do but fails the test unless the response has the given status.
func (p *agentProcess) mustDo(status int, method, path, body string) (resp response) {
	p.t.Helper()
	eventually(p.t, func() string {
		var err error
		if resp, err = p.do(method, path, body); err != nil {
			p.t.Fatalf("%s %s: %v", method, path, err)
		}
		if resp.status != status && electionsExpected(p.t) && isElectionError(resp) {
			return resp.body
		}
		return ""
	})
	if resp.status != status {
		p.t.Fatalf("%s %s: status %d, want %d: %s", method, path, resp.status, status, resp.body)
	}
	return resp
}

// getJSON sends a GET request and decodes the JSON response.
func getJSON[T any](p *agentProcess, path string) (v T) {
	p.t.Helper()
	resp := p.mustDo(200, "GET", path, "")
	if err := json.Unmarshal([]byte(resp.body), &v); err != nil {
		p.t.Fatalf("GET %s: %v in %s", path, err, resp.body)
	}
	return v
}

// eventually polls check until it returns "". On timeout, it fails the test with the
// last problem that check reported.
func eventually(t testing.TB, check func() (problem string)) {
	t.Helper()
	started, deadline := time.Now(), time.After(hangTimeout)
	for {
		problem := check()
		if problem == "" {
			return
		}
		select {
		case <-time.After(10*time.Millisecond + min(time.Since(started)/10, 250*time.Millisecond)): // back off to save CPU
		case <-deadline:
			t.Fatalf("timed out after %v: %s", hangTimeout, problem)
		}
	}
}

// awaitReady waits until the agent responds and knows of a leader. It returns p.
func (p *agentProcess) awaitReady() *agentProcess {
	p.t.Helper()
	eventually(p.t, func() string {
		select {
		case <-p.done:
			p.t.Fatalf("agent %v exited:\n%s", p.args, p.out)
		default:
		}
		resp, err := p.do("GET", "/v1/status/leader", "")
		if err != nil {
			return err.Error()
		}
		// Without a leader, the body is an empty JSON string.
		if resp.status != 200 || len(resp.body) < 4 {
			return fmt.Sprintf("no leader known at %s: %d %s", p.ip, resp.status, resp.body)
		}
		return ""
	})
	return p
}

// dig sends a DNS query to the agent, retrying if a datagram is lost.
func (p *agentProcess) dig(name string, qtype uint16) (r *dns.Msg) {
	p.t.Helper()
	m := new(dns.Msg)
	m.SetQuestion(dns.Fqdn(name), qtype)
	c := dns.Client{Timeout: 5 * time.Second}
	eventually(p.t, func() string {
		var err error
		if r, _, err = c.Exchange(m, p.ip+":8600"); err != nil {
			return fmt.Sprintf("dig %s: %v", name, err)
		}
		return ""
	})
	return r
}

// runCLI runs the praetor binary with args and returns its output and exit code.
func runCLI(t testing.TB, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return runCLIWithEnv(t, nil, args...)
}

// runCLIWithEnv is like runCLI but adds variables to the command's environment. Unlike
// t.Setenv, it works in parallel tests.
func runCLIWithEnv(t testing.TB, env []string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	var o, e bytes.Buffer
	cmd := exec.Command(binaryPath(t), args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr = &o, &e
	err := cmd.Run()
	if _, ok := err.(*exec.ExitError); err != nil && !ok {
		t.Fatal(err)
	}
	return o.String(), e.String(), cmd.ProcessState.ExitCode()
}

// pooledClient returns a client that keeps up to conns connections to each agent.
func pooledClient(conns int) *http.Client {
	return &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: conns, MaxConnsPerHost: conns}, Timeout: hangTimeout}
}

// put writes a small value.
func put(c *http.Client, ip, key string) error { return putValue(c, ip, key, "value of "+key) }

func putValue(c *http.Client, ip, key, value string) error {
	req, err := http.NewRequest("PUT", "http://"+ip+":8500/v1/kv/"+key, strings.NewReader(value))
	if err != nil {
		return err
	}
	resp, err := c.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode == 200 {
		return err
	}
	return fmt.Errorf("put %s: %d %s", key, resp.StatusCode, b)
}

// slowElections multiplies the Raft timeouts by five, as Consul does by default,
// so that a busy test machine does not trigger an election.
const slowElections = "-hcl=performance { raft_multiplier = 5 }"

// fastGossip makes LAN gossip five times as fast as the default. A suspicion still lasts
// two seconds, so that an agent on a busy machine has time to refute it.
const fastGossip = `{"gossip_lan": {"probe_interval": "200ms", "probe_timeout": "100ms", "gossip_interval": "40ms", "suspicion_mult": 10}}`

// lanGauge returns the value of a gauge for the agent's LAN gossip pool.
func (p *agentProcess) lanGauge(name string) float64 {
	p.t.Helper()
	for _, g := range getJSON[api.Metrics](p, "/v1/agent/metrics").Gauges {
		if g.Name == name && g.Labels["pool"] == "lan" {
			return g.Value
		}
	}
	p.t.Fatalf("%s has no metric %s", p.ip, name)
	return 0
}
