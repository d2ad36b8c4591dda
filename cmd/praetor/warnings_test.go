package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The agent says where its web UI is, warns about syntax that it does not support, and
// gives debug what happened before the recording.
func TestAgentHintsAndDebugArchive(t *testing.T) {
	t.Parallel()
	p := startDevAgent(t, `-hcl=acl { enabled = true, default_policy = "allow", tokens { initial_management = "root" } }`)
	if w := p.MustDo(200, "PUT", "/v1/kv/a?ttl=10s", "1").Header.Get("Warning"); !strings.Contains(w, "keys do not expire") {
		t.Errorf("?ttl: Warning = %q", w)
	}
	addr := "-http-addr=" + p.IP
	_, stderr, code := runCLI(t, "acl", "policy", "create", addr, "-token=root", "-name=p", `-rules=key "app/*" { policy = "read" }`)
	if code != 0 || !strings.Contains(stderr, "* is not a wildcard") {
		t.Errorf("wildcard: exit %d, %s", code, stderr)
	}
	if want := "Web UI: http://" + p.IP + ":8500/ui/"; !strings.Contains(p.Output(), want) {
		t.Errorf("the banner lacks %q", want)
	}
	dir := filepath.Join(t.TempDir(), "debug")
	runCLI(t, "debug", addr, "-token=root", "-capture=raft", "-archive=false", "-output="+dir)
	for file, want := range map[string]string{"raft.json": p.IP + ":8300", "autopilot.json": "FailureTolerance"} {
		if b, err := os.ReadFile(filepath.Join(dir, file)); !strings.Contains(string(b), want) {
			t.Errorf("%s: %v: %s", file, err, b)
		}
	}
}
