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

// startSingleServer starts a cluster of one server.
func startSingleServer(t *testing.T, args ...string) *process {
	t.Helper()
	ip := reserveAddrs(t, 1)[0]
	return start(t, ip, append(args, "-server", "-bootstrap", "-bind="+ip, "-client="+ip, "-data-dir="+t.TempDir())...).ready()
}

// stopAndRestart stops the agent cleanly, calls meanwhile, and starts the agent again.
func (p *process) stopAndRestart(whileStopped func()) {
	p.t.Helper()
	p.signal(syscall.SIGTERM)
	p.wait()
	whileStopped()
	p.run()
	p.ready()
}

// hasService reports whether the catalog has an instance of the service.
func (p *process) hasService(service string) bool {
	return len(get[[]api.CatalogService](p, "/v1/catalog/service/"+service)) > 0
}

// awaitService waits until the catalog has the service, or no longer has it.
func (p *process) awaitService(service string, present bool) {
	p.t.Helper()
	eventually(p.t, func() string {
		if p.hasService(service) != present {
			return service + " is not as it should be in the catalog"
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
	if _, ok := get[map[string]any](p, "/v1/agent/services")["api"]; !ok {
		t.Error("a field that is not known makes a definition unusable")
	}
	p.mustDo(200, "PUT", "/v1/agent/service/register", `{"Name":"later"}`)
	p.awaitService("later", true) // now anti-entropy has run
	if !p.hasService("web") {
		t.Error("a service is gone because its definition cannot be read")
	}
	p.mustDo(200, "PUT", "/v1/agent/service/deregister/web", "")
	p.awaitService("web", false)
}

// When a service is removed, its maintenance ends, even if the file that
// defines the service comes back.
func TestMaintenanceEndsWithItsService(t *testing.T) {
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
	if checks := get[map[string]api.Check](p, "/v1/agent/checks"); len(checks) > 0 {
		t.Errorf("it is in maintenance again: %v", checks)
	}
}

// After a restart, a TTL check has its last report and the time that was left.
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
		saved["Checks"].([]any)[1].(map[string]any)["Left"] = 0 // its hour has passed
		if b, err = json.Marshal(saved); err == nil {
			err = os.WriteFile(path, b, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	eventually(t, func() string {
		checks := get[map[string]api.Check](p, "/v1/agent/checks")
		if c := checks["reports"]; c.Status != "warning" || c.Output != "so far" {
			t.Fatalf("the last report is lost: %+v", c)
		}
		if c := checks["silent"]; c.Status != "critical" {
			return "the check that nobody reports to is " + c.Status
		}
		return ""
	})
}

// When the file of a service is removed, the service must not come back, even
// if it was registered over HTTP before.
func TestServiceStaysRemovedWithItsFile(t *testing.T) {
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
	if services := get[map[string]any](p, "/v1/agent/services"); services["web"] != nil {
		t.Error("it is back after a restart, as it was before the file defined it")
	}
}

// Programs that rotate logs move the file, and then tell the agent to open a
// new one.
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
			return "there is no new log file with the reload in it: " + string(b) + fmt.Sprint(err)
		}
		return ""
	})
}

// A node died, and then all other agents were restarted. Only the catalog still
// has the node.
func TestForceLeaveNodeUnknownToGossip(t *testing.T) {
	t.Parallel()
	p := startSingleServer(t)
	const lost = `{"Node":"lost","Address":"192.0.2.1","Check":{"CheckID":"serfHealth","Name":"Serf Health Status","Status":"critical"}}`
	p.mustDo(200, "PUT", "/v1/catalog/register", lost)
	p.mustDo(200, "PUT", "/v1/catalog/register", `{"Node":"by-hand","Address":"192.0.2.2"}`)
	for name, code := range map[string]int{"by-hand": 1, "nobody": 1, "lost": 0} {
		if out, errs, got := cli(t, "force-leave", "-http-addr="+p.ip+":8500", name); got != code {
			t.Errorf("force-leave %s: exit %d, want %d: %s%s", name, got, code, out, errs)
		}
	}
	for _, n := range get[[]api.Node](p, "/v1/catalog/nodes") {
		if n.Node == "lost" {
			t.Error("the node is still in the catalog")
		}
	}
}
