package transport

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/state"
	"praetor/swim"
)

// faultyStore is a store that injects a fault into every request that needs a leader.
type faultyStore struct {
	*apitest.Store
	inject func(ctx context.Context) error
}

func (s faultyStore) Barrier(ctx context.Context, mode state.ReadMode) error {
	return errors.Join(s.inject(ctx), s.Store.Barrier(ctx, mode))
}

func (s faultyStore) Write(ctx context.Context, cmd []byte) (state.Result, error) {
	if err := s.inject(ctx); err != nil {
		return state.Result{}, err
	}
	return s.Store.Write(ctx, cmd)
}

// requestPath is the route by which a request reaches the store: either directly on a
// server, or through a client agent that forwards it to the server port.
type requestPath struct {
	*testing.T
	store      *apitest.Store
	addr       string   // of the agent that receives the request
	stop       func()   // stops that agent
	stopServer func()   // stops the server that the agent forwards to
	conn       net.Conn // the client's connection
}

// listen serves h the way an agent does, until stop is called.
func listen(t *testing.T, h http.Handler) (addr string, stop func()) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	s := api.NewServer(ctx, h)
	s.ErrorLog = log.New(io.Discard, "", 0)
	go func() { _ = s.Serve(l) }()
	t.Cleanup(func() { cancel(); s.Close() })
	return l.Addr().String(), cancel
}

func newRequestPath(t *testing.T, viaClient bool, row interruption) *requestPath {
	p := &requestPath{T: t, store: apitest.NewStore()}
	inject := func(ctx context.Context) error {
		if row.fault == nil {
			return nil
		}
		return row.fault(p, ctx)
	}
	var h http.Handler = api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: faultyStore{p.store, inject}})
	if row.handler != nil {
		h = row.handler
	}
	if !viaClient {
		p.addr, p.stop = listen(t, h)
		return p
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	p.stopServer = cancel
	go NewPort(l, 100, h, nil, slog.New(slog.DiscardHandler)).Run(ctx)
	r := NewServers(t.Context(), plainDialer, "dc1", 0, slog.New(slog.DiscardHandler))
	r.update([]swim.Member{(&fakeServer{Listener: l}).member("n1")}, "a client")
	p.addr, p.stop = listen(t, api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Forward: r.Proxy()}))
	return p
}

// send sends a raw request and returns the outcome: a status code, "nothing" or
// "partial".
func (p *requestPath) send(request string) string {
	var err error
	if p.conn, err = net.Dial("tcp", p.addr); err != nil {
		p.Fatal(err)
	}
	defer p.conn.Close()
	if _, err := io.WriteString(p.conn, request); err != nil {
		p.Fatal(err)
	}
	// A request that ends in "half" has a truncated body (see truncatedBody), so signal
	// that no more data will follow.
	if strings.HasSuffix(request, "half") {
		_ = p.conn.(*net.TCPConn).CloseWrite()
	}
	resp, err := http.ReadResponse(bufio.NewReader(p.conn), nil)
	if err != nil {
		return "nothing"
	}
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return "partial"
	}
	return fmt.Sprint(resp.StatusCode)
}

// interruption is one row of the table in the documentation of package api.
type interruption struct {
	name                        string
	wantOnServer, wantViaClient string // outcome on a server and through a client agent; "-" skips the case
	written                     string // whether a write may have been applied

	requests []string
	fault    func(w *requestPath, ctx context.Context) error // the fault to inject in the store
	handler  http.HandlerFunc                                // replaces the server's handler
}

const (
	readRequest             = "GET /v1/kv/a?consistent HTTP/1.1\r\nHost: x\r\n\r\n"
	blockingRequest         = "GET /v1/kv/a?consistent&index=7 HTTP/1.1\r\nHost: x\r\n\r\n"
	blockingRequestWithBody = "GET /v1/kv/a?consistent&index=7 HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}"
	writeRequest            = "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\n1"
	txnRequest              = "PUT /v1/txn HTTP/1.1\r\nHost: x\r\nContent-Length: 48\r\n\r\n" +
		`[{"KV":{"Verb":"set","Key":"a","Value":"MQ=="}}]`
	truncatedBody = "Host: x\r\nContent-Length: 100\r\n\r\nhalf"
	oversizedBody = "Host: x\r\nContent-Length: 2000000\r\n\r\n"
)

// blockAfter returns a fault that calls action and then blocks until the request is
// canceled.
func blockAfter(action func(p *requestPath)) func(*requestPath, context.Context) error {
	return func(p *requestPath, ctx context.Context) error {
		action(p)
		<-ctx.Done()
		return ctx.Err()
	}
}

func failWith(err error) func(*requestPath, context.Context) error {
	return func(*requestPath, context.Context) error { return err }
}

var interruptions = []interruption{
	{name: "client disconnects while waiting", wantOnServer: "nothing", wantViaClient: "nothing", written: "",
		requests: []string{blockingRequest, blockingRequestWithBody}, fault: func(p *requestPath, _ context.Context) error {
			p.conn.Close()
			return nil
		}},
	{name: "client disconnects during a write", wantOnServer: "nothing", wantViaClient: "nothing", written: "maybe",
		requests: []string{writeRequest, txnRequest}, fault: func(p *requestPath, _ context.Context) error { return p.conn.Close() }},
	{name: "agent stops", wantOnServer: "500", wantViaClient: "500", written: "maybe",
		requests: []string{readRequest, blockingRequest, blockingRequestWithBody, writeRequest, txnRequest},
		fault:    blockAfter(func(p *requestPath) { p.stop() })},
	{name: "upstream server stops", wantOnServer: "-", wantViaClient: "500", written: "maybe",
		requests: []string{readRequest, blockingRequest, writeRequest, txnRequest},
		fault:    blockAfter(func(p *requestPath) { p.stopServer() })},
	{name: "request body is truncated", wantOnServer: "400", wantViaClient: "400", written: "no", requests: []string{
		"PUT /v1/kv/a HTTP/1.1\r\n" + truncatedBody, "PUT /v1/txn HTTP/1.1\r\n" + truncatedBody,
		"PUT /v1/snapshot HTTP/1.1\r\n" + truncatedBody,
		"PUT /v1/catalog/register HTTP/1.1\r\n" + truncatedBody, "GET /v1/kv/a?index=7 HTTP/1.1\r\n" + truncatedBody,
		"PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhalf"}},
	{name: "request body is too large", wantOnServer: "413", wantViaClient: "413", written: "no", requests: []string{
		"PUT /v1/kv/a HTTP/1.1\r\n" + oversizedBody, "PUT /v1/txn HTTP/1.1\r\n" + oversizedBody,
		"PUT /v1/catalog/register HTTP/1.1\r\n" + oversizedBody,
		"PUT /v1/kv/a HTTP/1.1\r\n" + oversizedBody + strings.Repeat("x", 2000000)}},
	{name: "no leader", wantOnServer: "500", wantViaClient: "500", written: "no",
		requests: []string{readRequest, blockingRequest, writeRequest, txnRequest}, fault: failWith(state.ErrNoLeader)},
	{name: "leader changes", wantOnServer: "500", wantViaClient: "500", written: "maybe",
		requests: []string{writeRequest, txnRequest}, fault: failWith(state.ErrLeadershipLost)},
	{name: "too many pending requests", wantOnServer: "429", wantViaClient: "429", written: "no",
		requests: []string{readRequest, blockingRequest, writeRequest, txnRequest}, fault: failWith(state.ErrBusy)},
	{name: "handler panics", wantOnServer: "nothing", wantViaClient: "500", written: "maybe",
		requests: []string{readRequest, blockingRequest, writeRequest, txnRequest}, fault: func(*requestPath, context.Context) error {
			panic("injected panic")
		}},
	{name: "response is truncated", wantOnServer: "partial", wantViaClient: "partial or 500", written: "maybe",
		requests: []string{readRequest, blockingRequest, writeRequest, txnRequest}, handler: func(rw http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(rw, strings.Repeat("x", 100_000))
			_ = http.NewResponseController(rw).Flush()
			panic(http.ErrAbortHandler)
		}},
}

func TestInterruptedRequestsMatchDocumentation(t *testing.T) {
	doc, err := os.ReadFile("../../../api/doc.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range interruptions {
		line := strings.TrimRight(fmt.Sprintf("//\t%-35s %-10s %-16s %s",
			row.name, row.wantOnServer, row.wantViaClient, row.written), " ") + "\n"
		if !strings.Contains(string(doc), line) {
			t.Errorf("the documentation of package api lacks the line\n%s", line)
		}
		for i, request := range row.requests {
			for viaClient, want := range map[bool]string{false: row.wantOnServer, true: row.wantViaClient} {
				if want == "-" {
					continue
				}
				t.Run(fmt.Sprintf("%s/%d/%t", row.name, i, viaClient), func(t *testing.T) {
					p := newRequestPath(t, viaClient, row)
					if got := p.send(request); !slices.Contains(strings.Split(want, " or "), got) {
						t.Errorf("got %s, want %s for %.50q", got, want, request)
					}
					if row.written == "no" && p.store.View().Index != apitest.NewStore().View().Index {
						t.Error("the store was modified, want no write")
					}
				})
			}
		}
	}
}
