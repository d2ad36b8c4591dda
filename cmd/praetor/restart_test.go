package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"praetor/api"
	"praetor/internal/dev/process"
)

// stopAndRestart stops the agent gracefully, calls whileStopped, and restarts it.
func stopAndRestart(p *process.Agent, whileStopped func()) {
	p.T.Helper()
	p.Stop()
	whileStopped()
	p.Start().AwaitReady()
}

// hasService reports whether the catalog has an instance of the service.
func hasService(p *process.Agent, service string) bool {
	return len(process.GetJSON[[]api.CatalogService](p, "/v1/catalog/service/"+service)) > 0
}

// awaitService waits until the service is in the catalog or, if present is false, until
// it is gone.
func awaitService(p *process.Agent, service string, present bool) {
	p.T.Helper()
	process.Eventually(p.T, func() string {
		if hasService(p, service) != present {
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
		p.MustDo(200, "PUT", "/v1/agent/service/register", `{"Name":"`+name+`","Port":80}`)
		awaitService(p, name, true)
	}
	stopAndRestart(p, func() {
		files, _ := filepath.Glob(filepath.Join(p.Flag("data-dir"), "services", "*"))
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

	if _, ok := process.GetJSON[map[string]any](p, "/v1/agent/services")["api"]; !ok {
		t.Error("a definition with an unknown field was not loaded")
	}
	p.MustDo(200, "PUT", "/v1/agent/service/register", `{"Name":"later"}`)
	awaitService(p, "later", true) // anti-entropy has now run
	if !hasService(p, "web") {
		t.Error("a service was removed because its definition is unreadable")
	}
	p.MustDo(200, "PUT", "/v1/agent/service/deregister/web", "")
	awaitService(p, "web", false)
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
	p.MustDo(200, "PUT", "/v1/agent/service/maintenance/web?enable=true", "")
	os.Remove(file)
	p.MustDo(200, "PUT", "/v1/agent/reload", "")
	define()
	stopAndRestart(p, func() {})
	awaitService(p, "web", true)
	if checks := process.GetJSON[map[string]api.Check](p, "/v1/agent/checks"); len(checks) > 0 {
		t.Errorf("the service is in maintenance again: %v", checks)
	}
}

// A TTL check keeps its last status and remaining time across a restart.
func TestTTLCheckSurvivesRestart(t *testing.T) {
	t.Parallel()
	p := startSingleServer(t)
	for _, id := range []string{"reports", "silent"} {
		p.MustDo(200, "PUT", "/v1/agent/check/register", `{"Name":"`+id+`","TTL":"1h"}`)
		p.MustDo(200, "PUT", "/v1/agent/check/warn/"+id+"?note=so+far", "")
	}
	stopAndRestart(p, func() {
		path := filepath.Join(p.Flag("data-dir"), "reports.json")
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		var saved map[string]any
		if err := json.Unmarshal(b, &saved); err != nil {
			t.Fatal(err)
		}
		saved["Checks"].([]any)[1].(map[string]any)["Left"] = 0
		if b, err = json.Marshal(saved); err == nil {
			err = os.WriteFile(path, b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	})

	process.Eventually(t, func() string {
		checks := process.GetJSON[map[string]api.Check](p, "/v1/agent/checks")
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
	p.MustDo(200, "PUT", "/v1/agent/service/register", `{"Name":"web","Port":77}`)
	if err := os.WriteFile(file, []byte(`{"service":{"name":"web","port":80}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	p.MustDo(200, "PUT", "/v1/agent/reload", "")
	os.Remove(file)
	p.MustDo(200, "PUT", "/v1/agent/reload", "")
	stopAndRestart(p, func() {})
	if services := process.GetJSON[map[string]any](p, "/v1/agent/services"); services["web"] != nil {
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
	p.Signal(syscall.SIGHUP)
	awaitFile(t, path, "configuration reloaded")
}

// A node died and all other agents then restarted, so the node exists only in the
// catalog.
func TestForceLeaveNodeUnknownToGossip(t *testing.T) {
	t.Parallel()
	p := startSingleServer(t)
	const lost = `{"Node":"lost","Address":"192.0.2.1","Check":{"CheckID":"serfHealth","Name":"Serf Health Status","Status":"critical"}}`
	p.MustDo(200, "PUT", "/v1/catalog/register", lost)
	p.MustDo(200, "PUT", "/v1/catalog/register", `{"Node":"by-hand","Address":"192.0.2.2"}`)
	for name, code := range map[string]int{"by-hand": 1, "nobody": 1, "lost": 0} {
		if out, stderr, got := runCLI(t, "force-leave", p.AddrFlag(), name); got != code {
			t.Errorf("force-leave %s: exit %d, want %d: %s%s", name, got, code, out, stderr)
		}
	}
	for _, n := range process.GetJSON[[]api.Node](p, "/v1/catalog/nodes") {
		if n.Node == "lost" {
			t.Error("the node is still in the catalog")
		}
	}
}
