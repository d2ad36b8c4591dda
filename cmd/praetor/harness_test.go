package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"praetor/api"
	"praetor/internal/dev/process"
)

// The black-box tests drive the real binary as users do: through HTTP, DNS and signals.
// Package process starts the agents. This file adds what several tests share.

func TestMain(m *testing.M) { process.Main(m, 12) }

// startDevAgent starts a development agent named dev.
func startDevAgent(t *testing.T, args ...string) *process.Agent {
	t.Helper()
	return process.StartAgent(t, append([]string{"-dev", "-node=dev"}, args...)...).AwaitReady()
}

// startSingleServer starts a single-server cluster.
func startSingleServer(t *testing.T, args ...string) *process.Agent {
	t.Helper()
	return process.StartAgent(t, append(args, "-server", "-bootstrap")...).AwaitReady()
}

// startClient starts a client agent named client. It does not wait for the agent.
func startClient(t *testing.T, join string, args ...string) *process.Agent {
	t.Helper()
	return process.StartAgent(t, append([]string{"-node=client", "-retry-join=" + join}, args...)...)
}

// dig sends a DNS query to the agent, retrying if a datagram is lost.
func dig(p *process.Agent, name string, qtype uint16) (r *dns.Msg) {
	p.T.Helper()
	m := new(dns.Msg)
	m.SetQuestion(dns.Fqdn(name), qtype)
	c := dns.Client{Timeout: 5 * time.Second}
	process.Eventually(p.T, func() string {
		var err error
		if r, _, err = c.Exchange(m, p.IP+":8600"); err != nil {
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
	cmd := process.Praetor(t, args...)
	cmd.Env = append(os.Environ(), env...)
	return process.Run(t, cmd)
}

// mustSucceed runs praetor, which must exit with 0 and print want. It returns the output.
func mustSucceed(t testing.TB, want string, args ...string) string {
	t.Helper()
	stdout, stderr, code := runCLI(t, args...)
	if code != 0 || !strings.Contains(stdout, want) {
		t.Fatalf("%q: exit %d, want 0 and %q\n%s%s", args, code, want, stdout, stderr)
	}
	return stdout
}

// mustFail runs praetor, which must exit with 1 and print want on standard error.
func mustFail(t testing.TB, want string, args ...string) {
	t.Helper()
	if stdout, stderr, code := runCLI(t, args...); code != 1 || !strings.Contains(stderr, want) {
		t.Errorf("%q: exit %d, want 1 and %q\n%s%s", args, code, want, stdout, stderr)
	}
}

// awaitFile waits until a file exists and contains want, and returns its contents.
func awaitFile(t testing.TB, path, want string) (text string) {
	t.Helper()
	process.Eventually(t, func() string {
		b, err := os.ReadFile(path)
		if text = string(b); err != nil || !strings.Contains(text, want) {
			return fmt.Sprintf("%s has %q, want %q; error: %v", path, text, want, err)
		}
		return ""
	})
	return text
}

// startBackground starts a praetor command that runs until the test ends.
func startBackground(t testing.TB, args ...string) *process.Process {
	t.Helper()
	return process.Background(t, process.Praetor(t, args...))
}

// writeKeys writes the keys fill/000000 to n-1 over conns connections. Each value is the
// key's number followed by padding.
func writeKeys(t *testing.T, p *process.Agent, n, conns int, padding string) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: conns}, Timeout: process.Timeout}
	var writers sync.WaitGroup
	for first := range conns {
		writers.Go(func() {
			for i := first; i < n && !t.Failed(); i += conns {
				url := fmt.Sprintf("http://%s:8500/v1/kv/fill/%06d", p.IP, i)
				req, _ := http.NewRequest("PUT", url, strings.NewReader(fmt.Sprint(i, padding)))
				resp, err := client.Do(req)
				if err != nil {
					t.Error(err)
					return
				}
				if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != 200 {
					t.Errorf("PUT %s: %d %s, %v", url, resp.StatusCode, body, err)
				}
				resp.Body.Close()
			}
		})
	}
	if writers.Wait(); t.Failed() {
		t.FailNow()
	}
}

// fastGossip makes LAN gossip five times as fast as the default. A suspicion still lasts
// two seconds, so that an agent on a busy machine has time to refute it.
const fastGossip = `{"gossip_lan": {"probe_interval": "200ms", "probe_timeout": "100ms", "gossip_interval": "40ms", "suspicion_mult": 10}}`

// lanGauge returns the value of a gauge for the agent's LAN gossip pool.
func lanGauge(p *process.Agent, name string) float64 {
	p.T.Helper()
	for _, g := range process.GetJSON[api.Metrics](p, "/v1/agent/metrics").Gauges {
		if g.Name == name && g.Labels["pool"] == "lan" {
			return g.Value
		}
	}
	p.T.Fatalf("%s has no metric %s", p.IP, name)
	return 0
}
