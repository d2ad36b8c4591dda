package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"praetor/api/client"
	"praetor/internal/agent/config"
	"praetor/internal/dev/process"
)

// Every sink gets a report in its own dialect, even if its name resolves only later.
func TestReportToStatsd(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, `{"Gauges": [{"Name": "shop.members", "Value": 3}], "Counters": [{"Name": "shop.n", "Count": 2}]}`)
	}))
	defer agent.Close()
	want := []string{
		"udp a:1 shop.web1.members:3|g\nshop.n:2|c\n",
		"tcp b:2 shop.web1.members:3|g\nshop.n:2|c\n",
		"unixgram /c shop.members:3|g|#env:prod\nshop.n:2|c|#env:prod\n",
	}
	sinks := statsdSinks(config.Telemetry{
		Statsd: "a:1", Statsite: "b:2", DogStatsd: "unix:///c", DogStatsdTags: []string{"env:prod"}, Prefix: "shop",
	}, "web1")
	if len(sinks) != len(want) {
		t.Fatalf("got %d sinks, want %d", len(sinks), len(want))
	}
	for i, sink := range sinks {
		local, remote := net.Pipe()
		remote.SetReadDeadline(time.Now().Add(process.Timeout))
		resolves := false
		sink.dial = func(context.Context, string, string) (net.Conn, error) {
			if !resolves {
				resolves = true
				return nil, errors.New("no such host")
			}
			return local, nil
		}
		ticks := make(chan time.Time, 2)
		ticks <- time.Time{}
		ticks <- time.Time{}
		go sink.run(t.Context(), client.Config{Address: agent.URL}, ticks, slog.New(slog.DiscardHandler))
		report, err := io.ReadAll(remote)
		if got := fmt.Sprintf("%s %s %s", sink.network, sink.address, report); err != nil || got != want[i] {
			t.Errorf("got %q, %v, want %q", got, err, want[i])
		}
	}
}
