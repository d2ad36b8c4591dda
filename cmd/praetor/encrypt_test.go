package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/api"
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
func startThreeServers(t *testing.T, args ...string) []*agentProcess {
	t.Helper()
	ps := startCluster(t, 3, args...)
	for _, p := range ps {
		p.awaitMemberCount(3)
		p.awaitAllInWAN()
	}
	return ps
}

// awaitAllInWAN waits until the server sees all three servers alive in the WAN pool.
func (p *agentProcess) awaitAllInWAN() {
	p.t.Helper()
	p.awaitMembers("?wan=1", api.MemberAlive, "s1.dc1", "s2.dc1", "s3.dc1")
}

// awaitMemberCount waits until the agent sees exactly n members, all of them alive.
func (p *agentProcess) awaitMemberCount(n int) {
	p.t.Helper()
	eventually(p.t, func() string {
		ms := getJSON[[]api.Member](p, "/v1/agent/members")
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
	server.awaitLog("Encrypted: true")
	for name, args := range map[string][]string{"another-key": {"-encrypt=" + newGossipKey(t)}, "no-key": nil} {
		ip := reserveAddrs(t, 1)[0]
		p := startAgent(t, ip, append([]string{"-node=" + name, "-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir(),
			"-retry-join=" + server.ip, "-retry-interval=1s", "-retry-max=2"}, args...)...)
		if code := p.wait(); code != exitFailed {
			t.Errorf("%s: exit code %d", name, code)
		}
		if !strings.Contains(p.out.String(), "-encrypt key or version") {
			t.Errorf("%s did not log the reason:\n%s", name, p.out)
		}
	}
	server.awaitLog("different -encrypt key")
	server.awaitLog("requires encryption")
	server.awaitMemberCount(3)
	if strings.Contains(server.out.String(), key) {
		t.Error("the key is in the server's log")
	}
}

// The key is stored in the same file that Consul uses, readable only by its owner, and
// is used after a restart without the flag.
func TestStoredGossipKeyIsPrivateAndReused(t *testing.T) {
	t.Parallel()
	key := newGossipKey(t)
	ps := startThreeServers(t, "-encrypt="+key)
	file := filepath.Join(ps[1].flagValue("data-dir"), "serf", "local.keyring")
	b, err := os.ReadFile(file)
	info, _ := os.Stat(file)
	if err != nil || string(b) != `["`+key+`"]` || info.Mode().Perm() != 0o600 {
		t.Fatalf("%q, %v, %v", b, err, info)
	}
	ps[1].kill()
	// Replace -encrypt with a flag that has no effect.
	for i, a := range ps[1].args {
		if strings.HasPrefix(a, "-encrypt=") {
			ps[1].args[i] = "-log-level=info"
		}
	}
	ps[1].run()
	ps[1].awaitReady()
	for _, p := range ps {
		p.awaitMemberCount(3)
	}
}

// Encryption can be enabled in a running cluster, one agent at a time, by following the
// three steps in Consul's guide. The agents see each other throughout.
func TestEnableEncryptionInRunningCluster(t *testing.T) {
	t.Parallel()
	expectElections(t, "restarts each server in turn")
	key := newGossipKey(t)
	ps := startThreeServers(t)
	for _, step := range []string{
		`{"encrypt": %q, "encrypt_verify_incoming": false, "encrypt_verify_outgoing": false}`,
		`{"encrypt": %q, "encrypt_verify_incoming": false, "encrypt_verify_outgoing": true}`,
		`{"encrypt": %q}`,
	} {
		for _, p := range ps {
			file := filepath.Join(p.flagValue("data-dir"), "encrypt.json")
			if err := os.WriteFile(file, fmt.Appendf(nil, step, key), 0o600); err != nil {
				t.Fatal(err)
			}
			p.kill()
			if p.args[len(p.args)-1] != "-config-file="+file {
				p.args = append(p.args, "-config-file="+file)
			}
			p.run()
			p.awaitReady()
			for _, other := range ps {
				other.awaitMemberCount(3)
			}
			p.mustDo(200, "PUT", "/v1/kv/a", step)
		}
	}
	for _, p := range ps {
		p.awaitLog("Encrypted: true")
		p.awaitPlaintext(false)
	}
}

// keyring runs the keyring command against the agent and returns its output and exit
// code.
func (p *agentProcess) keyring(args ...string) (out string, code int) {
	p.t.Helper()
	stdout, stderr, code := runCLI(p.t, append([]string{"keyring", "-http-addr=" + p.ip + ":8500"}, args...)...)
	return stdout + stderr, code
}

// The test rotates keys twice, once through a client and once through a server. No
// message may be dropped because of its key, and a restart must change nothing.
func TestKeyRotationInRunningCluster(t *testing.T) {
	t.Parallel()
	old := newGossipKey(t)
	servers := startThreeServers(t, "-encrypt="+old)
	ps := append(servers, startClient(t, servers[0].ip, "-encrypt="+old).awaitReady())
	for _, p := range ps {
		p.awaitMemberCount(4)
	}
	for i := range 2 {
		p, key := ps[(3+i)%4], newGossipKey(t)
		for _, step := range []string{"-install=" + key, "-use=" + key, "-remove=" + old} {
			if out, code := p.keyring(step); code != 0 {
				t.Fatalf("%.10s: %s", step, out)
			}
		}
		out, code := p.keyring("-list")
		if want := fmt.Sprintf("\ndc1 (LAN):\n  %s [4/4], primary on 4\n\nWAN:\n  %s [3/3], primary on 3\n", key, key); code != 0 || !strings.HasSuffix(out, want) {
			t.Errorf("got %q, want suffix %q", out, want)
		}
		old = key
	}
	// After the loop, old holds the newest key.
	checkKeyFile := func(p *agentProcess, file string) {
		t.Helper()
		if b, err := os.ReadFile(filepath.Join(p.flagValue("data-dir"), "serf", file)); string(b) != `["`+old+`"]` {
			t.Errorf("%s stores %q in %s (error %v), want only the newest key", p.ip, b, file, err)
		}
	}
	for i, p := range ps {
		if checkKeyFile(p, "local.keyring"); i < 3 {
			checkKeyFile(p, "remote.keyring")
		}
	}
	ps[2].kill()
	ps[2].run()
	ps[2].awaitReady()
	for _, p := range ps {
		p.awaitMemberCount(4)
		p.awaitWrite("/v1/kv/a")
		if strings.Contains(p.out.String(), "dropped") {
			t.Errorf("%s dropped gossip:\n%s", p.ip, p.out)
		}
	}
}

// Removing the primary key and using a key that some members lack are both rejected,
// and change nothing.
func TestUnsafeKeyChangeIsRejected(t *testing.T) {
	t.Parallel()
	old, key := newGossipKey(t), newGossipKey(t)
	ps := startThreeServers(t, "-encrypt="+old)
	checkRejected := func(p *agentProcess, step string, reasons ...string) {
		t.Helper()
		out, code := p.keyring(step)
		for _, reason := range append(reasons, "nothing was changed") {
			if code != 1 || !strings.Contains(out, reason) {
				t.Errorf("%.10s: exit %d, no %q in %s", step, code, reason, out)
			}
		}
		if strings.Contains(out, step[strings.Index(step, "=")+1:]) {
			t.Errorf("the error reveals the key: %s", out)
		}
	}
	checkRejected(ps[0], "-remove="+old, "3/3 nodes", "s2: the key is the primary key")
	checkRejected(ps[0], "-use="+key, "3/3 nodes", "s3: the key is not installed")

	// Simulate a member that was down and still has the old keyring.
	if out, code := ps[0].keyring("-install=" + key); code != 0 {
		t.Fatal(out)
	}
	ps[2].kill()
	file := filepath.Join(ps[2].flagValue("data-dir"), "serf", "local.keyring")
	if err := os.WriteFile(file, fmt.Appendf(nil, "[%q]", old), 0o600); err != nil {
		t.Fatal(err)
	}
	ps[2].run()
	for _, p := range ps {
		p.awaitReady().awaitMemberCount(3)
		p.awaitAllInWAN()
	}
	checkRejected(ps[1], "-use="+key, "1/3 nodes", "s3: the key is not installed")
	for _, step := range []string{"-install=" + key, "-use=" + key, "-remove=" + old} {
		if out, code := ps[1].keyring(step); code != 0 {
			t.Fatalf("%.10s: %s", step, out)
		}
	}
}

// A server that missed a key rotation can rejoin with the new key in its configuration,
// even though its keyring file has only the old key.
func TestServerRejoinsAfterMissingKeyRotation(t *testing.T) {
	t.Parallel()
	old, key := newGossipKey(t), newGossipKey(t)
	gossip := filepath.Join(t.TempDir(), "gossip.json")
	if err := os.WriteFile(gossip, []byte(fastGossip), 0o600); err != nil {
		t.Fatal(err)
	}
	ps := startThreeServers(t, "-config-file="+gossip, fastWANGossip, "-encrypt="+old)
	// A key change covers the WAN pool too, so both pools must agree on which members
	// are down.
	offline := ps[2]
	offline.kill()
	ps[0].awaitMembers("", api.MemberFailed, "s3")
	ps[0].awaitMembers("?wan=1", api.MemberFailed, "s3.dc1")
	file := filepath.Join(t.TempDir(), "new.key")
	if err := os.WriteFile(file, []byte(key+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []string{"-install=@" + file, "-use=" + key} {
		if out, code := ps[0].keyring(step); code != 0 || !strings.Contains(out, "unreachable: s3") {
			t.Fatalf("%.10s: %s", step, out)
		}
	}
	if out, code := ps[0].keyring("-remove=" + old); code != 1 || !strings.Contains(out, "s3: failed, not reached") {
		t.Fatalf("-remove: exit %d: %s", code, out)
	}
	offline.args = append(offline.args, "-encrypt="+key)
	offline.run()
	for _, p := range ps {
		p.awaitMemberCount(3)
	}
	ps[0].awaitAllInWAN()
	if out, code := ps[0].keyring("-remove=" + old); code != 0 {
		t.Errorf("-remove with all members back: %s", out)
	}
}

// Without encryption there is no keyring, and no command enables encryption by
// accident.
func TestNoKeyringWithoutEncryption(t *testing.T) {
	t.Parallel()
	ip := reserveAddrs(t, 1)[0]
	p := startAgent(t, ip, "-dev", "-bind="+ip, "-client="+ip).awaitReady()
	for _, step := range []string{"-list", "-install=" + newGossipKey(t)} {
		if out, code := p.keyring(step); code != 1 || !strings.Contains(out, "gossip is not encrypted in this cluster") {
			t.Errorf("%.10s: exit %d: %s", step, code, out)
		}
	}
}
