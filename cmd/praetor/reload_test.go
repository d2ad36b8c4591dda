package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"praetor/api"
	"praetor/internal/dev/process"
)

// putFile writes a file into dir and returns its path.
func putFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// awaitText waits until the response to GET path contains want.
func awaitText(p *process.Agent, path, want string) {
	p.T.Helper()
	p.AwaitResponse(200, want, "GET", path, "")
}

func TestReloadAppliesReloadableSettings(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const check = `check { id = "c", name = "c", ttl = "1h" }` + "\n"
	putFile(t, dir, "a.hcl", check)
	p := startSingleServer(t, "-node=n1", "-config-dir="+dir)
	p.MustDo(200, "PUT", "/v1/agent/check/pass/c?note=chatter", "")
	awaitText(p, "/v1/health/node/n1", "chatter")

	putFile(t, dir, "a.hcl", check+fmt.Sprintf(`
		dns_config { node_ttl = "70s" }
		recursors = ["%s:5353"]
		enable_debug = true
		discard_check_output = true
		raft_snapshot_threshold = 1
		raft_snapshot_interval = "1ms"
		performance { raft_multiplier = 2 }
		domain = "other"
		limits { kv_max_value_size = 100 }`, p.IP))
	_, stderr, code := runCLI(t, "reload", p.AddrFlag())
	if want := "Warning: these changed keys need a restart: domain, limits.kv_max_value_size\n"; code != 0 || stderr != want {
		t.Errorf("reload: exit %d, %q, want %q", code, stderr, want)
	}
	if r := dig(p, "n1.node.consul", dns.TypeA); len(r.Answer) == 0 || r.Answer[0].Header().Ttl != 70 || !r.RecursionAvailable {
		t.Errorf("DNS has the old settings: %v", r)
	}
	p.MustDo(200, "GET", "/debug/pprof/cmdline", "")
	awaitText(p, "/v1/agent/self", `"RaftElectionTimeout":"500ms"`)
	process.Eventually(t, func() string {
		if strings.Contains(p.MustDo(200, "GET", "/v1/health/node/n1", "").Body, "chatter") {
			return "the catalog still has the check's output"
		}
		p.MustDo(200, "PUT", "/v1/kv/a", "") // an idle server takes no snapshot
		if found, _ := filepath.Glob(filepath.Join(p.Flag("data-dir"), "raft", "*.snap")); len(found) == 0 {
			return "there is no snapshot"
		}
		return ""
	})

	putFile(t, dir, "a.hcl", `limits { request_limits { mode = "enforcing", write_rate = 0.001 } }`)
	p.MustDo(200, "PUT", "/v1/agent/reload", "")
	// The burst allows one write, and the second exceeds the rate.
	p.MustDo(200, "PUT", "/v1/kv/a", "")
	p.MustDo(429, "PUT", "/v1/kv/a", "")
}

func TestReloadReportsUnusableDefinitions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := startSingleServer(t, "-config-dir="+dir)
	putFile(t, dir, "a.hcl", `service { name = "web" check { ttl = "-3s" } } check { name = "c" ttl = "1s" service_id = "gone" }`)
	_, stderr, code := runCLI(t, "reload", p.AddrFlag())
	if code != 0 || strings.Count(stderr, "Warning: a definition cannot be used: ") != 2 || !strings.Contains(stderr, "a.hcl:1: ") {
		t.Errorf("reload: exit %d, %q, want two warnings", code, stderr)
	}
}

func TestReloadChangesConnectionLimit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := startSingleServer(t, "-config-dir="+dir)
	// Each client opens one connection and keeps it open.
	connect := func() *http.Client {
		transport := &http.Transport{MaxConnsPerHost: 1}
		t.Cleanup(transport.CloseIdleConnections)
		return &http.Client{Transport: transport}
	}
	served := func(c *http.Client, method, path string) bool {
		req, _ := http.NewRequest(method, "http://"+p.IP+":8500"+path, nil)
		resp, err := c.Do(req)
		if err != nil { // the 429 is lost if the connection closes before the request arrives
			return false
		}
		defer resp.Body.Close()
		io.Copy(io.Discard, resp.Body)
		return resp.StatusCode == http.StatusOK
	}
	operator := connect()
	// The operator's connection alone reaches a limit of 1. 0 means no limit.
	for _, limit := range []int{1, 100, 1, 0} {
		putFile(t, dir, "a.hcl", fmt.Sprintf("limits { http_max_conns_per_client = %d }", limit))
		if !served(operator, "PUT", "/v1/agent/reload") {
			t.Fatalf("limit %d: the reload failed on an open connection", limit)
		}
		if got := served(connect(), "GET", "/v1/status/leader"); got != (limit != 1) {
			t.Errorf("limit %d: second connection served = %v", limit, got)
		}
	}
}

func TestReloadKeepsUnchangedWatches(t *testing.T) {
	t.Parallel()
	got := make(chan string, 100)
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		got <- string(b)
	}))
	defer hook.Close()
	dir := t.TempDir()
	putFile(t, dir, "a.hcl", fmt.Sprintf(`watches = [{ type = "event", http_handler_config { path = %q } }]`, hook.URL))
	p := startSingleServer(t, "-config-dir="+dir)
	p.MustDo(200, "PUT", "/v1/event/fire/first", "")
	for !strings.Contains(<-got, "first") {
	}
	putFile(t, dir, "b.hcl", `watches = [{ type = "nodes", handler = ["true"] }, { type = "services", args = "true" }]`)
	p.MustDo(200, "PUT", "/v1/agent/reload", "")
	p.MustDo(200, "PUT", "/v1/event/fire/second", "")
	if body := <-got; strings.Contains(body, "first") {
		t.Errorf("the watch got an old event again: %s", body)
	}
}

func TestWatchRequiresAllTags(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	outFile := filepath.Join(dir, "seen")
	p := startSingleServer(t, "-config-file="+putFile(t, dir, "a.hcl", fmt.Sprintf(`
		services = [
			{ name = "db", id = "other1", tags = ["a"] }, { name = "db", id = "other2", tags = ["b"] },
			{ name = "db", id = "wanted", tags = ["a", "b"] },
		]
		watches = [{ type = "service", service = "db", tag = ["a", "b"], handler = "cat >> %s" }]`, outFile)))
	for _, id := range []string{"other1", "other2", "wanted"} {
		awaitText(p, "/v1/health/service/db", id)
	}
	b := awaitFile(t, outFile, "wanted")
	out, _, _ := runCLI(t, "watch", p.AddrFlag(), "-type=service", "-service=db", "-tag=a", "-tag=b")
	if !strings.Contains(out, "wanted") || strings.Contains(out+b, "other") {
		t.Errorf("the command got %s\nthe handler got %s", out, b)
	}
}

func TestAutopilotBlockSetsOnlyInitialConfiguration(t *testing.T) {
	t.Parallel()
	const path = "/v1/operator/autopilot/configuration"
	p := startSingleServer(t, "-hcl=autopilot { min_quorum = 3, cleanup_dead_servers = false }")
	awaitText(p, path, `"MinQuorum":3`)
	if c := process.GetJSON[api.AutopilotConfiguration](p, path); c.CleanupDeadServers || c.MaxTrailingLogs != 250 {
		t.Errorf("got %+v", c)
	}
	p.MustDo(200, "PUT", path, `{"MinQuorum": 5}`)
	stopAndRestart(p, func() {})
	p.AwaitReady().MustDo(200, "PUT", "/v1/kv/a", "")
	if c := process.GetJSON[api.AutopilotConfiguration](p, path); c.MinQuorum != 5 {
		t.Errorf("after a restart: %+v", c)
	}
}

func TestAutoReloadAppliesChangedFiles(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	p := startSingleServer(t, "-auto-reload-config", "-config-dir="+dir)
	putFile(t, dir, "web.hcl", `service { name = "web" }`)
	awaitText(p, "/v1/agent/services", "web")
}

func TestAutoReloadRenewsCertificatesAndKeepsVerification(t *testing.T) {
	t.Parallel()
	d, dir := &workDir{t: t, dir: t.TempDir()}, t.TempDir()
	issue := func(n int, days string) {
		t.Helper()
		d.expect(0, "Saved", "tls cert create -server -days="+days)
		for from, to := range map[string]string{".pem": "cert", "-key.pem": "key"} {
			b, err := os.ReadFile(d.path(fmt.Sprintf("dc1-server-consul-%d%s", n, from)))
			if err != nil {
				t.Fatal(err)
			}
			putFile(t, dir, to, string(b))
		}
	}
	d.expect(0, "Saved", "tls ca create")
	issue(0, "1")
	files := fmt.Sprintf(`ca_file = "consul-agent-ca.pem", cert_file = "%[1]s/cert", key_file = "%[1]s/key", auto_reload_config = true`, dir)
	putFile(t, dir, "a.hcl", files+"\nverify_incoming = true")
	p := &process.Agent{T: t, Args: []string{"-server", "-bootstrap", "-config-dir=" + dir}, Setup: d.enter}
	p.Start().AwaitReady()
	gauge := func(name string) float64 {
		for _, g := range process.GetJSON[api.Metrics](p, "/v1/agent/metrics").Gauges {
			if g.Name == name {
				return g.Value
			}
		}
		t.Fatalf("there is no gauge %s", name)
		return 0
	}
	putFile(t, dir, "a.hcl", files)
	issue(1, "100")
	process.Eventually(t, func() string {
		if remaining := gauge("consul.agent.tls.cert.expiry"); remaining < 50*24*3600 {
			return fmt.Sprintf("the certificate expires in %v s", remaining)
		}
		return ""
	})
	if gauge("consul.server.port_open") != 0 {
		t.Error("an automatic reload disabled verify_incoming")
	}
}

func TestConfigFilesReportStableChanges(t *testing.T) {
	dir := t.TempDir()
	tls := fmt.Sprintf(`tls { defaults { cert_file = "%[1]s/cert", key_file = "%[1]s/key", ca_path = "%[1]s/cas" } }`, dir)
	putFile(t, dir, "a.hcl", tls)
	f := &configFiles{args: []string{"-dev", "-config-dir=" + dir}}
	f.load()
	for i, step := range []struct {
		file, text string // written before the poll
		want       bool
	}{
		{}, {},
		{file: "a.hcl", text: tls}, {}, // the same content
		{file: "a.hcl~", text: "x"}, {},
		{file: "cert", text: "1"}, {file: "key", text: "1"}, {want: true}, {}, {},
		{file: "cas/one.pem", text: "1"}, {want: true},
		{file: "b.hcl", text: "serv"}, {file: "b.hcl", text: "service {"}, {want: true},
		{}, {}, // the failed load is not retried
		{file: "b.hcl", text: `service { name = "web" }`}, {want: true}, {}, {},
	} {
		if step.file != "" {
			putFile(t, dir, step.file, step.text)
		}
		if got := f.hasStableChange(); got != step.want {
			t.Fatalf("step %d: hasStableChange() = %v, want %v", i, got, step.want)
		}
		if step.want {
			f.load()
		}
	}
}

func TestValidateMatchesStartupChecks(t *testing.T) {
	t.Parallel()
	const key = `encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="`
	d := &workDir{t: t, dir: t.TempDir()}
	d.expect(0, "Saved", "tls ca create")
	const auto = `auto_encrypt { tls = true }, tls { defaults { ca_file = "consul-agent-ca.pem", verify_outgoing = true } }`
	for _, c := range []struct {
		text, corruptFile string // the configuration, and a corrupt file in the data directory
		code              int
		want              string
	}{
		{text: auto, code: 1, want: "needs a gossip key"},
		{text: auto + "\n" + key},
		{text: "server = true\nacl { enabled = false }\n" + key},
		{text: `ports { https = 8501 }, cert_file = "no.pem", key_file = "no.key"`, code: 1, want: "no.pem"},
		{text: `log_file = "consul-agent-ca.pem/log"`, code: 1, want: "log file"},
		{text: `addresses { http = "unix://` + d.dir + `/consul-agent-ca.pem" }`, code: 1, want: "not a socket"},
		{corruptFile: "node-id", code: 1, want: "not a UUID"},
		{corruptFile: "serf/local.keyring", code: 1, want: "keyring"},
		{text: "server = true", corruptFile: "raft/raft.db", code: 1, want: "Consul server"},
		{text: `watches = [{ type = "checks", service = "a", state = "critical", args = ["true"] }]`, want: "not both"},
	} {
		data := t.TempDir()
		if c.corruptFile != "" {
			putFile(t, data, c.corruptFile, "corrupt")
		}
		file := putFile(t, t.TempDir(), "a.hcl", fmt.Sprintf("data_dir = %q\n%s", data, c.text))
		cmd := process.Praetor(t, "validate", file)
		d.enter(cmd)
		if _, stderr, code := process.Run(t, cmd); code != c.code || !strings.Contains(stderr, c.want) {
			t.Errorf("%+v: exit %d, %s", c, code, stderr)
		}
		if entries, _ := os.ReadDir(data); c.corruptFile == "" && len(entries) > 0 {
			t.Errorf("%+v: validate wrote %v", c, entries)
		}
	}
}
