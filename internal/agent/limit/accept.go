package limit

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"praetor/internal/lib/slowlock"
)

// acceptPause is the delay after a failed Accept. The usual cause is too many open
// files, which takes time to clear.
const acceptPause = 100 * time.Millisecond

// Accept returns the next connection, retrying on errors. It returns nil once ctx is
// canceled or the listener is closed.
func Accept(ctx context.Context, l net.Listener, log *slog.Logger) net.Conn {
	for {
		c, err := l.Accept()
		if err == nil {
			return c
		}
		if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return nil
		}
		log.Warn("agent: cannot accept a connection", "error", err)
		if !slowlock.Sleep(ctx, acceptPause) {
			return nil
		}
	}
}
