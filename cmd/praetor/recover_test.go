package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Two of three servers are lost for good. The tests of docs run the steps of
// docs/manual/recover.md. This test does what operators of Consul are used to,
// and makes likely mistakes.
func TestOneOfThreeServersIsLeft(t *testing.T) {
	t.Parallel()
	expectElections(t, "kills every server")
	ps := cluster(t, 3)
	left := ps[0]
	dir := left.option("data-dir")
	left.must(200, "PUT", "/v1/kv/precious", "data")
	if _, stderr, code := cli(t, "operator", "raft", "recover", "-yes", "-data-dir="+dir); code != 1 || !strings.Contains(stderr, "in use by another process") {
		t.Errorf("while the server runs: exit %d: %s", code, stderr)
	}
	for _, p := range ps {
		p.kill()
	}
	if _, stderr, code := cli(t, "operator", "raft", "recover", "-data-dir="+dir); code != 1 || !strings.Contains(stderr, "nothing was changed") {
		t.Errorf("without an answer: exit %d: %s", code, stderr)
	}
	if _, stderr, code := cli(t, "operator", "raft", "recover", "-yes", "-data-dir="+t.TempDir()); code != 1 || !strings.Contains(stderr, "there is no log in it") {
		t.Errorf("in an empty directory: exit %d: %s", code, stderr)
	}

	backup := filepath.Join(t.TempDir(), "left.snap")
	if stdout, stderr, code := cli(t, "operator", "raft", "recover", "-data-dir="+dir, "-save="+backup); code != 0 || !strings.Contains(stdout, "Saved and verified") {
		t.Errorf("with -save: exit %d: %s%s", code, stdout, stderr)
	}

	file := filepath.Join(dir, "raft", "peers.json")
	peers := func(text string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	unknown := ownAddrs(t, 1)[0] + ":8300"
	peers(fmt.Sprintf("[%q]", unknown))
	left.run()
	if code := left.exit(); code == 0 || !strings.Contains(left.out.String(), "the log knows no server at "+unknown) {
		t.Errorf("with a wrong address: exit %d:\n%s", code, left.out)
	}
	peers(fmt.Sprintf(`["%s:8300"]`, left.ip))
	left.run()
	if got := left.ready().must(200, "GET", "/v1/kv/precious?raw", "").body; got != "data" {
		t.Errorf("the key is %q", got)
	}

	newcomer(t, ownAddrs(t, 1)[0], "s4", left)
	becomes(t, left, "s1", "s4")
	if _, err := os.Stat(file); err == nil {
		t.Error("the file is still there, for the next start")
	}
	left.must(200, "DELETE", "/v1/kv/precious", "")
	if _, stderr, code := cli(t, "snapshot", "restore", "-http-addr="+left.ip+":8500", backup); code != 0 {
		t.Fatalf("restore what -save wrote: exit %d: %s", code, stderr)
	}
	left.must(200, "GET", "/v1/kv/precious", "")
}
