package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The fault tests follow the guards' advice in virtual time. These tests cover what needs real
// programs: a shell, the status command and earlier releases.

// A rebooted client agent waits for a server that is gone. Both ways of releasing it must work.
func TestRebootedClientsSwitchToARebuiltCluster(t *testing.T) {
	t.Parallel()
	ips := reserveAddrs(t, 4)
	old := startAgentAt(t, ips[0], "old", "-server", "-bootstrap").awaitReady()
	var clients []*agentProcess
	for i, name := range []string{"c1", "c2"} {
		c := startAgentAt(t, ips[2+i], name, "-retry-join="+old.ip).awaitReady()
		c.mustDo(200, "PUT", "/v1/agent/service/register", `{"Name": "web-`+name+`"}`)
		clients = append(clients, c)
	}
	for _, p := range append(clients, old) {
		p.kill()
	}
	rebuilt := startAgentAt(t, ips[1], "new", "-server", "-bootstrap").awaitReady()
	for _, c := range clients {
		c.args[len(c.args)-1] = "-retry-join=" + rebuilt.ip
		c.run()
		c.awaitResponse(500, "restart old or", "GET", "/v1/kv/a", "")
	}

	status, _, code := runCLI(t, "status", "-http-addr="+clients[0].ip+":8500")
	advice := regexp.MustCompile(`run '(rm .*)'`).FindStringSubmatch(status)
	if advice == nil || code != exitStatusCritical {
		t.Fatalf("praetor status exited with %d:\n%s", code, status)
	}
	clients[0].kill()
	if out, err := exec.Command("sh", "-c", advice[1]).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", advice[1], err, out)
	}
	clients[0].run()
	rebuilt.awaitResponse(200, "web-c1", "GET", "/v1/catalog/services", "")

	rebuilt.awaitResponse(200, "", "PUT", "/v1/agent/force-leave/old", "")
	rebuilt.awaitResponse(200, "web-c2", "GET", "/v1/catalog/services", "")
}

// In release a62e9952, one server with default_policy deny is enough. Today it takes half of the
// voters, but an upgrade must not open such a cluster, not even while that server restarts.
func TestUpgradeKeepsTheStrictestSettings(t *testing.T) {
	t.Parallel()
	expectElections(t, "restarts every server")
	oldBinary := releaseBinary(t, thirdRelease)
	ps := startClusterWithBinary(t, oldBinary, 3, `-hcl=acl { enabled = true, default_policy = "allow" }`)
	ip := reserveAddrs(t, 1)[0]
	client := startProcess(t, &agentProcess{t: t, ip: ip, binary: oldBinary,
		args: []string{"-node=c1", "-bind=" + ip, "-client=" + ip, "-data-dir=" + t.TempDir(), "-retry-join=" + ps[0].ip}}).awaitReady()
	all := append([]*agentProcess{client}, ps...)
	strict := ps[2]
	strict.args = append(strict.args, `-hcl=acl { default_policy = "deny" }`)
	strict.restartWithBinary(oldBinary)
	for _, p := range all {
		p.awaitResponse(403, "", "GET", "/v1/agent/self", "")
	}
	expectClosed := func(when string, agents []*agentProcess) {
		for _, p := range agents {
			if resp, err := p.do("GET", "/v1/agent/self", ""); err != nil || resp.status != 403 {
				t.Fatalf("%s, %s responded to a request without a token with %d, %v", when, p.ip, resp.status, err)
			}
		}
	}
	for _, p := range all[:3] {
		p.restartWithBinary("")
		expectClosed("after upgrading "+p.ip, all)
	}
	strict.kill()
	ps[0].awaitLog("member failed")
	expectClosed("with the strict server down", all[:3])
	strict.binary = ""
	strict.run()
	strict.awaitLog("the log now contains commands of level 6")
	expectClosed("after the upgrade", all)
}

// Release c8ec05a7 leaves management.token behind when -secure is removed.
func TestUpgradeOfAClusterThatOnceTriedSecure(t *testing.T) {
	t.Parallel()
	oldBinary, ip, dir := releaseBinary(t, secondRelease), reserveAddrs(t, 1)[0], t.TempDir()
	args := []string{"-server", "-bootstrap", "-bind=" + ip, "-client=" + ip, "-data-dir=" + dir}
	p := startProcess(t, &agentProcess{t: t, ip: ip, binary: oldBinary, args: append(slices.Clip(args), "-secure")})
	eventually(t, func() string {
		if secret, _ := os.ReadFile(filepath.Join(dir, "management.token")); strings.TrimSpace(string(secret)) == "" {
			return "there is no management token"
		}
		return ""
	})
	p.args = args
	p.restartWithBinary(oldBinary)
	p.mustDo(200, "PUT", "/v1/kv/a", "open")
	p.restartWithBinary("")
	p.awaitValue("a", "open")
}

// A server that loses its ACL settings during the upgrade still serves no data.
func TestUpgradeWithoutACLSettingsServesNothing(t *testing.T) {
	t.Parallel()
	oldBinary, ip, dir := releaseBinary(t, thirdRelease), reserveAddrs(t, 1)[0], t.TempDir()
	args := []string{"-server", "-bootstrap", "-bind=" + ip, "-client=" + ip, "-data-dir=" + dir}
	p := startProcess(t, &agentProcess{t: t, ip: ip, binary: oldBinary, args: append(slices.Clip(args), "-secure")}).awaitReady()
	eventually(t, func() string {
		if _, err := os.Stat(filepath.Join(dir, "acl-in-use")); err != nil {
			return err.Error()
		}
		return ""
	})
	p.args = args
	for range 2 { // the first start converts the file
		p.restartWithBinary("")
		if resp := p.mustDo(403, "GET", "/v1/kv/a", ""); !strings.Contains(resp.body, "restart it with 'acl.enabled = true'") {
			t.Errorf("the refusal is %q", resp.body)
		}
		if out, _, code := runCLI(t, "status", "-http-addr="+ip+":8500"); code != exitStatusCritical || !strings.Contains(out, "has no ACLs") {
			t.Errorf("praetor status exited with %d:\n%s", code, out)
		}
	}
	p.args = append(p.args, "-hcl=acl { enabled = false }")
	p.restartWithBinary("")
	p.awaitResponse(404, "", "GET", "/v1/kv/a", "")
}
