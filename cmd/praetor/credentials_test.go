package main

import (
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEmptyCredentialNeverFallsBack(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `["sent <%s>"]`, r.Header.Get("X-Consul-Token"))
		if r.Method != http.MethodGet {
			t.Errorf("unexpected request %s %s", r.Method, r.URL)
		}
	}))
	defer agent.Close()
	t.Setenv("CONSUL_HTTP_ADDR", agent.URL)
	empty := filepath.Join(t.TempDir(), "empty")
	if err := os.WriteFile(empty, []byte("\xef\xbb\xbf\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ file, token, line, want string }{
		{"", "root", "kv get -keys -token-file=" + empty, "is empty"},
		{"", "", "kv get -keys -token=root -token-file=" + empty, "is empty"},
		{empty, "root", "kv get -keys", "is empty"},
		{empty + "x", "root", "kv get -keys", "no such file"},
		{"", "root", "kv get -keys -token=", "-token is empty"},
		{"", "root", "kv get -keys -token-file=", "-token-file is empty"},
		{"", "root", "lock -token-file=" + empty + " a true", "is empty"},
		{"", "root", "watch -type=nodes -token=", "is empty"},
		{"", "root", "acl set-agent-token dns @" + empty, "is empty"},
		{"", "root", "acl set-agent-token dns -", "is empty"},
		{empty, "", "login -method=m -token-sink-file=" + empty + " -bearer-token-file=" + empty, "-bearer-token-file: the file"},
		{"", "", "kv get -keys -token=", "sent <anonymous>"},
		{"", "", "kv get -keys", "sent <>"},
		{"", "root", "kv get -keys", "sent <root>"},
		{empty, "root", "kv get -keys -token-file= -token=own", "sent <own>"},
	} {
		t.Setenv("CONSUL_HTTP_TOKEN_FILE", c.file)
		t.Setenv("CONSUL_HTTP_TOKEN", c.token)
		if stdout, stderr, code := runCLI(t, strings.Fields(c.line)...); !strings.Contains(stdout+stderr, c.want) ||
			(code == 0) != strings.HasPrefix(c.want, "sent") {
			t.Errorf("%+v: exit %d, %s%s", c, code, stdout, stderr)
		}
	}
}

func TestEnvironmentNeverOverridesTLSFlag(t *testing.T) {
	for _, name := range []string{"CONSUL_CACERT", "CONSUL_CLIENT_CERT", "CONSUL_CLIENT_KEY"} {
		t.Setenv(name, filepath.Join(t.TempDir(), "never-read"))
	}
	var f tlsOptions
	fs := flag.NewFlagSet("", flag.PanicOnError)
	f.register(fs)
	fs.Parse([]string{"-ca-path=", "-client-cert=", "-client-key="})
	if c, err := f.config(fs); err != nil || c == nil || c.RootCAs == nil || c.Certificates != nil {
		t.Errorf("want no certificate and no trusted CA: %+v, %v", c, err)
	}
}

func TestCertCreateWarnsAboutServerName(t *testing.T) {
	d := newCADir(t)
	for name, want := range map[string]bool{
		"*.dc1.consul": true, "Server.dc2.consul": true, "*.service.dc1.example": false, "web.dc1.consul": false,
	} {
		if out := d.expect(0, "Saved", "tls cert create -client -additional-dnsname="+name); strings.Contains(out,
			"act as a server") != want {
			t.Errorf("%s: %s", name, out)
		}
	}
}

func TestDeniedWatchIsLogged(t *testing.T) {
	d := newCADir(t)
	d.write("watch.hcl", `acl { enabled = true, default_policy = "deny" }`, `watches = [{ type = "key", key = "a", args = ["true"] }]`)
	startSingleServer(t, "-config-file="+d.path("watch.hcl")).AwaitLog("a watch is denied")
}
