package main

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"praetor/internal/dev/process"
)

// The fault tests follow the guards' advice in virtual time. These tests cover what needs real
// programs: a shell, the status command and earlier releases.

// A rebooted client agent waits for a server that is gone. Both ways of releasing it must work.
func TestRebootedClientsSwitchToARebuiltCluster(t *testing.T) {
	t.Parallel()
	old := startSingleServer(t, "-node=old")
	var clients process.Cluster
	for _, name := range []string{"c1", "c2"} {
		c := process.StartAgent(t, "-node="+name, "-retry-join="+old.IP).AwaitReady()
		c.MustDo(200, "PUT", "/v1/agent/service/register", `{"Name": "web-`+name+`"}`)
		clients = append(clients, c)
	}
	for _, p := range append(clients, old) {
		p.Kill()
	}
	rebuilt := startSingleServer(t, "-node=new")
	for _, c := range clients {
		c.Args[len(c.Args)-1] = "-retry-join=" + rebuilt.IP
		c.Start()
		c.AwaitResponse(500, "restart old or", "GET", "/v1/kv/a", "")
	}

	status, _, code := runCLI(t, "status", clients[0].AddrFlag())
	advice := regexp.MustCompile(`run '(rm .*)'`).FindStringSubmatch(status)
	if advice == nil || code != exitStatusCritical {
		t.Fatalf("praetor status exited with %d:\n%s", code, status)
	}
	clients[0].Kill()
	if out, err := exec.Command("sh", "-c", advice[1]).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", advice[1], err, out)
	}
	clients[0].Start()
	rebuilt.AwaitResponse(200, "web-c1", "GET", "/v1/catalog/services", "")

	rebuilt.AwaitResponse(200, "", "PUT", "/v1/agent/force-leave/old", "")
	rebuilt.AwaitResponse(200, "web-c2", "GET", "/v1/catalog/services", "")
}

// In release a62e9952, one server with default_policy deny is enough. Today it takes half of the
// voters, but an upgrade must not open such a cluster, not even while that server restarts.
func TestUpgradeKeepsTheStrictestSettings(t *testing.T) {
	t.Parallel()
	process.ExpectElections(t, "restarts every server")
	oldBinary := process.Release(t, thirdRelease)
	ps := process.NewCluster(t, oldBinary, 3).Start(`-hcl=acl { enabled = true, default_policy = "allow" }`)
	client := startRelease(t, oldBinary, "-node=c1", "-retry-join="+ps[0].IP).AwaitReady()
	all := append(process.Cluster{client}, ps...)
	strict := ps[2]
	strict.Args = append(strict.Args, `-hcl=acl { default_policy = "deny" }`)
	strict.RestartWith(oldBinary)
	for _, p := range all {
		p.AwaitResponse(403, "", "GET", "/v1/agent/self", "")
	}
	expectClosed := func(when string, agents process.Cluster) {
		for _, p := range agents {
			if resp, err := p.Do("GET", "/v1/agent/self", ""); err != nil || resp.Status != 403 {
				t.Fatalf("%s, %s responded to a request without a token with %d, %v", when, p.IP, resp.Status, err)
			}
		}
	}
	for _, p := range all[:3] {
		p.RestartWith("")
		expectClosed("after upgrading "+p.IP, all)
	}
	strict.Kill()
	ps[0].AwaitLog("member failed")
	expectClosed("with the strict server down", all[:3])
	strict.Binary = ""
	strict.Start()
	strict.AwaitLog("the log now contains commands of level 6")
	expectClosed("after the upgrade", all)
}

// Release c8ec05a7 leaves management.token behind when -secure is removed.
func TestUpgradeOfAClusterThatOnceTriedSecure(t *testing.T) {
	t.Parallel()
	oldBinary := process.Release(t, secondRelease)
	p := startRelease(t, oldBinary, "-server", "-bootstrap", "-secure")
	awaitFile(t, filepath.Join(p.Flag("data-dir"), "management.token"), "-") // the secret is a UUID
	p.Args = []string{"-server", "-bootstrap"}
	p.RestartWith(oldBinary)
	p.MustDo(200, "PUT", "/v1/kv/a", "open")
	p.RestartWith("")
	awaitValue(p, "a", "open")
}

// A server that loses its ACL settings during the upgrade still serves no data.
func TestUpgradeWithoutACLSettingsServesNothing(t *testing.T) {
	t.Parallel()
	oldBinary := process.Release(t, thirdRelease)
	p := startRelease(t, oldBinary, "-server", "-bootstrap", "-secure").AwaitReady()
	awaitFile(t, filepath.Join(p.Flag("data-dir"), "acl-in-use"), "")
	p.Args = []string{"-server", "-bootstrap"}
	for range 2 { // the first start converts the file
		p.RestartWith("")
		if resp := p.MustDo(403, "GET", "/v1/kv/a", ""); !strings.Contains(resp.Body, "restart it with 'acl.enabled = true'") {
			t.Errorf("the refusal is %q", resp.Body)
		}
		if out, _, code := runCLI(t, "status", p.AddrFlag()); code != exitStatusCritical || !strings.Contains(out, "has no ACLs") {
			t.Errorf("praetor status exited with %d:\n%s", code, out)
		}
	}
	p.Args = append(p.Args, "-hcl=acl { enabled = false }")
	p.RestartWith("")
	p.AwaitResponse(404, "", "GET", "/v1/kv/a", "")
}
