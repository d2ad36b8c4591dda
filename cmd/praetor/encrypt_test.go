package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"praetor/api"
	"praetor/internal/dev/process"
)

// newGossipKey generates a gossip key with the keygen command.
func newGossipKey(t *testing.T) string {
	t.Helper()
	out, stderr, code := runCLI(t, "keygen")
	// 32 bytes take 44 characters in base64.
	if code != 0 || len(strings.TrimSpace(out)) != 44 {
		t.Fatalf("keygen: %q, %q, %d", out, stderr, code)
	}
	return strings.TrimSpace(out)
}

// startThreeServers starts three servers with args and waits until each sees three live
// members in both pools. A key change covers only the members that a server knows.
func startThreeServers(t *testing.T, args ...string) process.Cluster {
	t.Helper()
	ps := process.StartCluster(t, 3, args...)
	for _, p := range ps {
		awaitMemberCount(p, 3)
		awaitMembers(p, "?wan=1", api.MemberAlive, "s1.dc1", "s2.dc1", "s3.dc1")
	}
	return ps
}

// awaitMemberCount waits until the agent sees exactly n members, all of them alive.
func awaitMemberCount(p *process.Agent, n int) {
	p.T.Helper()
	process.Eventually(p.T, func() string {
		ms := process.GetJSON[[]api.Member](p, "/v1/agent/members")
		for _, m := range ms {
			if m.Status != api.MemberAlive {
				return fmt.Sprintf("%s is %v", m.Name, m.Status)
			}
		}
		if len(ms) != n {
			return fmt.Sprintf("%d members, want %d", len(ms), n)
		}
		return ""
	})
}

// An agent with the wrong key or no key cannot join, and logs the reason.
func TestAgentWithWrongKeyCannotJoin(t *testing.T) {
	t.Parallel()
	key := newGossipKey(t)
	server := startThreeServers(t, "-encrypt="+key)[0]
	server.AwaitLog("Encrypted: true")
	for name, args := range map[string][]string{"another-key": {"-encrypt=" + newGossipKey(t)}, "no-key": nil} {
		p := process.StartAgent(t, append([]string{"-node=" + name,
			"-retry-join=" + server.IP, "-retry-interval=1s", "-retry-max=2"}, args...)...)
		if code := p.Wait(t); code != exitFailed {
			t.Errorf("%s: exit code %d", name, code)
		}
		if !strings.Contains(p.Output(), "-encrypt key or version") {
			t.Errorf("%s did not log the reason:\n%s", name, p.Output())
		}
	}
	server.AwaitLog("different -encrypt key")
	server.AwaitLog("requires encryption")
	awaitMemberCount(server, 3)
	if strings.Contains(server.Output(), key) {
		t.Error("the key is in the server's log")
	}
}

// The key is stored in the same file that Consul uses, readable only by its owner, and
// is used after a restart without the flag.
func TestStoredGossipKeyIsPrivateAndReused(t *testing.T) {
	t.Parallel()
	key := newGossipKey(t)
	ps := startThreeServers(t, "-encrypt="+key)
	file := filepath.Join(ps[1].Flag("data-dir"), "serf", "local.keyring")
	b, err := os.ReadFile(file)
	info, _ := os.Stat(file)
	if err != nil || string(b) != `["`+key+`"]` || info.Mode().Perm() != 0o600 {
		t.Fatalf("%q, %v, %v", b, err, info)
	}
	ps[1].Kill()
	// Replace -encrypt with a flag that has no effect.
	for i, a := range ps[1].Args {
		if strings.HasPrefix(a, "-encrypt=") {
			ps[1].Args[i] = "-log-level=info"
		}
	}
	ps[1].Start()
	ps[1].AwaitReady()
	for _, p := range ps {
		awaitMemberCount(p, 3)
	}
}

// runKeyring runs the keyring command against the agent and returns its output and exit
// code.
func runKeyring(p *process.Agent, args ...string) (out string, code int) {
	p.T.Helper()
	stdout, stderr, code := runCLI(p.T, append([]string{"keyring", p.AddrFlag()}, args...)...)
	return stdout + stderr, code
}

// The fault tests cover what a key rotation does to the cluster. This test covers what the
// command prints and stores: for unsafe changes, for a rotation, and with a member down.
func TestKeyringCommand(t *testing.T) {
	t.Parallel()
	old, key, next := newGossipKey(t), newGossipKey(t), newGossipKey(t)
	d := &workDir{t: t, dir: t.TempDir()}
	ps := startThreeServers(t, d.write("gossip.json", fastGossip), fastWANGossip, "-encrypt="+old)
	expect := func(wantCode int, step string, texts ...string) {
		t.Helper()
		out, code := runKeyring(ps[0], step)
		missing := func(text string) bool { return !strings.Contains(out, text) }
		if code != wantCode || slices.ContainsFunc(texts, missing) {
			t.Fatalf("%.10s: exit %d, want %d and %q in %s", step, code, wantCode, texts, out)
		}
		if code != 0 && (strings.Contains(out, old) || strings.Contains(out, key)) {
			t.Errorf("the error reveals a key: %s", out)
		}
	}
	expect(1, "-remove="+old, "3/3 nodes", "s2: the key is the primary key", "nothing was changed")
	expect(1, "-use="+key, "3/3 nodes", "s3: the key is not installed", "nothing was changed")
	expect(0, "-install="+key)
	expect(0, "-use="+key)
	expect(0, "-remove="+old)
	expect(0, "-list", fmt.Sprintf("\ndc1 (LAN):\n  %s [3/3], primary on 3\n\nWAN:\n  %[1]s [3/3], primary on 3\n", key))
	for _, p := range ps {
		for _, file := range []string{"local.keyring", "remote.keyring"} {
			if b, err := os.ReadFile(filepath.Join(p.Flag("data-dir"), "serf", file)); string(b) != `["`+key+`"]` {
				t.Errorf("%s stores %q in %s (error %v), want only the newest key", p.IP, b, file, err)
			}
		}
	}

	// A key change covers the WAN pool too, so both pools must agree on who is down.
	ps[2].Kill()
	awaitMembers(ps[0], "", api.MemberFailed, "s3")
	awaitMembers(ps[0], "?wan=1", api.MemberFailed, "s3.dc1")
	d.write("next.key", next, "")
	expect(0, "-install=@"+d.path("next.key"), "unreachable: s3")
	expect(0, "-use="+next, "unreachable: s3")
	expect(1, "-remove="+key, "s3: failed, not reached")
}

// Without encryption there is no keyring, and no command enables encryption by
// accident.
func TestNoKeyringWithoutEncryption(t *testing.T) {
	t.Parallel()
	p := process.StartAgent(t, "-dev").AwaitReady()
	for _, step := range []string{"-list", "-install=" + newGossipKey(t)} {
		if out, code := runKeyring(p, step); code != 1 || !strings.Contains(out, "gossip is not encrypted in this cluster") {
			t.Errorf("%.10s: exit %d: %s", step, code, out)
		}
	}
}
