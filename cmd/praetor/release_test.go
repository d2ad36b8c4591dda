package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"praetor/api"
	"praetor/internal/dev/testdepth"
)

// Commits of earlier releases. The current binary must be able to read their data and
// run in the same cluster as their agents.
const (
	firstRelease  = "5b49a2a8e18e2fe425e42dd0658a0468110b954d"
	secondRelease = "c8ec05a723e55bdd7a4104f78e66143075811bdf"
	thirdRelease  = "a62e9952f8325a6a3838763b9b02e864969188c0"
)

var errNoHistory = errors.New("this clone lacks the commit of a release needed for compatibility tests: fetch it with 'git fetch --unshallow'")

// oldBinaries maps each release to a function that builds it once and returns the
// binary's path.
var oldBinaries = map[string]func() (string, error){
	firstRelease:  sync.OnceValues(func() (string, error) { return buildRelease(firstRelease) }),
	secondRelease: sync.OnceValues(func() (string, error) { return buildRelease(secondRelease) }),
	thirdRelease:  sync.OnceValues(func() (string, error) { return buildRelease(thirdRelease) }),
}

// buildRelease builds a commit from this repository's history. -trimpath lets later
// builds use the build cache.
func buildRelease(commit string) (string, error) {
	current, err := buildBinary()
	if err != nil {
		return "", err
	}
	if exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run() != nil {
		return "", errNoHistory
	}
	source := filepath.Join(filepath.Dir(current), commit)
	path := filepath.Join(source, "old-praetor")
	for _, argv := range [][]string{
		{"mkdir", source},
		{"git", "-C", "../..", "archive", "-o", source + ".tar", commit},
		{"tar", "-x", "-f", source + ".tar", "-C", source},
		{"go", "build", "-C", source, "-trimpath", "-ldflags=-w", "-o", path, "./cmd/praetor"},
	} {
		if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			return "", fmt.Errorf("%q: %v\n%s", argv, err, out)
		}
	}
	return path, nil
}

// releaseBinary returns the path of a release's binary. If the repository's history is
// missing, it skips the test, except in CI.
func releaseBinary(t *testing.T, release string) string {
	t.Helper()
	testdepth.SkipUnlessFull(t, "building a release takes half a minute of CPU time")
	binaryPath(t)
	path, err := oldBinaries[release]()
	if err == errNoHistory && os.Getenv("CI") == "" {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// forEachRelease runs a subtest for each release.
func forEachRelease(t *testing.T, test func(t *testing.T, release string)) {
	for _, release := range []string{firstRelease, secondRelease, thirdRelease} {
		t.Run(release[:7], func(t *testing.T) {
			t.Parallel()
			test(t, release)
		})
	}
}

// restartWithBinary stops an agent gracefully and restarts it with the given binary.
func (p *agentProcess) restartWithBinary(binary string) {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	if code := p.wait(); code != 0 {
		p.t.Errorf("%s exited with %d, want 0", p.ip, code)
	}
	p.binary = binary
	p.run()
	p.awaitReady()
}

// sampleDataPaths are the endpoints that return everything writeSampleData writes.
var sampleDataPaths = []string{"/v1/kv/app/?recurse", "/v1/catalog/node/ext", "/v1/health/node/ext", "/v1/session/list", "/v1/query", "/v1/operator/autopilot/configuration"}

// writeSampleData writes data of every kind and returns the response body for each of
// sampleDataPaths.
func writeSampleData(p *agentProcess) map[string]string {
	p.t.Helper()
	p.mustDo(200, "PUT", "/v1/catalog/register", `{"Node": "ext", "Address": "10.9.9.9", "NodeMeta": {"rack": "a1"},
		"Service": {"ID": "db1", "Service": "db", "Port": 5432, "Tags": ["primary"]},
		"Check": {"CheckID": "ping", "Name": "ping", "Status": "passing", "ServiceID": "db1"}}`)
	p.mustDo(200, "PUT", "/v1/txn", `[{"KV": {"Verb": "set", "Key": "app/a", "Value": "YQ==", "Flags": 7}}, {"KV": {"Verb": "set", "Key": "app/b", "Value": "Yg=="}}]`)
	p.mustDo(200, "DELETE", "/v1/kv/app/b", "")
	var session struct{ ID string }
	resp := p.mustDo(200, "PUT", "/v1/session/create", `{"Node": "ext", "Name": "migration", "NodeChecks": ["ping"], "LockDelay": "1s"}`)
	if err := json.Unmarshal([]byte(resp.body), &session); err != nil {
		p.t.Fatal(err)
	}
	p.mustDo(200, "PUT", "/v1/kv/app/lock?acquire="+session.ID, "held")
	p.mustDo(200, "POST", "/v1/query", `{"Name": "databases", "Service": {"Service": "db", "OnlyPassing": true}}`)
	p.mustDo(200, "PUT", "/v1/operator/autopilot/configuration", `{"MaxTrailingLogs": 300}`)
	responses := map[string]string{}
	for _, path := range sampleDataPaths {
		responses[path] = p.mustDo(200, "GET", path, "").body
	}
	return responses
}

// awaitData waits until the server's local state contains all the data in responses.
func (p *agentProcess) awaitData(responses map[string]string) {
	p.t.Helper()
	for path, want := range responses {
		separator := "?"
		if strings.Contains(path, "?") {
			separator = "&"
		}
		eventually(p.t, func() string { // a restarted follower must catch up first
			got := p.mustDo(200, "GET", path+separator+"stale", "").body
			var old, current any
			if err := errors.Join(json.Unmarshal([]byte(want), &old), json.Unmarshal([]byte(got), &current)); err != nil {
				return err.Error()
			}
			if !isJSONSubset(old, current) {
				return fmt.Sprintf("%s %s: got %s, want %s", p.ip, path, got, want)
			}
			return ""
		})
	}
}

// isJSONSubset reports whether current contains everything in old. It may have
// additional fields.
func isJSONSubset(old, current any) bool {
	switch old := old.(type) {
	case map[string]any:
		current, ok := current.(map[string]any)
		for name, value := range old {
			ok = ok && isJSONSubset(value, current[name])
		}
		return ok
	case []any:
		current, ok := current.([]any)
		ok = ok && len(current) == len(old)
		for i := 0; ok && i < len(old); i++ {
			ok = isJSONSubset(old[i], current[i])
		}
		return ok
	}
	return old == current
}

// keepRollbackPossible returns a flag that disables the history, which would otherwise
// start as soon as all servers are upgraded. Earlier releases do not know the setting.
func keepRollbackPossible(binary string) []string {
	if binary != "" {
		return nil
	}
	return []string{"-hcl=history { enabled = false }"}
}

// An earlier release writes a log and a snapshot that the current binary must be able
// to read, and vice versa.
func TestDataCompatibleWithEarlierReleases(t *testing.T) {
	t.Parallel()
	forEachRelease(t, testDataCompatibility)
}

func testDataCompatibility(t *testing.T, release string) {
	oldBinary, dir, ip := releaseBinary(t, release), t.TempDir(), reserveAddrs(t, 1)[0]
	p := startProcess(t, &agentProcess{t: t, ip: ip, binary: oldBinary, args: []string{"-server", "-bootstrap", "-bind=" + ip, "-client=" + ip, "-data-dir=" + dir}})
	responses := writeSampleData(p.awaitReady())
	snapshots := func() int {
		list, _ := filepath.Glob(filepath.Join(dir, "raft", "*.snap"))
		return len(list)
	}
	large, args := strings.Repeat("large", 100_000), p.args
	// Upgrade, then roll back. "" selects the current binary.
	for _, binary := range []string{"", oldBinary} {
		before := snapshots()
		eventually(t, func() string {
			for range 20 { // a snapshot is due after 64 MiB
				p.mustDo(200, "PUT", "/v1/kv/large", large)
			}
			if snapshots() == before {
				return "there is no new snapshot"
			}
			return ""
		})
		p.mustDo(200, "PUT", "/v1/kv/last", binary)
		p.kill()
		p.binary, p.args = binary, slices.Concat(args, keepRollbackPossible(binary))
		p.run()
		p.awaitReady().awaitData(responses)
		if got := p.mustDo(200, "GET", "/v1/kv/last?raw", "").body; got != binary {
			t.Errorf("last wrote %q, but read %q", binary, got)
		}
	}
}

// This test restores a backup using a feature that the first release lacks. The first
// release must then reject the log without corrupting it, and must accept the backup in
// a new cluster.
func TestDowngradeToFirstReleaseFromBackup(t *testing.T) {
	t.Parallel()
	oldBinary, dir, ip := releaseBinary(t, firstRelease), t.TempDir(), reserveAddrs(t, 1)[0]
	args := []string{"-server", "-bootstrap", "-bind=" + ip, "-client=" + ip}
	p := startAgent(t, ip, append(slices.Clip(args), "-data-dir="+dir)...).awaitReady()
	p.mustDo(200, "PUT", "/v1/kv/app/a", "kept")
	saved := p.mustDo(200, "GET", "/v1/snapshot", "").body
	p.mustDo(200, "PUT", "/v1/snapshot", saved)
	p.awaitLog("downgrading to an older level is no longer possible")
	saved = p.mustDo(200, "GET", "/v1/snapshot?format=1", "").body
	p.kill()
	p.binary = oldBinary
	p.run()
	if code := p.wait(); code == 0 || !strings.Contains(p.out.String(), "upgrade this server") {
		t.Errorf("the first release exited with %d:\n%s", code, p.out)
	}
	p.binary = ""
	p.run()
	p.awaitReady().mustDo(200, "GET", "/v1/kv/app/a", "")
	p.kill()

	p = startProcess(t, &agentProcess{t: t, ip: ip, binary: oldBinary, args: append(slices.Clip(args), "-data-dir="+t.TempDir())}).awaitReady()
	p.mustDo(200, "PUT", "/v1/snapshot", saved)
	if got := p.mustDo(200, "GET", "/v1/kv/app/a?raw", "").body; got != "kept" {
		t.Errorf("the first release restored %q", got)
	}
}

// By default, the history starts when the last server is upgraded. The old release can
// then no longer open the data, but can still save and restore backups.
func TestHistoryStartsAfterUpgrade(t *testing.T) {
	t.Parallel()
	oldBinary, ip := releaseBinary(t, secondRelease), reserveAddrs(t, 1)[0]
	start := func() *agentProcess {
		return startProcess(t, &agentProcess{t: t, ip: ip, binary: oldBinary, args: []string{"-server", "-bootstrap", "-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir()}}).awaitReady()
	}
	snapshot := func(verb, file string) {
		if out, err := exec.Command(oldBinary, "snapshot", verb, "-http-addr="+ip+":8500", file).CombinedOutput(); err != nil {
			t.Fatalf("snapshot %s: %v\n%s", verb, err, out)
		}
	}
	p, backup := start(), filepath.Join(t.TempDir(), "backup.snap")
	p.mustDo(200, "PUT", "/v1/kv/app/a", "kept")
	p.restartWithBinary("")
	p.awaitLog("the log now contains commands of level 5")
	snapshot("save", backup)
	p.kill()
	p.binary = oldBinary
	p.run()
	if code := p.wait(); code == 0 || !strings.Contains(p.out.String(), "upgrade this server") {
		t.Errorf("the old release exited with %d:\n%s", code, p.out)
	}
	p = start()
	snapshot("restore", backup)
	if got := p.mustDo(200, "GET", "/v1/kv/app/a?raw", "").body; got != "kept" {
		t.Errorf("the old release restored %q", got)
	}
}

// TestRollingUpgradeAndRollback upgrades a cluster's servers one at a time and then a
// client agent, while a client writes. It then rolls back to the old release, which
// requires the history to be disabled. Along the way, servers of each release lead
// servers of the other. The cluster has a gossip key, so current servers use TLS with
// each other.
func TestRollingUpgradeAndRollback(t *testing.T) {
	t.Parallel()
	expectElections(t, "restarts every server and transfers leadership")
	forEachRelease(t, testUpgradeAndRollback)
}

func testUpgradeAndRollback(t *testing.T, release string) {
	oldBinary := releaseBinary(t, release)
	key := "-encrypt=" + newGossipKey(t)
	// An election must not interrupt writeSampleData, which is not idempotent. The first
	// release has no -hcl flag, so it needs the setting of slowElections in a file.
	slow := "-config-file=" + putFile(t, t.TempDir(), "slow.json", `{"performance": {"raft_multiplier": 5}}`)
	ps := startClusterWithBinary(t, oldBinary, 3, key, slow)
	ip := reserveAddrs(t, 1)[0]
	client := startProcess(t, &agentProcess{t: t, ip: ip, binary: oldBinary,
		args: []string{key, "-node=c1", "-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir(), "-retry-join=" + ps[0].ip}}).awaitReady()
	client.mustDo(200, "PUT", "/v1/agent/service/register", `{"Name": "web", "Port": 80}`)
	responses := writeSampleData(ps[0])
	args := [][]string{ps[0].args, ps[1].args, ps[2].args}
	ps[0].restartWithBinary("")
	if release == firstRelease { // later releases change all indexes in a restore
		saved := ps[0].mustDo(200, "GET", "/v1/snapshot", "").body
		ps[0].mustDo(200, "PUT", "/v1/snapshot", saved) // uses the format that the first release supports
	}
	for _, p := range ps {
		p.awaitData(responses)
	}
	w := startWriter(ps)
	makeLeader := func(p *agentProcess) {
		t.Helper()
		eventually(t, func() string {
			p.do("PUT", "/v1/operator/raft/transfer-leader?id="+nodeID(p), "")
			if awaitLeader(t, ps) != p {
				return p.ip + " is not the leader"
			}
			return ""
		})
		w.awaitWrites(t, 10)
		client.mustDo(200, "PUT", "/v1/kv/led-by", p.ip)
		if got := client.mustDo(200, "GET", "/v1/kv/led-by?raw&consistent", "").body; got != p.ip {
			t.Errorf("the client agent wrote %q but read %q", p.ip, got)
		}
	}
	// Upgrade, then roll back. "" selects the current binary.
	for _, binary := range []string{"", oldBinary} {
		for i, p := range ps {
			p.args = slices.Concat(args[i], keepRollbackPossible(binary))
			p.restartWithBinary(binary)
			eventually(t, func() string {
				h, err := p.do("GET", "/v1/operator/autopilot/health", "")
				if err != nil || h.status != 200 { // 429 means that a server is not healthy
					return fmt.Sprintf("not all servers are healthy: %v %s", err, h.body)
				}
				return ""
			})
			makeLeader(p)
			if i < 2 {
				makeLeader(ps[2])
			}
			p.awaitData(responses)
		}
		client.restartWithBinary(binary)
		for _, p := range ps {
			p.awaitPlaintext(binary == oldBinary && release == firstRelease)
			eventually(t, func() string {
				if got := getJSON[[]api.CatalogService](p, "/v1/catalog/service/web?stale"); len(got) != 1 {
					return fmt.Sprintf("%s knows %d instances of the client's service", p.ip, len(got))
				}
				return ""
			})
		}
	}
	w.verify(t)
}
