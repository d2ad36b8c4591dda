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

// pipeListener is an in-memory listener for servers that run in virtual time.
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

// A slow client can hold a connection for only a limited time. Each case lists what the
// client sends before it stalls (or slows to one byte per second), and when the agent
// disconnects it.
func TestSlowClientsAreDisconnected(t *testing.T) {
	for _, test := range []struct {
		name, sends string
		wantTimeout time.Duration
		wantResp    string
		trickles    bool
	}{
		{"no data", "", 10 * time.Second, "", false},
		{"partial header", "GET /v1/status/leader HTTP/1.1\r\nHost:", 10 * time.Second, "", false},
		{"partial body", "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nabc", 30 * time.Second, "400 Bad Request", false},
		{"one body byte per second", "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n",
			30 * time.Second, "400 Bad Request", true},
		{"partial chunk", "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nabc",
			30 * time.Second, "400 Bad Request", false},
		{"partial body on a GET", "GET /v1/status/leader HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\nabc",
			30 * time.Second, "400 Bad Request", false},
		{"large body, one byte per second", "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\n",
			30 * time.Second, "400 Bad Request", true},
		{"ignored large body", "PUT /v1/nothing HTTP/1.1\r\nHost: x\r\nContent-Length: 100000\r\n\r\nabc",
			30 * time.Second, "404 Not Found", false},
		{"rejected endless body", "PUT /v1/nothing HTTP/1.1\r\nHost: x\r\nContent-Length: 9000000\r\n\r\n",
			5 * time.Second, "404 Not Found", true},
		{"idle after one request", "GET /v1/status/leader HTTP/1.1\r\nHost: x\r\n\r\n", 2 * time.Minute, "200 OK", false},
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
				if elapsed := time.Since(startTime); elapsed < test.wantTimeout || elapsed > test.wantTimeout+time.Second {
					t.Errorf("disconnected after %v, want %v", elapsed, test.wantTimeout)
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

// A client that sends a request but never reads the response is disconnected.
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

// The body deadline is cleared once the body has been read, so the handler may take
// longer. It also does not affect the next request on the connection, which here is a
// blocking query.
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
			"GET /v1/kv/a?raw&index=11 HTTP/1.1\r\nHost: x\r\n\r\n", // blocks for at least 5 minutes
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
