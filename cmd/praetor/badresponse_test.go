package main

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
)

// badResponses produce failed, truncated or unrelated responses. No command may treat
// any of them as success.
var badResponses = map[string]http.HandlerFunc{
	"an error":    func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "No cluster leader", 500) },
	"no response": func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
	"a truncated response": func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "100")
		_, _ = w.Write([]byte("true"))
	},
	"a truncated response of unknown length": func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte("true"))
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	},
	"a redirect": func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/login" {
			_, _ = w.Write([]byte("<html>log in"))
			return
		}
		http.Redirect(w, r, "/login", http.StatusMovedPermanently)
	},
	"an empty response":     func(http.ResponseWriter, *http.Request) {}, // as sent by agents of the first release
	"an unrelated web page": func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("<html>log in")) },
}

func TestNoCommandTreatsBadResponseAsSuccess(t *testing.T) {
	testdepth.SkipIfShort(t, "runs every command")
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	keys := file("keys.json", `[{"key":"a","flags":0,"value":"MQ=="}]`)
	for _, args := range [][]string{
		{"members"}, {"join", "10.0.0.1"}, {"leave"}, {"force-leave", "n1"}, {"event", "-name=x"},
		{"watch", "-type=key", "-key=a"}, {"monitor"}, {"maint"}, {"maint", "-enable"}, {"maint", "-disable", "-service=x"},
		{"kv", "get", "a"}, {"kv", "get", "-recurse", "a"}, {"kv", "get", "-keys", "a"}, {"kv", "put", "a", "1"},
		{"kv", "delete", "a"}, {"kv", "delete", "-recurse", "a"},
		{"kv", "export", "a"}, {"kv", "import", "@" + keys}, {"lock", "-try=1s", "a", "true"},
		{"history"}, {"kv", "track"}, {"kv", "track", "a"}, {"kv", "history", "a"},
		{"kv", "history", "-purge", "a"}, {"kv", "revert", "-to=1", "a"},
		{"session", "list"}, {"session", "info", "7dc8e5e6-0000-4000-8000-000000000000"}, {"session", "create"},
		{"session", "renew", "7dc8e5e6-0000-4000-8000-000000000000"}, {"session", "destroy", "7dc8e5e6-0000-4000-8000-000000000000"},
		{"services", "register", "-name=x"}, {"services", "deregister", "-id=x"},
		{"catalog", "datacenters"}, {"catalog", "nodes"}, {"catalog", "services"},
		{"operator", "raft", "list-peers"}, {"operator", "raft", "remove-peer", "-id=x"}, {"operator", "raft", "transfer-leader"},
		{"operator", "autopilot", "get-config"}, {"operator", "autopilot", "set-config", "-cleanup-dead-servers=false"},
		{"operator", "autopilot", "health"}, {"operator", "autopilot", "state"},
		{"keyring", "-list"}, {"keyring", "-install=pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s="}, {"rtt", "n1", "n2"},
		{"snapshot", "save", filepath.Join(dir, "x.snap")}, {"snapshot", "restore", keys}, {"info"}, {"reload"},
	} {
		for name, handler := range badResponses {
			if name == "an empty response" && !slices.Contains([]string{"kv", "session", "event"}, args[0]) {
				continue // an empty response is valid for many other commands
			}
			s := httptest.NewServer(handler)
			var out, stderr bytes.Buffer
			t.Setenv("CONSUL_HTTP_ADDR", s.URL)
			code := run(t.Context(), args, newStreams(strings.NewReader(""), &out, &stderr))
			if code != exitFailed || stderr.Len() == 0 {
				t.Errorf("%s: %q: exit %d\n%s%s", name, args, code, &out, &stderr)
			}
			s.Close()
		}
	}
}
