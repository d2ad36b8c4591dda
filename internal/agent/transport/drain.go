package transport

import (
	"context"
	"net/http"
	"time"

	"praetor/internal/lib/slowlock"
)

const (
	drainPoll   = 5 * time.Millisecond
	drainLinger = 50 * time.Millisecond // for HTTP/2 to write the last responses, which it does not report
)

// Drain moves the agents to other servers, and then closes the port. It accepts no more
// connections, tells every agent to send no more requests, and serves those that are already
// on their way until ctx is done. No write is then left with an unknown outcome.
//
// Blocking queries end with their connection, and their agents resend them. Call Drain
// before canceling Run's context, which would give them an error response instead.
func (p *Port) Drain(ctx context.Context) {
	p.listener.Close()
	p.startDrain()
	go p.httpServer.Shutdown(ctx) // sends GOAWAY
	for p.busy.Load() > 0 && slowlock.Sleep(ctx, drainPoll) {
	}
	if len(p.agentSlots) > 0 {
		slowlock.Sleep(ctx, drainLinger)
	}
	p.close()
}

// countBusy makes Drain wait for the HTTP/2 requests that h serves, except blocking queries.
func (p *Port) countBusy(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isRead(r) || !isBlockingQuery(r) {
			p.busy.Add(1)
			defer p.busy.Add(-1)
		}
		h.ServeHTTP(w, r)
	})
}
