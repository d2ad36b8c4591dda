package agent

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"praetor/api"
	"praetor/catalog"
	"praetor/internal/agent/config"
	"praetor/internal/dev/loopback"
	"praetor/internal/localcatalog"
)

// testAddrPrefix returns the address prefix for the servers that this process starts.
// The prefix never changes, so a test fails if a stopped server has left a port open.
var testAddrPrefix = sync.OnceValues(func() (string, error) {
	prefix, _, err := loopback.Acquire()
	return prefix, err
})

// startAgent starts an agent in this process, with real sockets on ip. Tests of whole
// clusters under faults belong in package faulttest.
func startAgent(t *testing.T, ip string, flags []string, options ...func(*config.Config)) (*Agent, error) {
	t.Helper()
	cfg, _, err := config.Load(append([]string{"-bind=" + ip, "-client=" + ip}, flags...), config.OS())
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range options {
		f(cfg)
	}
	return Start(Options{Config: cfg, Version: "test", Log: slog.New(slog.DiscardHandler)})
}

// startServer starts a server that bootstraps a cluster by itself.
func startServer(t *testing.T, dir string, options ...func(*config.Config)) (*Agent, error) {
	t.Helper()
	prefix, err := testAddrPrefix()
	if err != nil {
		t.Fatal(err)
	}
	ip := prefix + "1"
	return startAgent(t, ip, []string{"-server", "-bootstrap", "-node=again", "-data-dir=" + dir}, options...)
}

// Stop must release everything that Start acquired, so that the same process can start
// the agent again. A failed Start must leave nothing behind.
func TestServerRestartsInSameProcess(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		a, err := startServer(t, dir)
		if err != nil {
			t.Fatal(err)
		}
		a.Stop()
	}
	segments, _ := filepath.Glob(filepath.Join(dir, "raft", "*.wal"))
	if len(segments) == 0 {
		t.Fatal("found no log segments")
	}
	if err := os.Truncate(segments[0], 10); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if _, err := startServer(t, dir); err == nil || !strings.Contains(err.Error(), "is corrupt") {
			t.Errorf("Start with a corrupt log = %v, want a corruption error", err)
		}
	}
}

// A server must not start in a Consul data directory. It would ignore Consul's log and
// lead an empty cluster, so all keys would appear to be lost.
func TestConsulDataDirIsRejected(t *testing.T) {
	for _, name := range []string{"raft.db", "wal"} {
		dir := t.TempDir()
		if err := os.MkdirAll(filepath.Join(dir, "raft", name), 0o700); err != nil {
			t.Fatal(err)
		}
		a, err := startServer(t, dir)
		if err == nil {
			a.Stop()
		}
		if err == nil || !strings.Contains(err.Error(), "consul kv export") {
			t.Errorf("Start with raft/%s = %v, want an error that suggests consul kv export", name, err)
		}
	}
}

// "Maintenance mode is persistent and will be automatically restored on agent restart"
// (Consul's API, agent/maintenance). This holds for the node and for all services,
// regardless of where they were defined. Maintenance ends when a client disables it or
// the service is deregistered.
func TestMaintenanceSurvivesRestart(t *testing.T) {
	dir, ctx := t.TempDir(), context.Background()
	fromFile := func(c *config.Config) {
		c.Definitions.Services = []localcatalog.Service{{Spec: catalog.Service{Service: "db"}}}
	}
	var a *Agent
	restart := func() (inMaintenance []string) {
		t.Helper()
		if a != nil {
			a.Stop()
		}
		var err error
		if a, err = startServer(t, dir, fromFile); err != nil {
			t.Fatal(err)
		}
		for _, c := range a.services.Checks() {
			if c.Status == catalog.Critical {
				inMaintenance = append(inMaintenance, c.CheckID)
			}
		}
		slices.Sort(inMaintenance)
		return inMaintenance
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	restart()
	must(a.services.RegisterService(ctx, api.ServiceDefinition{Name: "web"}, false))
	// The empty service name stands for the node itself.
	for _, service := range []string{"", "db", "web"} {
		must(a.services.Maintenance(ctx, service, true, "a new disk"))
	}
	if got, want := restart(), []string{
		"_node_maintenance", "_service_maintenance:db", "_service_maintenance:web",
	}; !slices.Equal(got, want) {
		t.Errorf("maintenance checks after restart = %q, want %q", got, want)
	}
	must(a.services.Maintenance(ctx, "", false, ""))
	must(a.services.DeregisterService(ctx, "web"))
	must(a.services.RegisterService(ctx, api.ServiceDefinition{Name: "web"}, false))
	if got, want := restart(), []string{"_service_maintenance:db"}; !slices.Equal(got, want) {
		t.Errorf("checks after ending maintenance and restarting = %q, want %q", got, want)
	}
	a.Stop()
}

// A check is registered as passing and later reports a warning. Restarting the agent
// must not reset it to passing. This also holds for a TTL check defined in a file.
func TestReportedStatusSurvivesRestart(t *testing.T) {
	dir, ctx := t.TempDir(), context.Background()
	ttl := localcatalog.Probe{Kind: localcatalog.KindTTL, TTL: time.Hour}
	start := func() agentAPI {
		t.Helper()
		a, err := startServer(t, dir, func(c *config.Config) {
			c.Definitions.Checks = []localcatalog.Check{
				{ID: "file", Name: "file", Status: catalog.Passing, Probe: ttl, Source: localcatalog.FromFile},
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		return agentAPI{a, a.services}
	}
	// waitForChecks waits until the catalog has exactly these checks, ordered by ID.
	waitForChecks := func(h agentAPI, want ...string) {
		t.Helper()
		var got []string
		for index := "0"; !slices.Equal(got, want); {
			w := httptest.NewRecorder()
			h.routes.ServeHTTP(w, httptest.NewRequest("GET", "/v1/health/node/"+h.cfg.Node.Name+"?wait=10s&index="+index, nil))
			if index == w.Header().Get("X-Consul-Index") || w.Code != http.StatusOK {
				t.Fatalf("status %d: catalog checks = %q, want %q", w.Code, got, want)
			}
			index, got = w.Header().Get("X-Consul-Index"), nil
			var checks []api.Check
			if err := json.Unmarshal(w.Body.Bytes(), &checks); err != nil {
				t.Fatal(err)
			}
			for _, c := range checks {
				if c.CheckID != catalog.SerfHealth {
					got = append(got, c.CheckID+" "+c.Status)
				}
			}
		}
	}
	register := func(h agentAPI, name string) {
		t.Helper()
		def := api.CheckDefinition{Name: name, Status: catalog.Passing, Schedule: api.Schedule{TTL: api.Duration(time.Hour)}}
		if err := h.RegisterCheck(ctx, def); err != nil {
			t.Fatal(err)
		}
	}
	h := start()
	register(h, "http")
	for _, id := range []string{"file", "http"} {
		if err := h.UpdateTTL(ctx, id, catalog.Warning, "the disk is nearly full"); err != nil {
			t.Fatal(err)
		}
	}
	waitForChecks(h, "file warning", "http warning")
	h.Stop()
	h = start()
	defer h.Stop()
	register(h, "new") // triggers a sync, which also writes any other differences
	waitForChecks(h, "file warning", "http warning", "new passing")
}

// After a restart, every check registered over HTTP must be restored, and no
// deregistered check may reappear. A resurrected check would remove its service from
// discovery, and a lost check would make an unhealthy service look healthy.
func TestChecksSurviveRestart(t *testing.T) {
	dir, ctx := t.TempDir(), context.Background()
	start := func() agentAPI {
		t.Helper()
		a, err := startServer(t, dir, func(c *config.Config) {
			c.Definitions.Services = []localcatalog.Service{{Spec: catalog.Service{Service: "db"}}}
		})
		if err != nil {
			t.Fatal(err)
		}
		return agentAPI{a, a.services}
	}
	check := func(id, service string) api.CheckDefinition {
		return api.CheckDefinition{ID: id, ServiceID: service, Schedule: api.Schedule{TTL: api.Duration(time.Minute)}}
	}
	bare, withCheck := api.ServiceDefinition{Name: "web"}, api.ServiceDefinition{
		Name: "web", Checks: []api.CheckDefinition{check("own", "")},
	}
	h := start()
	for _, test := range []struct {
		name string
		do   func() error
		want []string
	}{
		{"registered with its service", func() error { return h.RegisterService(ctx, withCheck, false) }, []string{"own"}},
		{"service re-registered without the check", func() error { return h.RegisterService(ctx, bare, false) }, []string{"own"}},
		{"registered separately", func() error { return h.RegisterCheck(ctx, check("queue", "web")) }, []string{"own", "queue"}},
		{"deregistered separately", func() error { return h.DeregisterCheck(ctx, "own") }, []string{"queue"}},
		{"replaced", func() error { return h.RegisterService(ctx, withCheck, true) }, []string{"own"}},
		{"deregistered with its service", func() error {
			return errors.Join(h.DeregisterService(ctx, "web"), h.RegisterService(ctx, bare, false))
		}, nil},
		{"attached to a service from a file", func() error { return h.RegisterCheck(ctx, check("lag", "db")) }, []string{"lag"}},
	} {
		if err := test.do(); err != nil {
			t.Fatalf("%s: %v", test.name, err)
		}
		for _, when := range []string{"before", "after"} {
			var got []string
			for _, c := range h.Checks() {
				got = append(got, c.CheckID)
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("%s, %s restart: checks = %q, want %q", test.name, when, got, test.want)
			}
			if when == "before" {
				h.Stop()
				h = start()
			}
		}
	}
	h.Stop()
}

// An operator may copy peers.json to every machine, including a new one.
func TestNewServerIgnoresPeersFile(t *testing.T) {
	dir := t.TempDir()
	peers := filepath.Join(dir, "raft", "peers.json")
	err := errors.Join(os.Mkdir(filepath.Dir(peers), 0o700), os.WriteFile(peers, []byte(`["10.0.0.1:8300"]`), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	a, err := startServer(t, dir)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	if _, err := os.Stat(peers + ".ignored"); err != nil {
		t.Error(err)
	}
}
