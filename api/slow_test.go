package api_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
)

// pipeListener is a listener of connections in memory, for servers in virtual time.
type pipeListener struct {
	conns  chan net.Conn
	closed chan struct{}
}

func (p pipeListener) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p pipeListener) Close() error   { close(p.closed); return nil }
func (p pipeListener) Addr() net.Addr { return &net.UnixAddr{Name: "pipe"} }

// A client that takes its time costs the agent a bounded one: each line is what
// the client sends before it falls silent, or goes on with a byte a second, and
// when the agent gives up on it.
func TestSlowClientsAreDisconnected(t *testing.T) {
	for _, test := range []struct {
		name, sends string
		after       time.Duration
		wantResp    string
		trickles    bool
	}{
		{"nothing", "", 10 * time.Second, "", false},
		{"half a header", "GET /v1/status/leader HTTP/1.1\r\nHost:", 10 * time.Second, "", false},
		{"half a body", "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nabc", 30 * time.Second, "400 Bad Request", false},
		{"a body byte by byte", "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n", 30 * time.Second, "400 Bad Request", true},
		{"half a chunk", "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nabc", 30 * time.Second, "400 Bad Request", false},
		{"a body that nobody wants", "GET /v1/status/leader HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nabc", 30 * time.Second, "400 Bad Request", false},
		{"one request", "GET /v1/status/leader HTTP/1.1\r\nHost: x\r\n\r\n", 2 * time.Minute, "200 OK", false},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := pipeListener{make(chan net.Conn), make(chan struct{})}
				srv := api.NewServer(t.Context(), api.New(api.Config{Datacenter: "dc1",
					Store: apitest.NewStore(), Agent: &apitest.Agent{}}))
				go func() { _ = srv.Serve(l) }()
				defer srv.Close()
				clientConn, serverConn := net.Pipe()
				defer clientConn.Close()
				l.conns <- serverConn
				startTime := time.Now()
				sent := make(chan struct{})
				go func() {
					defer close(sent)
					_, err := io.WriteString(clientConn, test.sends)
					for test.trickles && err == nil {
						time.Sleep(time.Second) // virtual time
						_, err = io.WriteString(clientConn, "x")
					}
				}()
				resp, err := io.ReadAll(bufio.NewReader(clientConn))
				if err != nil && !errors.Is(err, io.ErrClosedPipe) {
					t.Fatal(err)
				}
				if elapsed := time.Since(startTime); elapsed < test.after || elapsed > test.after+time.Second {
					t.Errorf("cut off after %v, want %v", elapsed, test.after)
				}
				if !strings.Contains(string(resp), test.wantResp) {
					t.Errorf("got %q, want %q", resp, test.wantResp)
				}
				clientConn.Close()
				<-sent
			})
		})
	}
}

// A client that asks and does not read the answer loses its connection.
func TestClientThatDoesNotReadIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := pipeListener{make(chan net.Conn), make(chan struct{})}
		srv := api.NewServer(t.Context(), api.New(api.Config{Datacenter: "dc1", Store: apitest.NewStore(), Agent: &apitest.Agent{}}))
		go func() { _ = srv.Serve(l) }()
		defer srv.Close()
		clientConn, serverConn := net.Pipe()
		defer clientConn.Close()
		l.conns <- serverConn
		if _, err := io.WriteString(clientConn, "GET /v1/status/leader HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5*time.Minute + time.Second)
		if n, err := clientConn.Read(make([]byte, 100)); err != io.EOF {
			t.Errorf("read %d bytes, %v; want the connection to be closed", n, err)
		}
	})
}

// slowAgent takes a minute to register a service.
type slowAgent struct{ *apitest.Agent }

func (a slowAgent) RegisterService(ctx context.Context, _ api.ServiceDefinition, _ bool) error {
	select {
	case <-time.After(time.Minute):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// The deadline of a body ends when it has been read: what the request is
// about may take longer. Nor does it reach into the connection's next request,
// a blocking query.
func TestBodyDeadlineIsClearedAfterRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := pipeListener{make(chan net.Conn), make(chan struct{})}
		srv := api.NewServer(t.Context(), api.New(api.Config{Datacenter: "dc1",
			Store: apitest.NewStore(), Agent: slowAgent{&apitest.Agent{}}}))
		go func() { _ = srv.Serve(l) }()
		defer srv.Close()
		clientConn, serverConn := net.Pipe()
		defer clientConn.Close()
		l.conns <- serverConn
		r := bufio.NewReader(clientConn)
		for _, request := range []string{
			"PUT /v1/agent/service/register HTTP/1.1\r\nHost: x\r\nContent-Length: 14\r\n\r\n{\"Name\":\"web\"}",
			"PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabc",
			"GET /v1/kv/a?raw&index=11 HTTP/1.1\r\nHost: x\r\n\r\n", // 5 minutes and more
		} {
			go func() { _, _ = io.WriteString(clientConn, request) }()
			resp, err := http.ReadResponse(r, nil)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.Copy(io.Discard, resp.Body)
			if resp.StatusCode != http.StatusOK {
				t.Errorf("%.20s: %s", request, resp.Status)
			}
		}
	})
}
