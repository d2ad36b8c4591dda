package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"praetor/api"
)

// startSingleServer starts a single-server cluster.
func startSingleServer(t *testing.T, args ...string) *agentProcess {
	t.Helper()
	ip := reserveAddrs(t, 1)[0]
	return startAgent(t, ip, append(args, "-server", "-bootstrap", "-bind="+ip, "-client="+ip, "-data-dir="+t.TempDir())...).awaitReady()
}

// stopAndRestart stops the agent gracefully, calls whileStopped, and restarts it.
func (p *agentProcess) stopAndRestart(whileStopped func()) {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	p.wait()
	whileStopped()
	p.run()
	p.awaitReady()
}

// hasService reports whether the catalog has an instance of the service.
func (p *agentProcess) hasService(service string) bool {
	return len(getJSON[[]api.CatalogService](p, "/v1/catalog/service/"+service)) > 0
}

// awaitService waits until the service is in the catalog or, if present is false, until
// it is gone.
func (p *agentProcess) awaitService(service string, present bool) {
	p.t.Helper()
	eventually(p.t, func() string {
		if p.hasService(service) != present {
			return service + " has not been added to or removed from the catalog"
		}
		return ""
	})
}

// After a rollback, the files in the data directory may have unknown fields or
// an unknown format. The agent must not lose services because of them.
func TestServicesSurviveDefinitionsFromNewerRelease(t *testing.T) {
	t.Parallel()
	p := startSingleServer(t)
	for _, name := range []string{"web", "api"} {
		p.mustDo(200, "PUT", "/v1/agent/service/register", `{"Name":"`+name+`","Port":80}`)
		p.awaitService(name, true)
	}
	p.stopAndRestart(func() {
		files, _ := filepath.Glob(filepath.Join(p.flagValue("data-dir"), "services", "*"))
		for _, f := range files {
			b, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			if bytes.Contains(b, []byte(`"web"`)) {
				b = bytes.Replace(b, []byte(`"Version": 1`), []byte(`"Version": 2`), 1)
			} else {
				b = bytes.Replace(b, []byte(`"Version": 1`), []byte(`"Version": 1, "Later": {"Field": 1}`), 1)
			}
			if err := os.WriteFile(f, b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	})
	if _, ok := getJSON[map[string]any](p, "/v1/agent/services")["api"]; !ok {
		t.Error("a definition with an unknown field was not loaded")
	}
	p.mustDo(200, "PUT", "/v1/agent/service/register", `{"Name":"later"}`)
	p.awaitService("later", true) // anti-entropy has now run
	if !p.hasService("web") {
		t.Error("a service was removed because its definition is unreadable")
	}
	p.mustDo(200, "PUT", "/v1/agent/service/deregister/web", "")
	p.awaitService("web", false)
}

// Removing a service ends its maintenance mode, even if its definition file is later
// restored.
func TestServiceRemovalEndsMaintenance(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "web.json")
	define := func() {
		if err := os.WriteFile(file, []byte(`{"service":{"name":"web","port":80}}`), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	define()
	p := startSingleServer(t, "-config-dir="+dir)
	p.mustDo(200, "PUT", "/v1/agent/service/maintenance/web?enable=true", "")
	os.Remove(file)
	p.mustDo(200, "PUT", "/v1/agent/reload", "")
	define()
	p.stopAndRestart(func() {})
	p.awaitService("web", true)
	if checks := getJSON[map[string]api.Check](p, "/v1/agent/checks"); len(checks) > 0 {
		t.Errorf("the service is in maintenance again: %v", checks)
	}
}

// A TTL check keeps its last status and remaining time across a restart.
func TestTTLCheckSurvivesRestart(t *testing.T) {
	t.Parallel()
	p := startSingleServer(t)
	for _, id := range []string{"reports", "silent"} {
		p.mustDo(200, "PUT", "/v1/agent/check/register", `{"Name":"`+id+`","TTL":"1h"}`)
		p.mustDo(200, "PUT", "/v1/agent/check/warn/"+id+"?note=so+far", "")
	}
	p.stopAndRestart(func() {
		path := filepath.Join(p.flagValue("data-dir"), "reports.json")
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		var saved map[string]any
		if err := json.Unmarshal(b, &saved); err != nil {
			t.Fatal(err)
		}
		saved["Checks"].([]any)[1].(map[string]any)["Left"] = 0 // its TTL has expired
		if b, err = json.Marshal(saved); err == nil {
			err = os.WriteFile(path, b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	eventually(t, func() string {
		checks := getJSON[map[string]api.Check](p, "/v1/agent/checks")
		if c := checks["reports"]; c.Status != "warning" || c.Output != "so far" {
			t.Fatalf("the last update was lost: %+v", c)
		}
		if c := checks["silent"]; c.Status != "critical" {
			return "want the expired check to be critical, got " + c.Status
		}
		return ""
	})
}

// When a service's definition file is removed, the service must not return, even if it
// was previously registered over HTTP.
func TestServiceStaysRemovedAfterFileDeletion(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "web.json")
	p := startSingleServer(t, "-config-dir="+dir)
	p.mustDo(200, "PUT", "/v1/agent/service/register", `{"Name":"web","Port":77}`)
	if err := os.WriteFile(file, []byte(`{"service":{"name":"web","port":80}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	p.mustDo(200, "PUT", "/v1/agent/reload", "")
	os.Remove(file)
	p.mustDo(200, "PUT", "/v1/agent/reload", "")
	p.stopAndRestart(func() {})
	if services := getJSON[map[string]any](p, "/v1/agent/services"); services["web"] != nil {
		t.Error("the earlier HTTP registration returned after a restart")
	}
}

// Log rotation tools move the file and then signal the agent to open a new one.
func TestLogFileIsReopenedOnSIGHUP(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "agent.log")
	p := startSingleServer(t, "-log-file="+path)
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	p.signal(syscall.SIGHUP)
	eventually(t, func() string {
		if b, err := os.ReadFile(path); !bytes.Contains(b, []byte("configuration reloaded")) {
			return "the reload was not logged to a new file: " + string(b) + fmt.Sprint(err)
		}
		return ""
	})
}

// A node died and all other agents then restarted, so the node exists only in the
// catalog.
func TestForceLeaveNodeUnknownToGossip(t *testing.T) {
	t.Parallel()
	p := startSingleServer(t)
	const lost = `{"Node":"lost","Address":"192.0.2.1","Check":{"CheckID":"serfHealth","Name":"Serf Health Status","Status":"critical"}}`
	p.mustDo(200, "PUT", "/v1/catalog/register", lost)
	p.mustDo(200, "PUT", "/v1/catalog/register", `{"Node":"by-hand","Address":"192.0.2.2"}`)
	for name, code := range map[string]int{"by-hand": 1, "nobody": 1, "lost": 0} {
		if out, stderr, got := runCLI(t, "force-leave", "-http-addr="+p.ip+":8500", name); got != code {
			t.Errorf("force-leave %s: exit %d, want %d: %s%s", name, got, code, out, stderr)
		}
	}
	for _, n := range getJSON[[]api.Node](p, "/v1/catalog/nodes") {
		if n.Node == "lost" {
			t.Error("the node is still in the catalog")
		}
	}
}
