package gossip

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"praetor/internal/dev/loopback"
	"praetor/swim"
)

func TestPingReportsReachability(t *testing.T) {
	log, prefix := slog.New(slog.DiscardHandler), loopback.Net(t)
	a, b := startMember(t, prefix, 1, log), startMember(t, prefix, 2, log)
	if err := a.JoinOne(t.Context(), b.self.Addr.String()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "ping is acknowledged", func() bool { // a ping may be lost
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout/100)
		defer cancel()
		return a.Ping(ctx, b.name) == nil
	})
	if err := a.Ping(t.Context(), "nobody"); !errors.Is(err, swim.ErrNoMember) {
		t.Errorf("Ping(unknown member) = %v, want ErrNoMember", err)
	}
	b.stop()
	<-b.done
	ctx, cancel := context.WithCancel(t.Context())
	result := make(chan error)
	go func() { result <- a.Ping(ctx, b.name) }()
	cancel()
	if err := <-result; !errors.Is(err, context.Canceled) {
		t.Errorf("Ping(stopped member) = %v, want context.Canceled", err)
	}
}
