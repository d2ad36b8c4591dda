package gather

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync/atomic"
	"testing"
)

// counter is a listener that counts the writes to its connections.
type counter struct {
	net.Listener
	writes atomic.Int32
}

type countedConn struct {
	net.Conn
	*counter
}

func (l *counter) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return countedConn{c, l}, err
}

func (c countedConn) Close() error { return c.Conn.Close() }

func (c countedConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}

func TestResponseTakesOneWrite(t *testing.T) {
	data := bytes.Repeat([]byte("0123456789"), 10_000)
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size, _ := strconv.Atoi(r.URL.RawQuery)
		w.Header().Set("Content-Length", r.URL.RawQuery)
		if _, err := (Writer{w, r}).Write(data[:size]); err != nil {
			t.Errorf("writing %d bytes: %v", size, err)
		}
	}))
	l := &counter{Listener: s.Listener}
	s.Listener, s.Config.ConnContext = Listener(l), ConnContext
	s.Start()
	defer s.Close()
	for _, size := range []int{1, minBody, minBody + 1, 5000, 10, maxBody, maxBody + 1, len(data)} {
		l.writes.Store(0)
		resp, err := s.Client().Get(s.URL + "?" + strconv.Itoa(size))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || !bytes.Equal(body, data[:size]) {
			t.Errorf("got %d bytes and error %v, want the %d bytes written", len(body), err, size)
		}
		if n := l.writes.Load(); size <= maxBody && n != 1 {
			t.Errorf("a body of %d bytes took %d writes, want 1", size, n)
		}
	}
}
