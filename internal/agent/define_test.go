package agent

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"praetor/api"
	"praetor/internal/localcatalog"
)

// Several clients register and deregister the same service concurrently. The updates to
// the service's file on disk must not conflict and cause a request to fail, and the
// file must end up agreeing with the agent.
func TestConcurrentRegisterAndDeregister(t *testing.T) {
	dir := t.TempDir()
	a, err := startServer(t, dir)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	for range 20 {
		var clients sync.WaitGroup
		for port := range 4 {
			clients.Go(func() {
				err := a.services.DeregisterService(context.Background(), "web")
				var missing *api.Error // another client deregistered it first
				if err != nil && !errors.As(err, &missing) {
					t.Errorf("deregister: %v", err)
				}
			})
			clients.Go(func() {
				if err := a.services.RegisterService(context.Background(),
					api.ServiceDefinition{Name: "web", Port: port}, false); err != nil {
					t.Errorf("register: %v", err)
				}
			})
		}
		clients.Wait()
		var want []int
		for _, s := range a.services.Services() {
			want = append(want, s.Port)
		}
		if got := storedServicePorts(t, dir); !slices.Equal(got, want) {
			t.Fatalf("ports in the definition files = %v, but the agent has %v", got, want)
		}
	}
}

// storedServicePorts returns the port of each service stored in a data directory.
func storedServicePorts(t *testing.T, dir string) (ports []int) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(dir, "services", "*"))
	for _, file := range files {
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		def, err := localcatalog.DecodeService(b)
		if err != nil {
			t.Fatal(err)
		}
		ports = append(ports, def.Spec.Port)
	}
	return ports
}

// The agent must warn about a service whose name cannot be resolved through DNS.
func TestRegisteringInvalidDNSNameLogsWarning(t *testing.T) {
	a, err := startServer(t, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	lines := make(chan string, 100)
	go a.logStream.Listen(t.Context(), slog.LevelWarn, false, func(line []byte) error { lines <- string(line); return nil })
	<-lines // an empty first line signals that the listener is ready
	for name, want := range map[string]int{"web": 0, "web_api": 1} {
		if err := a.services.RegisterService(t.Context(), api.ServiceDefinition{Name: name}, false); err != nil {
			t.Fatal(err)
		}
		warnings := 0
		a.log.Warn("end of " + name)
		for line := ""; !strings.Contains(line, "end of "+name); line = <-lines {
			if strings.Contains(line, "cannot be found through DNS") || strings.Contains(line, "is not a valid DNS label") {
				warnings++
			}
		}
		if warnings != want {
			t.Errorf("got %d warnings about %q, want %d", warnings, name, want)
		}
	}
}
