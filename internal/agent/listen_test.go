package agent

import (
	"log/slog"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/agent/limit"
)

// emfileListener fails with EMFILE (too many open files) until the given time.
type emfileListener struct {
	net.Listener
	until    time.Time
	attempts int
}

// Accept implements net.Listener.
func (l *emfileListener) Accept() (net.Conn, error) {
	l.attempts++
	if time.Now().Before(l.until) {
		return nil, syscall.EMFILE
	}
	c, _ := net.Pipe()
	return c, nil
}

// An agent that has run out of file descriptors must not spin while it waits for some
// to be closed.
func TestAcceptBacksOffOnEMFILE(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &emfileListener{until: time.Now().Add(time.Minute)}
		if c := limit.Accept(t.Context(), l, slog.New(slog.DiscardHandler)); c == nil || l.attempts > 1000 {
			t.Errorf("Accept() = %v after %d attempts, want a connection after at most 1000", c, l.attempts)
		}
	})
}
