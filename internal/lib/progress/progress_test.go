package progress

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/lib/network/memnet"
)

// pacedReader returns size bytes, step bytes each second.
type pacedReader struct{ size, step int }

func (r *pacedReader) Read(p []byte) (int, error) {
	if r.size == 0 {
		return 0, io.EOF
	}
	time.Sleep(time.Second)
	n := min(len(p), r.step, r.size)
	r.size -= n
	return n, nil
}

// readPaced reads r to its end, step bytes each second, and returns how many it got.
func readPaced(r io.Reader, step int) (total int, err error) {
	for buf := make([]byte, step); err == nil; time.Sleep(time.Second) {
		var n int
		n, err = io.ReadFull(r, buf)
		total += n
	}
	return total, err
}

func TestMinimumRatesOnConnection(t *testing.T) {
	const size = 300_000
	for _, test := range []struct {
		write    bool
		rate     int
		succeeds bool
	}{{false, 600, true}, {false, 500, false}, {false, 1, false}, {true, 2400, true}, {true, 2000, false}, {true, 1, false}} {
		synctest.Test(t, func(t *testing.T) {
			defer time.Sleep(time.Minute) // lets the peer finish
			c, peer := net.Pipe()
			defer c.Close()
			var err error
			start := time.Now()
			if test.write {
				go readPaced(peer, test.rate)
				_, err = NewWriter(c).Write(make([]byte, size))
			} else {
				go io.Copy(peer, &pacedReader{size, test.rate})
				_, err = io.CopyN(io.Discard, NewReader(c), size)
			}
			if took := time.Since(start); test.succeeds != (err == nil) ||
				err != nil && (took != Timeout || !errors.Is(err, os.ErrDeadlineExceeded)) {
				t.Errorf("%+v: got %v after %v", test, err, took)
			}
		})
	}
}

// A testServer is an HTTP server under Limit, and a client of it.
type testServer struct {
	host   *memnet.Host
	client *http.Client
}

const serverAddr = "10.0.0.1:80"

func newTestServer(t *testing.T, useHTTP2 bool, h http.HandlerFunc) testServer {
	n := memnet.New(1)
	n.AddRule(memnet.Rule{FromPort: 80, Buffer: 64 << 10})
	near, far := n.Boot(netip.MustParseAddr("10.0.0.2")), n.Boot(netip.MustParseAddr("10.0.0.1"))
	l, err := far.Listen("tcp", serverAddr)
	if err != nil {
		t.Fatal(err)
	}
	var protocols http.Protocols
	protocols.SetHTTP1(!useHTTP2)
	protocols.SetUnencryptedHTTP2(useHTTP2)
	s := &http.Server{
		Handler: h, Protocols: &protocols, HTTP2: new(http.HTTP2Config),
		ConnContext: func(ctx context.Context, _ net.Conn) context.Context { return ctx },
	}
	Limit(s)
	go s.Serve(l)
	t.Cleanup(func() { s.Close(); near.Kill(); time.Sleep(time.Hour) })
	return testServer{near, &http.Client{Transport: &http.Transport{
		DialContext: near.DialContext, Protocols: &protocols, HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10},
	}}}
}

func (s testServer) send(t *testing.T, method string, body io.Reader) io.Reader {
	req, _ := http.NewRequest(method, "http://"+serverAddr, body)
	resp, err := s.client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return resp.Body
}

func forBothVersions(t *testing.T, f func(t *testing.T, useHTTP2 bool)) {
	for name, useHTTP2 := range map[string]bool{"HTTP1": false, "HTTP2": true} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { f(t, useHTTP2) }) })
	}
}

func TestBodyMustMakeProgress(t *testing.T) {
	forBothVersions(t, func(t *testing.T, useHTTP2 bool) {
		errs := make(chan error, 1)
		s := newTestServer(t, useHTTP2, func(w http.ResponseWriter, r *http.Request) {
			_, err := io.CopyN(io.Discard, r.Body, 1)
			time.Sleep(time.Minute) // the server's own delay does not count
			if err == nil {
				_, err = io.Copy(io.Discard, r.Body)
			}
			time.Sleep(time.Minute)
			errs <- errors.Join(err, r.Context().Err())
		})
		s.send(t, "PUT", &pacedReader{2_000_000, 600}) // almost an hour
		if err := <-errs; err != nil {
			t.Errorf("slow body: %v", err)
		}
		s.send(t, "PUT", &pacedReader{1000, 1})
		if err := <-errs; !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("trickling body: got %v, want a timeout", err)
		}
	})
}

func TestResponseMustMakeProgress(t *testing.T) {
	forBothVersions(t, func(t *testing.T, useHTTP2 bool) {
		const size = 1 << 20
		errs := make(chan error, 1)
		s := newTestServer(t, useHTTP2, func(w http.ResponseWriter, _ *http.Request) {
			_, err := w.Write(make([]byte, size))
			errs <- err
		})
		if n, _ := readPaced(s.send(t, "GET", nil), 300); n != size || <-errs != nil {
			t.Errorf("a slow client got %d bytes, want %d", n, size)
		}
		start := time.Now()
		go readPaced(io.LimitReader(s.send(t, "GET", nil), 1000), 1)
		if err, took := <-errs, time.Since(start); err == nil || took > responseTimeout+time.Second {
			t.Errorf("trickling client: got %v after %v, want an error after %v", err, took, responseTimeout)
		}
	})
}

func TestStreamMayBeQuietButClientMustRead(t *testing.T) {
	forBothVersions(t, func(t *testing.T, useHTTP2 bool) {
		ended := make(chan struct{})
		line := []byte(strings.Repeat("x", 3000) + "\n")
		s := newTestServer(t, useHTTP2, func(w http.ResponseWriter, r *http.Request) {
			defer close(ended)
			_, out := Stream(w, r)
			_, err := out.Write(line)
			time.Sleep(time.Hour)
			for err == nil {
				_, err = out.Write(line)
			}
		})
		r := bufio.NewReader(s.send(t, "GET", nil))
		for range 2 {
			if _, err := r.ReadString('\n'); err != nil {
				t.Fatal(err)
			}
		}
		start := time.Now()
		<-ended
		if took := time.Since(start).Round(time.Second); took != Timeout {
			t.Errorf("the stream ended %v after the client stopped reading, want %v", took, Timeout)
		}
	})
}

func TestHalfClosedConnection(t *testing.T) {
	const get = "GET / HTTP/1.1\r\nHost: x\r\n\r\n"
	work := func(steps int, pause time.Duration) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			for range steps {
				select {
				case <-time.After(pause):
					io.WriteString(w, "ok")
				case <-r.Context().Done():
					io.WriteString(w, "canceled")
					return
				}
			}
		}
	}
	for _, test := range []struct {
		name, request string
		handler       http.HandlerFunc
		want          string // the end of the response; "" for none
		within        time.Duration
	}{
		{"slow request", get, work(1, 59*time.Second), "ok", time.Minute},
		{"slow response", get, work(3, 59*time.Second), "okokok", 3 * time.Minute},
		{"pipelined requests", get + get, work(1, time.Second), "ok", 3 * time.Second},
		{"upload", "PUT / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
			func(w http.ResponseWriter, r *http.Request) {
				io.Copy(io.Discard, r.Body)
				work(1, 10*time.Minute)(w, r)
			}, "ok", 11 * time.Minute},
		{"abandoned request", get, work(1, 24*time.Hour), "", 91 * time.Second},
		{"stream", get, func(w http.ResponseWriter, r *http.Request) {
			ctx, _ := Stream(w, r)
			<-ctx.Done()
			io.WriteString(w, "end")
		}, "end", time.Second},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, err := newTestServer(t, false, test.handler).host.DialContext(t.Context(), "tcp", serverAddr)
				if err != nil {
					t.Fatal(err)
				}
				io.WriteString(c, test.request)
				c.(interface{ CloseWrite() error }).CloseWrite()
				start := time.Now()
				b, _ := io.ReadAll(c)
				if took := time.Since(start); !strings.HasSuffix(string(b), test.want) ||
					test.want == "" && len(b) > 0 || took > test.within {
					t.Errorf("got %q after %v, want %q within %v", b, took, test.want, test.within)
				}
			})
		})
	}
}
