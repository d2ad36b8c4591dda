package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/api"
)

// newKey makes a key with the command.
func newKey(t *testing.T) string {
	t.Helper()
	out, stderr, code := cli(t, "keygen")
	if code != 0 || len(strings.TrimSpace(out)) != 44 {
		t.Fatalf("keygen: %q, %q, %d", out, stderr, code)
	}
	return strings.TrimSpace(out)
}

// startThreeServers starts three servers with the arguments and waits until all of them
// see three.
func startThreeServers(t *testing.T, args ...string) []*process {
	t.Helper()
	ps := startCluster(t, 3, args...)
	for _, p := range ps {
		p.awaitMemberCount(3)
	}
	return ps
}

// awaitMemberCount waits until the agent sees exactly that many members, all of them alive.
func (p *process) awaitMemberCount(n int) {
	p.t.Helper()
	eventually(p.t, func() string {
		ms := get[[]api.Member](p, "/v1/agent/members")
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

// An agent with another key, or without a key, cannot join, and its log says
// why.
func TestAgentWithWrongKeyCannotJoin(t *testing.T) {
	t.Parallel()
	key := newKey(t)
	server := startThreeServers(t, "-encrypt="+key)[0]
	if !strings.Contains(server.out.String(), "Encrypted: true") {
		t.Errorf("the banner does not say so:\n%s", server.out)
	}
	for name, args := range map[string][]string{"another-key": {"-encrypt=" + newKey(t)}, "no-key": nil} {
		ip := reserveAddrs(t, 1)[0]
		p := start(t, ip, append([]string{"-node=" + name, "-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir(),
			"-retry-join=" + server.ip, "-retry-interval=1s", "-retry-max=2"}, args...)...)
		if code := p.wait(); code != exitFailed {
			t.Errorf("%s: exit code %d", name, code)
		}
		if !strings.Contains(p.out.String(), "another -encrypt key or another version") {
			t.Errorf("%s is not told why:\n%s", name, p.out)
		}
	}
	for _, want := range []string{"another -encrypt key", "takes only what is"} {
		if !strings.Contains(server.out.String(), want) {
			t.Errorf("the server's log has no %q:\n%s", want, server.out)
		}
	}
	server.awaitMemberCount(3)
	if strings.Contains(server.out.String(), key) {
		t.Error("the key is in the server's log")
	}
}

// The key is stored in Consul's file, which only its owner can read, and is
// used after a restart without the flag.
func TestOnlyTheOwnerCanReadTheStoredKey(t *testing.T) {
	t.Parallel()
	key := newKey(t)
	ps := startThreeServers(t, "-encrypt="+key)
	file := filepath.Join(ps[1].flagValue("data-dir"), "serf", "local.keyring")
	b, err := os.ReadFile(file)
	info, _ := os.Stat(file)
	if err != nil || string(b) != `["`+key+`"]` || info.Mode().Perm() != 0o600 {
		t.Fatalf("%q, %v, %v", b, err, info)
	}
	ps[1].kill()
	for i, a := range ps[1].args {
		if strings.HasPrefix(a, "-encrypt=") {
			ps[1].args[i] = "-log-level=info"
		}
	}
	ps[1].run()
	ps[1].ready()
	for _, p := range ps {
		p.awaitMemberCount(3)
	}
}

// Encryption can be turned on in a running cluster, by the three steps of
// Consul's guide, one agent at a time. All agents always see each other.
func TestEncryptionCanBeTurnedOnInARunningCluster(t *testing.T) {
	t.Parallel()
	expectElections(t, "restarts each server in turn")
	key := newKey(t)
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
			p.ready()
			for _, other := range ps {
				other.awaitMemberCount(3)
			}
			p.mustDo(200, "PUT", "/v1/kv/a", step)
		}
	}
	for _, p := range ps {
		if !strings.Contains(p.out.String(), "Encrypted: true") {
			t.Errorf("%s is not encrypted at the end", p.ip)
		}
		p.awaitPlaintext(false)
	}
}

// keyring runs the keyring command at an agent and returns its output.
func (p *process) keyring(args ...string) (out string, code int) {
	p.t.Helper()
	stdout, stderr, code := cli(p.t, append([]string{"keyring", "-http-addr=" + p.ip + ":8500"}, args...)...)
	return stdout + stderr, code
}

// The test installs, uses and removes keys twice, through servers and a client.
// No message may be dropped because of its key, and a restart must change
// nothing.
func TestKeysAreRotatedWhileTheClusterRuns(t *testing.T) {
	t.Parallel()
	old := newKey(t)
	servers := startThreeServers(t, "-encrypt="+old)
	ps := append(servers, startClient(t, servers[0].ip, "-encrypt="+old).ready())
	for _, p := range ps {
		p.awaitMemberCount(4)
	}
	for _, p := range servers {
		p.awaitMembers("?wan=1", api.MemberAlive, "s1.dc1", "s2.dc1", "s3.dc1")
	}
	for i := range 2 {
		p, key := ps[(3+i)%4], newKey(t)
		for _, step := range []string{"-install=" + key, "-use=" + key, "-remove=" + old} {
			if out, code := p.keyring(step); code != 0 {
				t.Fatalf("%.10s: %s", step, out)
			}
		}
		out, code := p.keyring("-list")
		if want := fmt.Sprintf("\ndc1 (LAN):\n  %s [4/4], encrypts on 4\n\nWAN:\n  %s [3/3], encrypts on 3\n", key, key); code != 0 || !strings.HasSuffix(out, want) {
			t.Errorf("got %q, want %q at its end", out, want)
		}
		old = key
	}
	checkKeyFile := func(p *process, file string) {
		t.Helper()
		if b, err := os.ReadFile(filepath.Join(p.flagValue("data-dir"), "serf", file)); string(b) != `["`+old+`"]` {
			t.Errorf("%s keeps %q in %s, %v", p.ip, b, file, err)
		}
	}
	for i, p := range ps {
		if checkKeyFile(p, "local.keyring"); i < 3 {
			checkKeyFile(p, "remote.keyring")
		}
	}
	ps[2].kill()
	ps[2].run()
	ps[2].ready()
	for _, p := range ps {
		p.awaitMemberCount(4)
		p.awaitWrite("/v1/kv/a")
		if strings.Contains(p.out.String(), "dropped") {
			t.Errorf("%s dropped gossip:\n%s", p.ip, p.out)
		}
	}
}

// Nobody can remove the primary key, or use a key that some members do not
// have. After a refusal nothing has changed.
func TestUnsafeKeyChangeIsRejected(t *testing.T) {
	t.Parallel()
	old, key := newKey(t), newKey(t)
	ps := startThreeServers(t, "-encrypt="+old)
	checkRejected := func(p *process, step string, reasons ...string) {
		t.Helper()
		out, code := p.keyring(step)
		for _, reason := range append(reasons, "nothing was changed") {
			if code != 1 || !strings.Contains(out, reason) {
				t.Errorf("%.10s: exit %d, no %q in %s", step, code, reason, out)
			}
		}
		if strings.Contains(out, step[strings.Index(step, "=")+1:]) {
			t.Errorf("the key is in the error: %s", out)
		}
	}
	checkRejected(ps[0], "-remove="+old, "3/3 nodes", "s2: it is the primary key")
	checkRejected(ps[0], "-use="+key, "3/3 nodes", "s3: the key is not installed")

	// A member that has the old keyring, because it was away.
	if out, code := ps[0].keyring("-install=" + key); code != 0 {
		t.Fatal(out)
	}
	ps[2].kill()
	file := filepath.Join(ps[2].flagValue("data-dir"), "serf", "local.keyring")
	if err := os.WriteFile(file, fmt.Appendf(nil, "[%q]", old), 0o600); err != nil {
		t.Fatal(err)
	}
	ps[2].run()
	ps[2].ready().awaitMemberCount(3)
	ps[0].awaitMemberCount(3)
	checkRejected(ps[1], "-use="+key, "1/3 nodes", "s3: the key is not installed")
	for _, step := range []string{"-install=" + key, "-use=" + key, "-remove=" + old} {
		if out, code := ps[1].keyring(step); code != 0 {
			t.Fatalf("%.10s: %s", step, out)
		}
	}
}

// A server that missed a change of keys can come back with the new key in its
// configuration, although its keyring file has only the old one.
func TestServerRejoinsAfterMissingKeyRotation(t *testing.T) {
	t.Parallel()
	old, key := newKey(t), newKey(t)
	gossip := filepath.Join(t.TempDir(), "gossip.json")
	if err := os.WriteFile(gossip, []byte(fastGossip), 0o600); err != nil {
		t.Fatal(err)
	}
	ps := startThreeServers(t, "-config-file="+gossip, fastWANGossip, "-encrypt="+old)
	// A key change covers the WAN pool too, so both pools must agree on who is down.
	allInWAN := func() { ps[0].awaitMembers("?wan=1", api.MemberAlive, "s1.dc1", "s2.dc1", "s3.dc1") }
	allInWAN()
	offline := ps[2]
	offline.kill()
	ps[0].awaitMembers("", api.MemberFailed, "s3")
	ps[0].awaitMembers("?wan=1", api.MemberFailed, "s3.dc1")
	file := filepath.Join(t.TempDir(), "new.key")
	if err := os.WriteFile(file, []byte(key+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []string{"-install=@" + file, "-use=" + key} {
		if out, code := ps[0].keyring(step); code != 0 || !strings.Contains(out, "away: s3") {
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
	allInWAN()
	if out, code := ps[0].keyring("-remove=" + old); code != 0 {
		t.Errorf("-remove with all members back: %s", out)
	}
}

// Without encryption there is no keyring, and no command turns encryption on by
// accident.
func TestNoKeyringWithoutEncryption(t *testing.T) {
	t.Parallel()
	ip := reserveAddrs(t, 1)[0]
	p := start(t, ip, "-dev", "-bind="+ip, "-client="+ip).ready()
	for _, step := range []string{"-list", "-install=" + newKey(t)} {
		if out, code := p.keyring(step); code != 1 || !strings.Contains(out, "gossip is not encrypted in this cluster") {
			t.Errorf("%.10s: exit %d: %s", step, code, out)
		}
	}
}
