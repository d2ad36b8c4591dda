package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"praetor/api"
	"praetor/internal/dev/process"
)

// Commits of earlier releases. The current binary must be able to read their data and
// run in the same cluster as their agents.
const (
	firstRelease  = "5b49a2a8e18e2fe425e42dd0658a0468110b954d"
	secondRelease = "c8ec05a723e55bdd7a4104f78e66143075811bdf"
	thirdRelease  = "a62e9952f8325a6a3838763b9b02e864969188c0"
)

// forEachRelease runs a subtest for each release.
func forEachRelease(t *testing.T, test func(t *testing.T, release string)) {
	for _, release := range []string{firstRelease, secondRelease, thirdRelease} {
		t.Run(release[:7], func(t *testing.T) {
			t.Parallel()
			test(t, release)
		})
	}
}

// startRelease starts an agent with a release's binary. It does not wait for the agent.
func startRelease(t *testing.T, binary string, args ...string) *process.Agent {
	t.Helper()
	return (&process.Agent{T: t, Binary: binary, Args: args}).Start()
}

// startReleaseServer starts a single-server cluster with a release's binary.
func startReleaseServer(t *testing.T, binary string) *process.Agent {
	t.Helper()
	return startRelease(t, binary, "-server", "-bootstrap").AwaitReady()
}

// sampleDataPaths are the endpoints that return everything writeSampleData writes.
var sampleDataPaths = []string{
	"/v1/kv/app/?recurse", "/v1/catalog/node/ext", "/v1/health/node/ext", "/v1/session/list",
	"/v1/query", "/v1/operator/autopilot/configuration",
}

// writeSampleData writes data of every kind and returns the response body for each of
// sampleDataPaths.
func writeSampleData(p *process.Agent) map[string]string {
	p.T.Helper()
	p.MustDo(200, "PUT", "/v1/catalog/register", `{"Node": "ext", "Address": "10.9.9.9", "NodeMeta": {"rack": "a1"},
		"Service": {"ID": "db1", "Service": "db", "Port": 5432, "Tags": ["primary"]},
		"Check": {"CheckID": "ping", "Name": "ping", "Status": "passing", "ServiceID": "db1"}}`)
	p.MustDo(200, "PUT", "/v1/txn", `[{"KV": {"Verb": "set", "Key": "app/a", "Value": "YQ==", "Flags": 7}}, {"KV": {"Verb": "set", "Key": "app/b", "Value": "Yg=="}}]`)
	p.MustDo(200, "DELETE", "/v1/kv/app/b", "")
	var session struct{ ID string }
	resp := p.MustDo(200, "PUT", "/v1/session/create", `{"Node": "ext", "Name": "migration", "NodeChecks": ["ping"], "LockDelay": "1s"}`)
	if err := json.Unmarshal([]byte(resp.Body), &session); err != nil {
		p.T.Fatal(err)
	}
	p.MustDo(200, "PUT", "/v1/kv/app/lock?acquire="+session.ID, "held")
	p.MustDo(200, "POST", "/v1/query", `{"Name": "databases", "Service": {"Service": "db", "OnlyPassing": true}}`)
	p.MustDo(200, "PUT", "/v1/operator/autopilot/configuration", `{"MaxTrailingLogs": 300}`)
	responses := map[string]string{}
	for _, path := range sampleDataPaths {
		responses[path] = p.MustDo(200, "GET", path, "").Body
	}
	return responses
}

// awaitData waits until the server's local state contains all the data in responses.
func awaitData(p *process.Agent, responses map[string]string) {
	p.T.Helper()
	for path, want := range responses {
		separator := "?"
		if strings.Contains(path, "?") {
			separator = "&"
		}
		process.Eventually(p.T, func() string { // a restarted follower must catch up first
			got := p.MustDo(200, "GET", path+separator+"stale", "").Body
			var old, current any
			if err := errors.Join(json.Unmarshal([]byte(want), &old), json.Unmarshal([]byte(got), &current)); err != nil {
				return err.Error()
			}
			if !isJSONSubset(old, current) {
				return fmt.Sprintf("%s %s: got %s, want %s", p.IP, path, got, want)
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
	oldBinary := process.Release(t, release)
	p := startReleaseServer(t, oldBinary)
	responses := writeSampleData(p)
	snapshots := func() int {
		list, _ := filepath.Glob(filepath.Join(p.Flag("data-dir"), "raft", "*.snap"))
		return len(list)
	}
	large, args := strings.Repeat("large", 100_000), p.Args
	// Upgrade, then roll back. "" selects the current binary.
	for _, binary := range []string{"", oldBinary} {
		before := snapshots()
		process.Eventually(t, func() string {
			for range 20 { // a snapshot is due after 64 MiB
				p.MustDo(200, "PUT", "/v1/kv/large", large)
			}
			if snapshots() == before {
				return "there is no new snapshot"
			}
			return ""
		})
		p.MustDo(200, "PUT", "/v1/kv/last", binary)
		p.Kill()
		p.Binary, p.Args = binary, slices.Concat(args, keepRollbackPossible(binary))
		awaitData(p.Start().AwaitReady(), responses)
		if got := p.MustDo(200, "GET", "/v1/kv/last?raw", "").Body; got != binary {
			t.Errorf("last wrote %q, but read %q", binary, got)
		}
	}
}

// This test restores a backup using a feature that the first release lacks. The first
// release must then reject the log without corrupting it, and must accept the backup in
// a new cluster.
func TestDowngradeToFirstReleaseFromBackup(t *testing.T) {
	t.Parallel()
	oldBinary, p := process.Release(t, firstRelease), startSingleServer(t)
	p.MustDo(200, "PUT", "/v1/kv/app/a", "kept")
	saved := p.MustDo(200, "GET", "/v1/snapshot", "").Body
	p.MustDo(200, "PUT", "/v1/snapshot", saved)
	p.AwaitLog("downgrading to an older level is no longer possible")
	saved = p.MustDo(200, "GET", "/v1/snapshot?format=1", "").Body
	p.Kill()
	p.Binary = oldBinary
	p.Start()
	if code := p.Wait(t); code == 0 || !strings.Contains(p.Output(), "upgrade this server") {
		t.Errorf("the first release exited with %d:\n%s", code, p.Output())
	}
	p.Binary = ""
	p.Start().AwaitReady().MustDo(200, "GET", "/v1/kv/app/a", "")
	p.Kill()

	p = startReleaseServer(t, oldBinary)
	p.MustDo(200, "PUT", "/v1/snapshot", saved)
	if got := p.MustDo(200, "GET", "/v1/kv/app/a?raw", "").Body; got != "kept" {
		t.Errorf("the first release restored %q", got)
	}
}

// By default, the history starts when the last server is upgraded. The old release can
// then no longer open the data, but can still save and restore backups.
func TestHistoryStartsAfterUpgrade(t *testing.T) {
	t.Parallel()
	oldBinary := process.Release(t, secondRelease)
	p, backup := startReleaseServer(t, oldBinary), filepath.Join(t.TempDir(), "backup.snap")
	snapshot := func(verb, file string) {
		cmd := exec.Command(oldBinary, "snapshot", verb, p.AddrFlag(), file)
		if _, stderr, code := process.Run(t, cmd); code != 0 {
			t.Fatalf("snapshot %s: exit %d: %s", verb, code, stderr)
		}
	}
	p.MustDo(200, "PUT", "/v1/kv/app/a", "kept")
	p.RestartWith("")
	p.AwaitLog("the log now contains commands of level 5")
	snapshot("save", backup)
	p.Kill()
	p.Binary = oldBinary
	p.Start()
	if code := p.Wait(t); code == 0 || !strings.Contains(p.Output(), "upgrade this server") {
		t.Errorf("the old release exited with %d:\n%s", code, p.Output())
	}
	p = startReleaseServer(t, oldBinary)
	snapshot("restore", backup)
	if got := p.MustDo(200, "GET", "/v1/kv/app/a?raw", "").Body; got != "kept" {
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
	process.ExpectElections(t, "restarts every server and transfers leadership")
	forEachRelease(t, testUpgradeAndRollback)
}

func testUpgradeAndRollback(t *testing.T, release string) {
	oldBinary := process.Release(t, release)
	key := "-encrypt=" + newGossipKey(t)
	// An election must not interrupt writeSampleData, which is not idempotent. The first
	// release has no -hcl flag, so it needs the setting of process.SlowElections in a file.
	slow := "-config-file=" + putFile(t, t.TempDir(), "slow.json", `{"performance": {"raft_multiplier": 5}}`)
	ps := process.NewCluster(t, oldBinary, 3).Start(key, slow)
	client := startRelease(t, oldBinary, key, "-node=c1", "-retry-join="+ps[0].IP).AwaitReady()
	client.MustDo(200, "PUT", "/v1/agent/service/register", `{"Name": "web", "Port": 80}`)
	responses := writeSampleData(ps[0])
	args := [][]string{ps[0].Args, ps[1].Args, ps[2].Args}
	ps[0].RestartWith("")
	if release == firstRelease { // later releases change all indexes in a restore
		saved := ps[0].MustDo(200, "GET", "/v1/snapshot", "").Body
		ps[0].MustDo(200, "PUT", "/v1/snapshot", saved) // uses the format that the first release supports
	}
	for _, p := range ps {
		awaitData(p, responses)
	}
	w := startWriter(ps)
	makeLeader := func(p *process.Agent) {
		t.Helper()
		process.Eventually(t, func() string {
			p.Do("PUT", "/v1/operator/raft/transfer-leader?id="+nodeID(p), "")
			if ps.AwaitLeader() != p {
				return p.IP + " is not the leader"
			}
			return ""
		})
		w.awaitWrites(t, 10)
		client.MustDo(200, "PUT", "/v1/kv/led-by", p.IP)
		if got := client.MustDo(200, "GET", "/v1/kv/led-by?raw&consistent", "").Body; got != p.IP {
			t.Errorf("the client agent wrote %q but read %q", p.IP, got)
		}
	}
	// Upgrade, then roll back. "" selects the current binary.
	for _, binary := range []string{"", oldBinary} {
		for i, p := range ps {
			p.Args = slices.Concat(args[i], keepRollbackPossible(binary))
			p.RestartWith(binary)
			p.AwaitResponse(200, "", "GET", "/v1/operator/autopilot/health", "") // 429 until all are healthy
			makeLeader(p)
			if i < 2 {
				makeLeader(ps[2])
			}
			awaitData(p, responses)
		}
		client.RestartWith(binary)
		for _, p := range ps {
			awaitPlaintext(p, binary == oldBinary && release == firstRelease)
			process.Eventually(t, func() string {
				if got := process.GetJSON[[]api.CatalogService](p, "/v1/catalog/service/web?stale"); len(got) != 1 {
					return fmt.Sprintf("%s knows %d instances of the client's service", p.IP, len(got))
				}
				return ""
			})
		}
	}
	w.verify(t)
}
