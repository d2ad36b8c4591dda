package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"praetor/api/client"
	"praetor/internal/agent/config"
)

func TestReportToStatsd(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, `{"Gauges": [{"Name": "consul.members", "Value": 3}]}`)
	}))
	defer agent.Close()
	statsd, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer statsd.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ticks := make(chan time.Time, 1)
	ticks <- time.Time{}
	cfg := config.Statsd{Address: statsd.LocalAddr().String(), Prefix: "consul"}
	go reportToStatsd(ctx, cfg, "web1", client.Config{Address: agent.URL}, ticks, slog.New(slog.DiscardHandler))
	b := make([]byte, maxStatsdPacketBytes)
	if err := statsd.SetReadDeadline(time.Now().Add(hangTimeout)); err != nil {
		t.Fatal(err)
	}
	n, _, err := statsd.ReadFrom(b)
	if want := "consul.web1.members:3|g\n"; err != nil || string(b[:n]) != want {
		t.Errorf("got %q, %v, want %q", b[:n], err, want)
	}
}
