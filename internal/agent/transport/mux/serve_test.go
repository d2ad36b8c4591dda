package mux

import (
	"context"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
)

// Otherwise a client that sends without reading could make the server buffer any number of
// responses.
func TestUnsentResponseCountsAsInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &serverConn{ctx: context.Background(), log: slog.New(slog.DiscardHandler), queue: make(chan []byte)}
		s.inFlight.Add(1)
		go s.handle(1, &http.Request{RequestURI: "/"}, http.NotFoundHandler())
		synctest.Wait()
		before := s.inFlight.Load()
		<-s.queue
		synctest.Wait()
		if after := s.inFlight.Load(); before != 1 || after != 0 {
			t.Errorf("%d in flight before the response was sent and %d after, want 1 and 0", before, after)
		}
	})
}
