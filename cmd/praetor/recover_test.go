package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/internal/dev/loopback"
	"praetor/internal/dev/process"
)

// Two of three servers are permanently lost. The docs tests run the steps in
// docs/manual/recover.md; this test follows the procedure that Consul operators know,
// including likely mistakes.
func TestRecoverFromOneSurvivingServer(t *testing.T) {
	t.Parallel()
	process.ExpectElections(t, "kills every server")
	ps := process.StartCluster(t, 3, process.SlowElections) // an election would abort the restore
	survivor := ps[0]
	dir := survivor.Flag("data-dir")
	ps[2].Kill() // the survivor is now part of every quorum, so it must have the write
	survivor.MustDo(200, "PUT", "/v1/kv/precious", "data")
	mustFail(t, "in use by another process", "operator", "raft", "recover", "-yes", "-data-dir="+dir)
	for _, p := range ps {
		p.Kill()
	}
	mustFail(t, "nothing was changed", "operator", "raft", "recover", "-data-dir="+dir)
	mustFail(t, "it contains no log", "operator", "raft", "recover", "-yes", "-data-dir="+t.TempDir())

	backup := filepath.Join(t.TempDir(), "left.snap")
	mustSucceed(t, "Saved and verified", "operator", "raft", "recover", "-data-dir="+dir, "-save="+backup)

	file := filepath.Join(dir, "raft", "peers.json")
	writePeers := func(text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	unknown := loopback.Net(t) + "1:8300"
	writePeers(fmt.Sprintf("[%q]", unknown))
	survivor.Start()
	if survivor.Wait(t) == 0 || !strings.Contains(survivor.Output(), "the log lists no server at "+unknown) {
		t.Errorf("with a wrong address: exit %d:\n%s", survivor.Wait(t), survivor.Output())
	}
	writePeers(fmt.Sprintf(`["%s:8300"]`, survivor.IP))
	survivor.Start()
	if got := survivor.AwaitReady().MustDo(200, "GET", "/v1/kv/precious?raw", "").Body; got != "data" {
		t.Errorf("value = %q, want data", got)
	}

	process.StartAgent(t, "-server", "-node=s4", "-retry-join="+survivor.IP, process.SlowElections)
	awaitVoters(t, survivor, "s1", "s4")
	if _, err := os.Stat(file); err == nil {
		t.Error("peers.json still exists and would be applied at the next start")
	}
	survivor.MustDo(200, "DELETE", "/v1/kv/precious", "")
	mustSucceed(t, "", "snapshot", "restore", survivor.AddrFlag(), backup)
	survivor.MustDo(200, "GET", "/v1/kv/precious", "")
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
		{"-yes", "the log belongs to " + id + " at " + p.IP, 1},
	} {
		stdout, stderr, code := runCLI(t, "operator", "raft", "recover", "-data-dir="+dir, c.flag)
		if out := stdout + stderr; code != c.code || !strings.Contains(out, c.want) || strings.Contains(out, "wipe") {
			t.Errorf("%s: exit %d, want %d and %q: %s", c.flag, code, c.code, c.want, out)
		}
	}
}
