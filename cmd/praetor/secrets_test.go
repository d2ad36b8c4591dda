package main

import (
	"encoding/base64"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/internal/dev/process"
)

// Every secret in this configuration contains "sesame". The checks' target requires the
// secrets and echoes everything it receives.
const secretsConfig = `
enable_debug = true
enable_local_script_checks = true
check_update_interval = "0s"
retry_join = ["provider=aws secret_access_key=sesame-cloud"]
telemetry { circonus_api_token = "sesame-metrics" }
http_config { response_headers { X-Api-Key = "sesame-response" } }
checks = [
  { name = "echo", interval = "1s", http = "http://me:sesame-url@HOST/echo?full=1&token=sesame-query&k=sesame42", token = "sesame-check",
    method = "POST", body = "{\"password\": \"sesame-body\"}", header { X-Gate = ["sesame-header"] } },
  { name = "redirect", interval = "1s", http = "http://HOST/away" },
  { name = "unfollowed", interval = "1s", http = "http://HOST/away", disable_redirects = true },
  { name = "script", interval = "1s", args = ["echo", "--password", "sesame-arg", "db://me:sesame-dsn@db"] },
]
watches = [
  { type = "nodes", http_handler_config { path = "http://me:sesame-watch@HOST/hooks/sesame-path" } },
  { type = "nodes", args = ["echo", "--token", "sesame-handler"] },
]
`

func secretsTarget(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	_, password, _ := r.BasicAuth()
	switch {
	case r.URL.Path == "/away":
		http.Redirect(w, r, "ftp://me:sesame-away@127.0.0.1/?api_key=sesame-key", http.StatusFound)
	case password == "sesame-url" && r.URL.Query().Get("token") == "sesame-query" && r.Header.Get("X-Gate") == "sesame-header":
		fmt.Fprintln(w, r.URL, r.Header, password, string(body))
	default:
		w.WriteHeader(http.StatusForbidden)
	}
}

func TestAgentOutputContainsNoSecrets(t *testing.T) {
	t.Parallel()
	target := httptest.NewServer(http.HandlerFunc(secretsTarget))
	defer target.Close()
	host, dir := target.Listener.Addr().String(), t.TempDir()
	file := filepath.Join(dir, "agent.hcl")
	write := func(text string) {
		if err := os.WriteFile(file, []byte(strings.ReplaceAll(text, "HOST", host)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	basicAuth := base64.StdEncoding.EncodeToString([]byte("me:sesame-url"))
	checkNoSecret := func(where, text string) {
		t.Helper()
		if strings.Contains(text, "sesame") || strings.Contains(text, basicAuth) {
			t.Errorf("%s contains a secret:\n%s", where, text)
		}
	}
	write(secretsConfig)
	p := process.StartAgent(t, "-server", "-bootstrap", "-node=n1", "-data-dir="+filepath.Join(dir, "data"),
		"-log-level=trace", "-config-file="+file, "-hcl", `acl { tokens { default = "sesame-flag" } }`).AwaitReady()
	p.MustDo(200, "PUT", "/v1/agent/check/register?token=sesame-request", `{"Name": "api", "Interval": "1s",
		"HTTP": "http://me:sesame-url@`+host+`/echo?token=sesame-query", "Header": {"X-Gate": ["sesame-header"]}}`)
	p.Kill() // the API-registered check must reload its secrets from the data directory
	checkNoSecret("the first log", p.Output())
	p.Start().AwaitReady()
	process.Eventually(t, func() string {
		checks := p.MustDo(200, "GET", "/v1/health/node/n1", "").Body + p.Output()
		for _, want := range []string{
			"full=1", "/echo?token=***: 200 OK", "unsupported protocol", "302 Found",
			"db://", "watch handler failed", "watch handler finished",
		} {
			if !strings.Contains(checks, want) {
				return want + " is missing from " + checks
			}
		}
		return ""
	})
	for _, path := range []string{"/v1/health/state/any", "/v1/agent/checks", "/v1/agent/self", "/debug/pprof/cmdline"} {
		checkNoSecret(path, p.MustDo(200, "GET", path, "").Body)
	}
	for _, field := range []string{`"HTTP": "me:sesame@db/"`, `"TCP": "db://me:sesame@db:1"`, `"Timeout": "http://me:sesame@db"`} {
		checkNoSecret("an error", p.MustDo(400, "PUT", "/v1/agent/check/register", `{"Name": "bad", "Interval": "1s", `+field+`}`).Body)
	}
	write(`acl { tokens { agnet = "sesame-reload" } }`)
	_, stderr, _ := runCLI(t, "reload", p.AddrFlag())
	if checkNoSecret("the reload error", stderr); !strings.Contains(stderr, "agnet") {
		t.Errorf("the reload error does not mention the invalid key: %s", stderr)
	}
	archive := filepath.Join(dir, "debug")
	mustSucceed(t, "", "debug", p.AddrFlag(), "-duration=1s", "-archive=false", "-output="+archive)
	fs.WalkDir(os.DirFS(archive), ".", func(name string, _ fs.DirEntry, _ error) error {
		b, _ := os.ReadFile(filepath.Join(archive, name)) // fails harmlessly for directories
		checkNoSecret(name, string(b))
		return nil
	})
	checkNoSecret("the log", p.Output())

	const stored = "http://me:sesame@db/?token=sesame"
	p.MustDo(200, "PUT", "/v1/catalog/register",
		`{"Node": "ext", "Address": "127.0.0.1", "Check": {"Name": "db", "Definition": {"HTTP": "`+stored+`"}}}`)
	if got := p.MustDo(200, "GET", "/v1/health/node/ext", "").Body; !strings.Contains(got, stored) {
		t.Errorf("the definition for an external monitor has changed: %s", got)
	}
}
