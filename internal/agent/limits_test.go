package agent

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"praetor/internal/agent/config"
	"praetor/kv"
)

// The listener of a real agent must apply the limits in the configuration.
func TestListenerEnforcesLimits(t *testing.T) {
	const maxConns, maxHeader, maxValue = 3, 8 << 10, 1000
	a, err := startServer(t, t.TempDir(), func(c *config.Config) {
		c.Limits.HTTPConns, c.HTTP.MaxHeader, c.Limits.KVValue = maxConns, maxHeader, maxValue
		c.Limits.Rate = config.Rate{Mode: "enforcing", Read: -1, Write: 0.001}
		c.HTTP.Headers = map[string]string{"X-Ours": "yes"}
	})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	addr := a.cfg.HTTPListen()[0].String()
	dial := func() (net.Conn, *bufio.Reader) {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(waitTimeout))
		return c, bufio.NewReader(c)
	}
	roundTrip := func(c net.Conn, r *bufio.Reader, request string) string {
		t.Helper()
		io.WriteString(c, request)
		resp, err := http.ReadResponse(r, nil)
		if err != nil {
			t.Fatalf("%.40q: %v", request, err)
		}
		defer resp.Body.Close()
		b, _ := io.ReadAll(resp.Body)
		return fmt.Sprintf("%d %s %.60s", resp.StatusCode, resp.Header.Get("X-Ours"), b)
	}
	first, r := dial()
	for range 3 { // the connection is kept
		if got := roundTrip(first, r, "GET /v1/agent/version HTTP/1.1\r\nHost: x\r\n\r\n"); !strings.HasPrefix(got, `200 yes {"SHA"`) {
			t.Errorf("got %s", got)
		}
	}
	if got := roundTrip(first, r, "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 1001\r\n\r\n"+strings.Repeat("x", 1001)); !strings.HasPrefix(got, "413 yes") {
		t.Errorf("a value of 1001 bytes: %s", got)
	}
	second, r := dial()
	if got := roundTrip(second, r, "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nx"); !strings.HasPrefix(got, "429 yes rate limit exceeded") {
		t.Errorf("a second write: %s", got) // the burst of so low a rate is one
	}
	if got := roundTrip(second, r, "GET /v1/kv/a?stale HTTP/1.1\r\nHost: x\r\n\r\n"); !strings.HasPrefix(got, "404 yes") {
		t.Errorf("a read beside it: %s", got)
	}
	for name, request := range map[string]string{
		"a header": "GET /v1/agent/version HTTP/1.1\r\nHost: x\r\nX: " + strings.Repeat("x", 2*maxHeader) + "\r\n\r\n",
		"a URL":    "GET /v1/kv/" + strings.Repeat("x", 2*maxHeader) + " HTTP/1.1\r\nHost: x\r\n\r\n",
	} {
		c, r := dial()
		if got := roundTrip(c, r, request); !strings.HasPrefix(got, "431") {
			t.Errorf("%s of %d bytes: %s", name, 2*maxHeader, got)
		}
		io.Copy(io.Discard, r) // until it is closed, which makes room for another
		c.Close()
	}
	if got := roundTrip(second, r, "GET /v1/kv/"+strings.Repeat("k", kv.MaxKey+1)+" HTTP/1.1\r\nHost: x\r\n\r\n"); !strings.HasPrefix(got, "400 yes") {
		t.Errorf("a long key: %s", got)
	}
}

// A client that has used up its connections gets another only after it has
// closed one.
func TestPerClientConnectionLimit(t *testing.T) {
	a, err := startServer(t, t.TempDir(), func(c *config.Config) { c.Limits.HTTPConns = 3 })
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	// works reports whether a connection is served, or turned away: with 429,
	// which is lost if the request arrives after the end of the connection.
	isServed := func(c net.Conn) bool {
		c.SetDeadline(time.Now().Add(waitTimeout))
		io.WriteString(c, "GET /v1/agent/version HTTP/1.1\r\nHost: x\r\n\r\n")
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		var timeout net.Error
		if errors.As(err, &timeout) && timeout.Timeout() {
			t.Fatal("neither answered nor closed")
		}
		if err == nil && resp.StatusCode != http.StatusOK && resp.StatusCode != http.StatusTooManyRequests {
			t.Fatalf("answered with %s", resp.Status)
		}
		return err == nil && resp.StatusCode == http.StatusOK
	}
	var open []net.Conn
	for i := range 5 {
		c, err := net.Dial("tcp", a.cfg.HTTPListen()[0].String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if got := isServed(c); got != (i < 3) {
			t.Errorf("connection %d: answered=%v", i+1, got)
		}
		open = append(open, c)
	}
	open[0].Close()
	eventually(t, "a closed connection makes room", func() bool { // the agent sees its end when it reads it
		c, err := net.Dial("tcp", a.cfg.HTTPListen()[0].String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		return isServed(c)
	})
}
