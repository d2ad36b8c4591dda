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

// fullListener has no free file descriptor until some time has passed.
type fullListener struct {
	net.Listener
	until    time.Time
	attempts int
}

// Accept implements net.Listener.
func (l *fullListener) Accept() (net.Conn, error) {
	l.attempts++
	if time.Now().Before(l.until) {
		return nil, syscall.EMFILE
	}
	c, _ := net.Pipe()
	return c, nil
}

// An agent with too many open files must not keep a processor busy until some
// are closed.
func TestAcceptBacksOffOnEMFILE(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fullListener{until: time.Now().Add(time.Minute)}
		if c := limit.Accept(t.Context(), l, slog.New(slog.DiscardHandler)); c == nil || l.attempts > 1000 {
			t.Errorf("accepted %v after %d attempts in a minute", c, l.attempts)
		}
	})
}
