package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Two of three servers are permanently lost. The docs tests run the steps in
// docs/manual/recover.md; this test follows the procedure that Consul operators know,
// including likely mistakes.
func TestRecoverFromOneSurvivingServer(t *testing.T) {
	t.Parallel()
	expectElections(t, "kills every server")
	ps := startCluster(t, 3, slowElections) // an election would abort the restore
	survivor := ps[0]
	dir := survivor.flagValue("data-dir")
	ps[2].kill() // the survivor is now part of every quorum, so it must have the write
	survivor.mustDo(200, "PUT", "/v1/kv/precious", "data")
	if _, stderr, code := runCLI(t, "operator", "raft", "recover", "-yes", "-data-dir="+dir); code != 1 || !strings.Contains(stderr, "in use by another process") {
		t.Errorf("while the server runs: exit %d: %s", code, stderr)
	}
	for _, p := range ps {
		p.kill()
	}
	if _, stderr, code := runCLI(t, "operator", "raft", "recover", "-data-dir="+dir); code != 1 || !strings.Contains(stderr, "nothing was changed") {
		t.Errorf("without confirmation: exit %d: %s", code, stderr)
	}
	if _, stderr, code := runCLI(t, "operator", "raft", "recover", "-yes", "-data-dir="+t.TempDir()); code != 1 || !strings.Contains(stderr, "it contains no log") {
		t.Errorf("in an empty directory: exit %d: %s", code, stderr)
	}

	backup := filepath.Join(t.TempDir(), "left.snap")
	if stdout, stderr, code := runCLI(t, "operator", "raft", "recover", "-data-dir="+dir, "-save="+backup); code != 0 || !strings.Contains(stdout, "Saved and verified") {
		t.Errorf("with -save: exit %d: %s%s", code, stdout, stderr)
	}

	file := filepath.Join(dir, "raft", "peers.json")
	writePeers := func(text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	unknown := reserveAddrs(t, 1)[0] + ":8300"
	writePeers(fmt.Sprintf("[%q]", unknown))
	survivor.run()
	if code := survivor.wait(); code == 0 || !strings.Contains(survivor.out.String(), "the log lists no server at "+unknown) {
		t.Errorf("with a wrong address: exit %d:\n%s", code, survivor.out)
	}
	writePeers(fmt.Sprintf(`["%s:8300"]`, survivor.ip))
	survivor.run()
	if got := survivor.awaitReady().mustDo(200, "GET", "/v1/kv/precious?raw", "").body; got != "data" {
		t.Errorf("value = %q, want data", got)
	}

	addServer(t, reserveAddrs(t, 1)[0], "s4", survivor)
	awaitVoters(t, survivor, "s1", "s4")
	if _, err := os.Stat(file); err == nil {
		t.Error("peers.json still exists and would be applied at the next start")
	}
	survivor.mustDo(200, "DELETE", "/v1/kv/precious", "")
	if _, stderr, code := runCLI(t, "snapshot", "restore", "-http-addr="+survivor.ip+":8500", backup); code != 0 {
		t.Fatalf("restoring the -save output: exit %d: %s", code, stderr)
	}
	survivor.mustDo(200, "GET", "/v1/kv/precious", "")
}

// The log of a last survivor is valuable even if its node-id file is lost.
func TestRecoverWithoutNodeID(t *testing.T) {
	t.Parallel()
	p, dir := stoppedServerWithData(t)
	file := filepath.Join(dir, "node-id")
	text, err := os.ReadFile(file)
	if err = errors.Join(err, os.Remove(file)); err != nil {
		t.Fatal(err)
	}
	id := strings.TrimSpace(string(text))
	for _, c := range []struct {
		flag, want string
		code       int
	}{
		{"-show", "may be this server", 0},
		{"-save=" + filepath.Join(t.TempDir(), "left.snap"), "Saved and verified", 0},
		{"-yes", "the log belongs to " + id + " at " + p.ip, 1},
	} {
		stdout, stderr, code := runCLI(t, "operator", "raft", "recover", "-data-dir="+dir, c.flag)
		if out := stdout + stderr; code != c.code || !strings.Contains(out, c.want) || strings.Contains(out, "wipe") {
			t.Errorf("%s: exit %d, want %d and %q: %s", c.flag, code, c.code, c.want, out)
		}
	}
}
