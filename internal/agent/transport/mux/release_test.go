package mux

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// After a goodbye, the client finishes the requests in flight and then disconnects, however they end.
func TestGoodbyeEndsConnectionAfterLastRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		draining, served, refuse := make(chan struct{}), make(chan error, 1), true
		h := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			delay, _ := time.ParseDuration(r.URL.RawQuery)
			select {
			case <-time.After(delay):
			case <-r.Context().Done():
			}
		})
		c := NewClient(t.Context(), func(ctx context.Context, _ string) (net.Conn, error) {
			if refuse {
				return nil, errors.New("refused")
			}
			a, b := net.Pipe()
			go func() { served <- Serve(ctx, b, h, nil, draining, slog.New(slog.DiscardHandler)) }()
			return a, nil
		})
		if _, err := c.RoundTrip(newRequest(t, "PUT", "/", "")); err == nil {
			t.Fatal("a request without a connection succeeded")
		}
		refuse = false
		start := time.Now()
		for _, delay := range []string{"2s", "3s"} {
			go func() {
				if got := formatResult(c.RoundTrip(newRequest(t, "PUT", "/?"+delay, ""))); got != "200 " {
					t.Errorf("request in flight: %s", got)
				}
			}()
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := c.RoundTrip(newRequest(t, "PUT", "/?1h", "").WithContext(ctx)); err == nil || isDialError(err) {
			t.Errorf("abandoned request: %v, want an unknown outcome", err)
		}
		close(draining)
		synctest.Wait()
		if _, err := c.RoundTrip(newRequest(t, "PUT", "/", "")); !isDialError(err) {
			t.Errorf("request after the goodbye: %v, want a dial error", err)
		}
		<-served
		if synctest.Wait(); time.Since(start) != 3*time.Second || len(c.links) > 0 {
			t.Errorf("disconnected after %v with %d links left, want 3s and none", time.Since(start), len(c.links))
		}
	})
}

func TestEveryOutcomeEndsRequestInFlight(t *testing.T) {
	s := &serverConn{ctx: t.Context(), log: slog.New(slog.DiscardHandler), queue: make(chan []byte, 1), maxRead: MaxRead}
	for name, h := range map[string]http.HandlerFunc{
		"/empty": func(http.ResponseWriter, *http.Request) {}, "/busy": rejectBusy, "invalid target": nil,
		"/panic": func(http.ResponseWriter, *http.Request) { panic("bug") },
		"/long":  func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, MaxRead)) },
	} {
		s.inFlight.Store(1)
		s.handle(1, &http.Request{Method: "GET", RequestURI: name}, h)
		if <-s.queue; s.inFlight.Load() != 0 {
			t.Errorf("%s: %d requests are still in flight", name, s.inFlight.Load())
		}
	}
}

// Whatever one end accepts as fitting, the other end must accept too, or the connection breaks.
func TestMessagesAtTheLimitsArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		overhead, size := len(appendResponse(beginFrame(nil, 1), 200, nil))-lengthPrefixSize, make(chan int, 1)
		h := newPipeServer(func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, <-size-overhead)) })
		c := NewClient(t.Context(), h.dial)
		for method, limit := range map[string]int{"GET": MaxRead, "HEAD": MaxRead, "PUT": MaxResponse} {
			for excess, want := range []error{nil, ErrTooLong} {
				req := newRequest(t, method, "/", strings.Repeat("x", MaxBody))
				req.Header["X"] = strings.Split(strings.Repeat("x", maxHeaderCount), "")
				req.Header["X"][0] = strings.Repeat("x", maxRequestHead-20*maxHeaderCount)
				size <- limit + excess
				if _, err := c.RoundTrip(req); !Fits(req) || err != want {
					t.Errorf("%s with a response of %d bytes: fits %t, error %v; want %v", method, limit+excess, Fits(req), err, want)
				}
				if req.Header.Add("X", "x"); Fits(req) {
					t.Error("a request with too many headers fits")
				}
			}
		}
	})
}
