package agent

import (
	"context"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/miekg/dns"

	"praetor/internal/access"
	"praetor/internal/agent/config"
	"praetor/internal/agent/pki"
	"praetor/internal/lib/network/memnet"
)

// A memoryAgent is an agent with neither sockets nor files. It must run under synctest.
type memoryAgent struct {
	agentAPI
	t    *testing.T
	host *memnet.Host
	hcl  string // the contents of its configuration file
}

// startInMemory starts an agent at 10.0.0.i. It runs until the test ends.
func startInMemory(t *testing.T, n *memnet.Net, i int, hcl string, flags ...string) *memoryAgent {
	t.Helper()
	ip := fmt.Sprint("10.0.0.", i)
	m := &memoryAgent{t: t, host: n.Boot(netip.MustParseAddr(ip)), hcl: hcl}
	flags = append([]string{"-node=n", "-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir()}, flags...)
	load := func() (*config.Config, []string, error) {
		cfg, warnings, err := config.Load(append(flags, "-hcl", m.hcl), config.OS())
		if err == nil {
			cfg.Storage.InMemory = true
		}
		return cfg, warnings, err
	}
	cfg, _, err := load()
	if err != nil {
		t.Fatal(err)
	}
	a, err := Start(Options{Config: cfg, Version: "test", Log: slog.New(slog.DiscardHandler), Network: m.host, Reload: load})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		m.host.Kill()
		a.Abort()
		time.Sleep(time.Minute)
	})
	m.agentAPI = agentAPI{a, a.services}
	return m
}

func (m *memoryAgent) get(path string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	m.routes.ServeHTTP(w, httptest.NewRequestWithContext(m.t.Context(), "GET", path, nil))
	return w
}

// resolve returns the records in the response to a DNS query.
func (m *memoryAgent) resolve(name string) string {
	c, err := m.host.DialContext(m.t.Context(), "tcp", m.cfg.Addresses.Advertise.String()+":8600")
	if err != nil {
		m.t.Fatal(err)
	}
	defer c.Close()
	reply, _, err := new(dns.Client).ExchangeWithConn(new(dns.Msg).SetQuestion(name, dns.TypeA), &dns.Conn{Conn: c})
	if err != nil {
		m.t.Fatal(err)
	}
	return fmt.Sprint(reply.Rcode, reply.Answer)
}

// behavior returns what each component that has reloadable settings does.
func (m *memoryAgent) behavior() map[string]any {
	time.Sleep(3 * time.Second)
	entries, err := m.cluster.NodeEntries(m.t.Context(), "n")
	if err != nil || entries.Node == nil {
		m.t.Fatalf("catalog entries = %+v, %v", entries, err)
	}
	b := map[string]any{
		"meta": entries.Node.Meta, "token": m.tokens.For(access.Default).Secret, "connections": m.connsPerClient(),
		"dns": m.resolve("n.node.consul."), "raft": m.currentConfig().Raft, "TLS for checks": m.trust.HealthCheckConfig().ServerName,
	}
	for _, s := range entries.Services {
		b["service "+s.ID] = s.Port
	}
	for _, c := range entries.Checks {
		if c.CheckID == "c" {
			m.UpdateTTL(m.t.Context(), "c", "warning", "")
			m.UpdateTTL(m.t.Context(), "c", "passing", "output")
		}
		b["check "+c.CheckID] = c.ServiceID
	}
	time.Sleep(time.Second)
	if c := m.server.driver.View().Catalog.Check("n", "c"); c != nil {
		b["output"] = c.Output
	}
	for i := range 5 {
		b[fmt.Sprint("read ", i)] = m.get("/v1/kv/a").Code
	}
	return b
}

func TestReloadedAgentBehavesLikeFreshOne(t *testing.T) {
	const check = `check { id = "c", name = "c", ttl = "1h" }`
	configs := []string{
		`node_meta { a = "1", b = "1" }, services = [{ name = "a", port = 1 }, { name = "b", port = 1 }], dns_config { node_ttl = "1s" }
		acl { tokens { default = "one" } }, limits { http_max_conns_per_client = 10 }, ` + check,
		`node_meta { a = "2" }, services = [{ name = "b", port = 2 }], dns_config { node_ttl = "2s" }, discard_check_output = true
		acl { tokens { default = "two" } }, limits { request_limits { mode = "enforcing", read_rate = 0.1 } }
		raft_trailing_logs = 77, enable_agent_tls_for_checks = true, server_name = "other", ` + check,
		`log_level = "info"`,
	}
	var want []map[string]any
	for _, hcl := range configs {
		synctest.Test(t, func(t *testing.T) {
			want = append(want, startInMemory(t, memnet.New(1), 1, hcl, "-server", "-bootstrap").behavior())
		})
	}
	synctest.Test(t, func(t *testing.T) {
		a := startInMemory(t, memnet.New(1), 1, configs[0], "-server", "-bootstrap")
		for _, i := range []int{1, 0, 2, 1, 2} {
			a.hcl = configs[i]
			if err := a.Reload(t.Context()); err != nil {
				t.Fatal(err)
			}
			for _, a.hcl = range []string{"invalid {", configs[0] + `, tls { defaults { ca_file = "/missing" } }`} {
				if err := a.Reload(t.Context()); err == nil {
					t.Errorf("Reload() accepted %q", a.hcl)
				}
			}
			if diff := cmp.Diff(want[i], a.behavior()); diff != "" {
				t.Errorf("configuration %d (-fresh +reloaded):\n%s", i, diff)
			}
		}
	})
}

func TestAutoReloadKeepsTrustSettingsInEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files, cas := &secureServer{T: t, dir: t.TempDir()}, map[string]string{}
		for i, name := range []string{"a", "b", "c"} {
			ca, err := pki.NewCA(pki.Request{Name: name, Lifetime: time.Duration(1+i) * 1000 * time.Hour})
			files.must(err)
			cas[name], _ = files.writeCert(name, ca)
		}
		hcl := func(ca string) string {
			return fmt.Sprintf("tls { defaults { ca_file = %q } }, node_meta { ca = %q }", cas[ca], ca)
		}
		a := startInMemory(t, memnet.New(1), 1, hcl("a"))
		for i, step := range []struct {
			reload     func(context.Context) error
			file, want string
		}{
			{a.AutoReload, "b", "a"}, {a.AutoReload, "b", "a"}, {a.Reload, "b", "b"}, {a.AutoReload, "b", "b"},
			{a.AutoReload, "a", "b"}, {a.AutoReload, "c", "b"}, {a.Reload, "c", "c"}, {a.Reload, "a", "a"},
		} {
			a.hcl = hcl(step.file)
			files.must(step.reload(t.Context()))
			_, expiry := a.trust.Expiry()
			trusted := string("?abc"[time.Until(expiry).Round(1000*time.Hour)/(1000*time.Hour)])
			if got := a.currentConfig(); trusted != step.want || got.TLS.RPC.CAFile != cas[step.want] || got.Node.Meta["ca"] != step.file {
				t.Errorf("step %d: trusts %s with %s and metadata %v, want %s", i, trusted, got.TLS.RPC.CAFile, got.Node.Meta, step.want)
			}
		}
		for range 2 { // until the restart, every reload reports the change
			a.hcl = hcl("a") + ", ports { dns = 53 }"
			if report, err := a.ReloadAndReport(t.Context()); err != nil || !strings.Contains(fmt.Sprint(report), "need a restart") {
				t.Errorf("ReloadAndReport() = %q, %v; want a key that needs a restart", report, err)
			}
		}
	})
}
