package agent

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"

	"praetor/api"
)

// Several clients register and deregister the same service concurrently. The updates to
// the service's file on disk must not conflict and cause a request to fail.
func TestConcurrentRegisterAndDeregister(t *testing.T) {
	a, err := startServer(t, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	var clients sync.WaitGroup
	for port := range 8 {
		clients.Go(func() {
			for range 10 {
				err := a.services.RegisterService(context.Background(), api.ServiceDefinition{Name: "web", Port: port}, false)
				if err != nil {
					t.Errorf("register: %v", err)
					return
				}
				err = a.services.DeregisterService(context.Background(), "web")
				var missing *api.Error // another client deregistered it first
				if err != nil && !errors.As(err, &missing) {
					t.Errorf("deregister: %v", err)
					return
				}
			}
		})
	}
	clients.Wait()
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
