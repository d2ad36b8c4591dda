package mux

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// pipeServer is a server whose connections are in-memory pipes.
type pipeServer struct {
	http.Handler
	dials     atomic.Int32
	conns     chan net.Conn // the server ends of the pipes
	serveErrs chan error    // results of Serve
}

func newPipeServer(h http.HandlerFunc) *pipeServer {
	return &pipeServer{Handler: h, conns: make(chan net.Conn, 8), serveErrs: make(chan error, 8)}
}

func (s *pipeServer) dial(ctx context.Context, _ string) (net.Conn, error) {
	s.dials.Add(1)
	a, b := net.Pipe()
	s.conns <- b
	go func() { s.serveErrs <- Serve(ctx, b, s, nil, nil, slog.New(slog.DiscardHandler)) }()
	return a, nil
}

func newRequest(t *testing.T, method, target, body string) *http.Request {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, "http://server"+target, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	return req
}

// formatResult returns the status and body of a response, or the error text.
func formatResult(resp *http.Response, err error) string {
	if err != nil {
		return err.Error()
	}
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprintf("%d %s", resp.StatusCode, b)
}

func isDialError(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// echo responds with a description of the request.
func echo(w http.ResponseWriter, r *http.Request) {
	b, _ := io.ReadAll(r.Body)
	w.Header()["X-Two"] = []string{"a", "b"}
	w.Header().Set("X-Asked", r.Header.Get("X-Ask"))
	w.WriteHeader(http.StatusTeapot)
	fmt.Fprintf(w, "%s %s %s %q %q %s", r.Method, r.Host, r.RequestURI, r.URL.Path, r.URL.Query(), b)
}

// All requests share one connection, and the first one completes last. Each must get
// its own response.
func TestEachRequestGetsItsOwnResponse(t *testing.T) {
	const n = 500
	var others sync.WaitGroup
	others.Add(n - 1)
	h := newPipeServer(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("X-Ask") == "0" {
			others.Wait()
		} else {
			defer others.Done()
		}
		echo(w, r)
	})
	c := NewClient(t.Context(), h.dial)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() {
			req := newRequest(t, "PUT", fmt.Sprintf("/v1/kv/a//%d%%2F?b=%d", i, i), strings.Repeat("x", i))
			req.Header.Set("X-Ask", fmt.Sprint(i))
			resp, err := c.RoundTrip(req)
			want := fmt.Sprintf("418 PUT server /v1/kv/a//%d%%2F?b=%d %q map[%q:[%q]] %s",
				i, i, fmt.Sprintf("/v1/kv/a//%d/", i), "b", fmt.Sprint(i), strings.Repeat("x", i))
			if got := formatResult(resp, err); got != want {
				t.Errorf("got %s, want %s", got, want)
			} else if resp.Header.Get("X-Asked") != fmt.Sprint(i) || len(resp.Header["X-Two"]) != 2 {
				t.Errorf("request %d: unexpected headers %v", i, resp.Header)
			}
		})
	}
	wg.Wait()
	if h.dials.Load() != 1 {
		t.Errorf("%d connections, want 1", h.dials.Load())
	}
}

func TestOversizedResponseFailsOnlyItsRequest(t *testing.T) {
	h := newPipeServer(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/long":
			for range 3 {
				if _, err := w.Write(make([]byte, MaxResponse/2)); err != nil {
					panic(http.ErrAbortHandler)
				}
			}
		case "/headers":
			w.Header().Set("X-Long", strings.Repeat("x", MaxResponse))
		case "/fits":
			_, _ = w.Write(make([]byte, MaxRead-100))
		}
	})
	c := NewClient(t.Context(), h.dial)
	for _, path := range []string{"/long", "/headers"} {
		if _, err := c.RoundTrip(newRequest(t, "GET", path, "")); !errors.Is(err, ErrTooLong) {
			t.Errorf("%s: %v, want %v", path, err, ErrTooLong)
		}
	}
	if got := formatResult(c.RoundTrip(newRequest(t, "GET", "/fits", ""))); len(got) != MaxRead-100+len("200 ") {
		t.Errorf("response within the limit has the wrong size %d: %.100s", len(got), got)
	}
	if h.dials.Load() != 1 {
		t.Errorf("%d connections, want 1", h.dials.Load())
	}
}

func TestHandlerPanicFailsOnlyItsRequest(t *testing.T) {
	h := newPipeServer(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/" {
			_, _ = w.Write([]byte("half"))
			panic(r.URL.Path)
		}
	})
	c := NewClient(t.Context(), h.dial)
	if _, err := c.RoundTrip(newRequest(t, "GET", "/x", "")); !errors.Is(err, errAborted) || isDialError(err) {
		t.Errorf("RoundTrip() = %v, want %v", err, errAborted)
	}
	if got := formatResult(c.RoundTrip(newRequest(t, "GET", "/", ""))); got != "200 " || h.dials.Load() != 1 {
		t.Errorf("%s over %d connections, want 200 over 1", got, h.dials.Load())
	}
}

// When a connection breaks, the next request must get a new one. A request that was
// waiting for its response must fail with an error that indicates it may have been
// executed.
func TestBrokenConnectionFailsRequestsAndIsReplaced(t *testing.T) {
	received := make(chan struct{})
	var puts atomic.Int32
	h := newPipeServer(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "PUT" && puts.Add(1) == 1 {
			close(received)
			<-r.Context().Done()
		}
	})
	c := NewClient(t.Context(), h.dial)
	if got := formatResult(c.RoundTrip(newRequest(t, "GET", "/", ""))); got != "200 " {
		t.Fatal(got)
	}
	failed := make(chan error)
	go func() {
		_, err := c.RoundTrip(newRequest(t, "PUT", "/", "x"))
		failed <- err
	}()
	<-received
	(<-h.conns).Close()
	if err := <-failed; err == nil || isDialError(err) {
		t.Errorf("pending request = %v, want a non-dial error", err)
	}
	<-h.serveErrs // the handler's context was canceled
	if got := formatResult(c.RoundTrip(newRequest(t, "GET", "/", ""))); got != "200 " || h.dials.Load() != 2 {
		t.Errorf("%s over %d connections, want 200 over 2", got, h.dials.Load())
	}
}

// A request that finds its connection already broken has not been sent, so it can use a
// new connection.
func TestBrokenConnectionAcceptsNoRequests(t *testing.T) {
	c := NewClient(t.Context(), nil)
	l := &link{queue: make(chan []byte, queueLength), up: make(chan struct{}), down: make(chan struct{}),
		err: io.EOF, waiting: map[uint64]chan []byte{}}
	c.links["server"] = l
	close(l.up)
	close(l.down)
	for range 50 { // select picks a ready case at random
		if got, _, err := c.link(t.Context(), "server"); got != l || err != nil {
			t.Fatalf("link() = %v, want the broken link and no error", err)
		}
		if _, sent, err := l.roundTrip(newRequest(t, "PUT", "/", ""), nil); sent || err != io.EOF {
			t.Fatalf("roundTrip: sent = %v, err = %v; want false, EOF", sent, err)
		}
	}
}

func TestProtocolMismatchIsDialError(t *testing.T) {
	for _, test := range []struct {
		name  string
		serve func(net.Conn)
		want  string
	}{
		{"server closes connection", func(c net.Conn) { c.Close() }, "older"},
		{"server has newer version", func(c net.Conn) { _, _ = c.Write([]byte{version + 1}) }, "version 2"},
	} {
		c := NewClient(t.Context(), func(context.Context, string) (net.Conn, error) {
			a, b := net.Pipe()
			go test.serve(b)
			return a, nil
		})
		_, err := c.RoundTrip(newRequest(t, "PUT", "/", "x"))
		if !isDialError(err) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want a dial error containing %q", test.name, err, test.want)
		}
	}
}

// A client must detect within 10 s that its server has stopped. A slow response must
// not break the connection.
func TestHeartbeatDistinguishesDeadFromSlowServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newPipeServer(func(w http.ResponseWriter, r *http.Request) { time.Sleep(time.Minute) })
		ctx, cancel := context.WithCancel(t.Context())
		c := NewClient(ctx, h.dial)
		if got := formatResult(c.RoundTrip(newRequest(t, "GET", "/", ""))); got != "200 " || h.dials.Load() != 1 {
			t.Errorf("slow server: %s over %d connections, want 200 over 1", got, h.dials.Load())
		}
		cancel()
		synctest.Wait()

		dead := NewClient(t.Context(), func(context.Context, string) (net.Conn, error) {
			a, b := net.Pipe()
			go func() {
				_, _ = b.Write([]byte{version})
				_, _ = io.Copy(io.Discard, b)
			}()
			return a, nil
		})
		start := time.Now()
		_, err := dead.RoundTrip(newRequest(t, "GET", "/", ""))
		if elapsed := time.Since(start); err == nil || elapsed > silenceTimeout {
			t.Errorf("silent server: %v after %v, want an error after %v", err, elapsed, silenceTimeout)
		}
	})
}

func TestServerClosesIdleConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newPipeServer(echo)
		a, _ := h.dial(t.Context(), "")
		start := time.Now()
		_, _ = io.Copy(io.Discard, a)
		if took := time.Since(start); took != idleTimeout {
			t.Errorf("connection closed after %v, want %v", took, idleTimeout)
		}
		<-h.serveErrs
	})
}

// A client that keeps sending is not idle, even if every read ends in the middle of a
// frame.
func TestPartialFramesKeepConnectionAlive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newPipeServer(echo)
		a, _ := h.dial(t.Context(), "")
		echoed := make(chan int)
		go func() {
			b, _ := io.ReadAll(a)
			echoed <- len(b)
		}()
		heartbeat := endFrame(beginFrame(nil, 0))
		half := len(heartbeat) / 2
		_, _ = a.Write(heartbeat[:half])
		const n = 10
		for range n {
			time.Sleep(idleTimeout - time.Second)
			if _, err := a.Write(append(heartbeat[half:], heartbeat[:half]...)); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		a.Close()
		if got, want := <-echoed, 1+n*len(heartbeat); got != want {
			t.Errorf("received %d bytes, want %d", got, want)
		}
		<-h.serveErrs
	})
}

func TestCanceledRequestReturnsImmediately(t *testing.T) {
	received, release := make(chan struct{}), make(chan struct{})
	h := newPipeServer(func(w http.ResponseWriter, r *http.Request) { close(received); <-release })
	c := NewClient(t.Context(), h.dial)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-received; cancel() }()
	_, err := c.RoundTrip(newRequest(t, "GET", "/", "").WithContext(ctx))
	if !errors.Is(err, context.Canceled) {
		t.Errorf("RoundTrip() = %v, want %v", err, context.Canceled)
	}
	close(release)
}

// A request over the limit is rejected, and the connection keeps working.
func TestRequestOverLimitIsRejected(t *testing.T) {
	if testing.Short() {
		t.Skip("the race detector needs minutes for this many goroutines")
	}
	synctest.Test(t, func(t *testing.T) { // virtual time keeps a busy machine from causing timeouts
		release := make(chan struct{})
		var arrived sync.WaitGroup
		arrived.Add(maxInFlight)
		h := newPipeServer(func(w http.ResponseWriter, r *http.Request) { arrived.Done(); <-release })
		c := NewClient(t.Context(), h.dial)
		var wg sync.WaitGroup
		for range maxInFlight {
			wg.Go(func() {
				if got := formatResult(c.RoundTrip(newRequest(t, "GET", "/", ""))); got != "200 " {
					t.Errorf("request within the limit: %s, want 200", got)
				}
			})
		}
		arrived.Wait()
		if got := formatResult(c.RoundTrip(newRequest(t, "GET", "/", ""))); !strings.HasPrefix(got, "429 ") {
			t.Errorf("request over the limit: %s, want 429", got)
		}
		close(release)
		wg.Wait()
		arrived.Add(1)
		if got := formatResult(c.RoundTrip(newRequest(t, "GET", "/", ""))); got != "200 " {
			t.Errorf("after the others finished: %s, want 200", got)
		}
	})
}
