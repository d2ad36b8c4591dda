package limit

import (
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A modelConn is a connection whose reads fail with readErr.
type modelConn struct {
	fakeConn
	readErr  error
	accepted net.Conn
}

func (c *modelConn) Read([]byte) (int, error) { return 0, c.readErr }

// offerListener accepts one connection, and then fails.
type offerListener struct {
	net.Listener
	next net.Conn
}

func (l *offerListener) Accept() (c net.Conn, err error) {
	if c, l.next = l.next, nil; c == nil {
		return nil, net.ErrClosed
	}
	return c, nil
}

// However connections end, the listener counts exactly those that are open.
func TestListenerCountsMatchOpenConnections(t *testing.T) {
	rng, inner, slots, limit := rand.New(rand.NewPCG(1, 1)), new(offerListener), make(chan struct{}, 5), 2
	l := PerClient(inner, func() int { return limit }, slots, func(string, ...any) {}).(*perClientListener)
	var open []*modelConn
	count := func(host string) (all, abandoned int) {
		for _, c := range open {
			if c.host == host {
				if all++; c.readErr == io.EOF {
					abandoned++
				}
			}
		}
		return all, abandoned
	}
	for step := range 3000 {
		switch op := rng.IntN(20); {
		case op == 0:
			limit = rng.IntN(4)
		case op < 5 && len(open) > 0:
			c := open[rng.IntN(len(open))]
			c.accepted.Close()
			c.accepted.Close()
		case op < 8 && len(open) > 0:
			if c := open[rng.IntN(len(open))]; c.readErr != io.EOF {
				c.readErr = []error{io.EOF, os.ErrDeadlineExceeded, nil}[rng.IntN(3)]
				c.accepted.Read(nil)
			}
		default:
			host := []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}[rng.IntN(3)]
			c := &modelConn{fakeConn: fakeConn{host: host, closed: new(int), written: new(strings.Builder)}}
			own, abandoned := count(host)
			total, want := len(open), ""
			if limit > 0 && own >= limit && abandoned > 0 {
				own, total = own-1, total-1
			}
			if limit > 0 && own >= limit {
				want = clientLimitResponse
			} else if total == cap(slots) {
				want = totalLimitResponse
			}
			inner.next = c
			c.accepted, _ = l.Accept()
			if c.written.String() != want || (c.accepted == nil) != (want != "") || (*c.closed > 0) != (want != "") {
				t.Fatalf("step %d: response %q, closed %d times; want %q", step, c.written, *c.closed, want)
			}
			open = append(open, c)
		}
		open = slices.DeleteFunc(open, func(c *modelConn) bool { return *c.closed > 0 })
		counted := 0
		for host, conns := range l.open {
			if own, _ := count(host); own != len(conns) || own == 0 {
				t.Fatalf("step %d: %s has %d connections, but %d are counted", step, host, own, len(conns))
			}
			counted += len(conns)
		}
		if counted != len(open) || len(slots) != len(open) {
			t.Fatalf("step %d: %d connections are open, but %d are counted and %d have a slot", step, len(open), counted, len(slots))
		}
	}
}

func TestWarningCountsOccurrencesSinceLastWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Warning
		var got []uint64
		for _, pause := range []time.Duration{0, 0, warningInterval - 1, 1, 1, warningInterval, warningInterval} {
			time.Sleep(pause)
			got = append(got, w.Count())
		}
		if want := []uint64{1, 0, 0, 3, 0, 2, 1}; !slices.Equal(got, want) {
			t.Errorf("counts = %v, want %v", got, want)
		}
	})
}
