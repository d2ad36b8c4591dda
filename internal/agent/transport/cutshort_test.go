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

// cutStore is a store in which something goes wrong with every request that
// needs a leader.
type cutStore struct {
	*apitest.Store
	meet func(ctx context.Context) error
}

func (s cutStore) Barrier(ctx context.Context, mode state.ReadMode) error {
	return errors.Join(s.meet(ctx), s.Store.Barrier(ctx, mode))
}

func (s cutStore) Write(ctx context.Context, cmd []byte) (state.Result, error) {
	if err := s.meet(ctx); err != nil {
		return state.Result{}, err
	}
	return s.Store.Write(ctx, cmd)
}

// way is how a request reaches the store: directly at a server, or through a
// client agent that forwards it to the server's port.
type way struct {
	*testing.T
	store   *apitest.Store
	addr    string        // of the agent that is asked
	stop    func()        // stops it
	behind  func()        // stops the server behind it
	conn    net.Conn      // the client's
	noticed chan struct{} // closed when the store's context has ended
}

// listen serves a handler as an agent does, until stop is called.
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

func newWay(t *testing.T, through bool, row cutRow) *way {
	w := &way{T: t, store: apitest.NewStore(), noticed: make(chan struct{})}
	meet := func(ctx context.Context) error {
		if row.meets == nil {
			return nil
		}
		return row.meets(w, ctx)
	}
	var h http.Handler = api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: cutStore{w.store, meet}})
	if row.answers != nil {
		h = row.answers
	}
	if !through {
		w.addr, w.stop = listen(t, h)
		return w
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	w.behind = cancel
	go NewPort(l, 100, h, nil, slog.New(slog.DiscardHandler)).Run(ctx)
	r := NewServers(t.Context(), plain, "dc1", 0, slog.New(slog.DiscardHandler))
	r.update([]swim.Member{(&answering{Listener: l}).member("n1")}, "a client")
	w.addr, w.stop = listen(t, api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Forward: r.Proxy()}))
	return w
}

// ask sends a request and returns the outcome: a status, "nothing" or "a part".
func (w *way) ask(request string) string {
	var err error
	if w.conn, err = net.Dial("tcp", w.addr); err != nil {
		w.Fatal(err)
	}
	defer w.conn.Close()
	if _, err := io.WriteString(w.conn, request); err != nil {
		w.Fatal(err)
	}
	if strings.HasSuffix(request, "half") {
		_ = w.conn.(*net.TCPConn).CloseWrite()
	}
	resp, err := http.ReadResponse(bufio.NewReader(w.conn), nil)
	if err != nil {
		return "nothing"
	}
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return "a part"
	}
	return fmt.Sprint(resp.StatusCode)
}

// cutRow is a row of the table in the documentation of package api.
type cutRow struct {
	what           string
	server, client string // what is heard at a server, and at a client agent; "-": it is not asked
	written        string // whether a write may have been done

	requests []string
	meets    func(w *way, ctx context.Context) error // what happens in the store
	answers  http.HandlerFunc                        // in the server's place
	noticed  bool                                    // the store's context ends
}

const (
	aRead       = "GET /v1/kv/a?consistent HTTP/1.1\r\nHost: x\r\n\r\n"
	aQuery      = "GET /v1/kv/a?consistent&index=7 HTTP/1.1\r\nHost: x\r\n\r\n"
	aQueryWith  = "GET /v1/kv/a?consistent&index=7 HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}"
	aWrite      = "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\n1"
	aTxn        = "PUT /v1/txn HTTP/1.1\r\nHost: x\r\nContent-Length: 48\r\n\r\n" + `[{"KV":{"Verb":"set","Key":"a","Value":"MQ=="}}]`
	aBrokenBody = "Host: x\r\nContent-Length: 100\r\n\r\nhalf"
	aLongBody   = "Host: x\r\nContent-Length: 2000000\r\n\r\n"
)

// then returns a function that calls happen and then lets the request wait
// until it ends.
func then(happen func(w *way)) func(*way, context.Context) error {
	return func(w *way, ctx context.Context) error {
		happen(w)
		<-ctx.Done()
		close(w.noticed)
		return ctx.Err()
	}
}

func fails(err error) func(*way, context.Context) error {
	return func(*way, context.Context) error { return err }
}

var cutRows = []cutRow{
	{what: "the client goes, and waits", server: "nothing", client: "nothing", written: "",
		requests: []string{aQuery, aQueryWith}, meets: then(func(w *way) { w.conn.Close() }), noticed: true},
	{what: "the client goes, and writes", server: "nothing", client: "nothing", written: "maybe",
		requests: []string{aWrite, aTxn}, meets: func(w *way, _ context.Context) error { return w.conn.Close() }},
	{what: "the agent stops", server: "500", client: "500", written: "maybe",
		requests: []string{aRead, aQuery, aQueryWith, aWrite, aTxn}, meets: then(func(w *way) { w.stop() })},
	{what: "the server behind it stops", server: "-", client: "500", written: "maybe",
		requests: []string{aRead, aQuery, aWrite, aTxn}, meets: then(func(w *way) { w.behind() })},
	{what: "the body breaks off", server: "400", client: "400", written: "no", requests: []string{
		"PUT /v1/kv/a HTTP/1.1\r\n" + aBrokenBody, "PUT /v1/txn HTTP/1.1\r\n" + aBrokenBody, "PUT /v1/snapshot HTTP/1.1\r\n" + aBrokenBody,
		"PUT /v1/catalog/register HTTP/1.1\r\n" + aBrokenBody, "GET /v1/kv/a?index=7 HTTP/1.1\r\n" + aBrokenBody,
		"PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhalf"}},
	{what: "the body is too large", server: "413", client: "413", written: "no", requests: []string{
		"PUT /v1/kv/a HTTP/1.1\r\n" + aLongBody, "PUT /v1/txn HTTP/1.1\r\n" + aLongBody, "PUT /v1/catalog/register HTTP/1.1\r\n" + aLongBody,
		"PUT /v1/kv/a HTTP/1.1\r\n" + aLongBody + strings.Repeat("x", 2000000)}},
	{what: "there is no leader", server: "500", client: "500", written: "no",
		requests: []string{aRead, aQuery, aWrite, aTxn}, meets: fails(state.ErrNoLeader)},
	{what: "the leader changes", server: "500", client: "500", written: "maybe",
		requests: []string{aWrite, aTxn}, meets: fails(state.ErrLeadershipLost)},
	{what: "too much is waiting", server: "429", client: "429", written: "no",
		requests: []string{aRead, aQuery, aWrite, aTxn}, meets: fails(state.ErrBusy)},
	{what: "a handler panics", server: "nothing", client: "500", written: "maybe",
		requests: []string{aRead, aQuery, aWrite, aTxn}, meets: func(*way, context.Context) error { panic("as it does in a test") }},
	{what: "the answer breaks off", server: "a part", client: "a part or 500", written: "maybe",
		requests: []string{aRead, aQuery, aWrite, aTxn}, answers: func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, strings.Repeat("x", 100_000))
			_ = http.NewResponseController(w).Flush()
			panic(http.ErrAbortHandler)
		}},
}

func TestWhatIsCutShortIsNoSuccessAnywhere(t *testing.T) {
	doc, err := os.ReadFile("../../../api/doc.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range cutRows {
		line := strings.TrimRight(fmt.Sprintf("//\t%-28s %-11s %-16s %s", row.what, row.server, row.client, row.written), " ") + "\n"
		if !strings.Contains(string(doc), line) {
			t.Errorf("the documentation of package api has no line\n%s", line)
		}
		for i, request := range row.requests {
			for through, want := range map[bool]string{false: row.server, true: row.client} {
				if want == "-" {
					continue
				}
				t.Run(fmt.Sprintf("%s/%d/%t", row.what, i, through), func(t *testing.T) {
					w := newWay(t, through, row)
					if got := w.ask(request); !slices.Contains(strings.Split(want, " or "), got) {
						t.Errorf("%s is heard, want %s: %.50q", got, want, request)
					}
					if row.noticed {
						<-w.noticed
					}
					if row.written == "no" && w.store.View().Index != apitest.NewStore().View().Index {
						t.Error("something was written")
					}
				})
			}
		}
	}
}
