package main

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Scripts written for Consul pass these flags to any command.
func TestEveryCommandAcceptsCommonFlags(t *testing.T) {
	for _, c := range commands() {
		if c.local || c.runRaw != nil {
			continue
		}
		args := strings.Fields(c.name)
		for _, o := range []string{
			"ca-file", "ca-path", "client-cert", "client-key", "tls-server-name", "namespace", "partition",
			"http-addr", "token", "token-file", "datacenter",
		} {
			args = append(args, "-"+o+"=default")
		}
		var stderr strings.Builder
		if code := run(t.Context(), append(args, "-stale", "-h"), newStreams(nil, io.Discard, &stderr)); code != 0 {
			t.Errorf("%s: exit %d, %s", c.name, code, &stderr)
		}
	}
}

func TestCommandVerifiesAgentCertificate(t *testing.T) {
	agent := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, `["x/a"]`)
	}))
	agent.Config.ErrorLog = log.New(io.Discard, "", 0) // silence the expected handshake errors
	agent.StartTLS()
	defer agent.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: agent.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		options []string
		want    string
	}{
		{nil, "certificate"},
		{[]string{"-ca-file=" + ca}, "x/a\n"},
		{[]string{"-ca-path=" + filepath.Dir(ca)}, "x/a\n"},
		{[]string{"-ca-file=" + ca, "-tls-server-name=other.example"}, "not other.example"},
		{[]string{"-ca-file=" + ca + "x"}, "no such file"},
		{[]string{"-client-cert=" + ca}, "-client-cert and -client-key"},
	} {
		args := append([]string{"kv", "get", "-http-addr=" + agent.URL}, test.options...)
		if stdout, stderr, _ := runCLI(t, append(args, "-keys", "x/")...); !strings.Contains(stdout+stderr, test.want) {
			t.Errorf("%q: got %s%s, want %q", test.options, stdout, stderr, test.want)
		}
	}
}

func TestWriteToNamespaceIsRejected(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("unexpected request %s %s", r.Method, r.URL)
	}))
	defer agent.Close()
	t.Setenv("CONSUL_NAMESPACE", "team")
	_, stderr, code := runCLI(t, "kv", "put", "-http-addr="+agent.URL, "a", "b")
	if code != 1 || !strings.Contains(stderr, `cannot use namespace "team"`) {
		t.Errorf("exit %d, %s", code, stderr)
	}
}
