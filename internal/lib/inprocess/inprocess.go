// Package inprocess runs an HTTP handler without a connection. It is the only way in which
// the agent sends a request to itself: for the web UI's stream, for the caches, for watches,
// and for requests that combine the responses of other agents.
package inprocess

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"praetor/internal/lib/panics"
)

// The reasons for which a handler that has begun its response may not complete it.
var (
	ErrTooLarge   = errors.New("the response is too large")
	ErrIncomplete = errors.New("the server's response is incomplete; try again")
)

// A Response is a complete response, of any status.
type Response struct {
	Status int
	Header http.Header
	Body   []byte
}

// Index returns the index for the next blocking query, or 0 if there is none.
func (r *Response) Index() uint64 {
	index, _ := strconv.ParseUint(r.Header.Get("X-Consul-Index"), 10, 64)
	return index
}

// Staleness returns how long ago the responding server had heard from its leader.
func (r *Response) Staleness() time.Duration {
	ms, _ := strconv.Atoi(r.Header.Get("X-Consul-Lastcontact"))
	return time.Duration(ms) * time.Millisecond
}

// Do serves r with h and returns the response, whose body has at most limit bytes.
//
// The handler is canceled along with ctx, but sees none of its values, which describe
// another request and its connection. Do never returns part of a response. Its error is
// the cause of ctx, ErrTooLarge, ErrIncomplete or panics.ErrInternal.
func Do(ctx context.Context, h http.Handler, r *http.Request, limit int) (*Response, error) {
	detached, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })()
	w := &writer{resp: Response{Header: http.Header{}}, limit: limit, cancel: cancel}
	err := serve(h, w, r.WithContext(detached))
	if err == http.ErrAbortHandler {
		err = ErrIncomplete
	}
	if err = cmp.Or(context.Cause(ctx), w.err, err); err != nil {
		return nil, err
	}
	w.WriteHeader(http.StatusOK)
	return &w.resp, nil
}

func serve(h http.Handler, w http.ResponseWriter, r *http.Request) (err error) {
	defer panics.Recover(nil, &err)
	h.ServeHTTP(w, r)
	return nil
}

// writer is an http.ResponseWriter that stores the response in memory.
type writer struct {
	resp   Response
	limit  int
	err    error
	cancel context.CancelCauseFunc
}

func (w *writer) Header() http.Header { return w.resp.Header }

func (w *writer) WriteHeader(status int) {
	if w.resp.Status == 0 && status >= http.StatusOK {
		w.resp.Status = status
	}
}

func (w *writer) Write(b []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if w.err == nil && len(w.resp.Body)+len(b) > w.limit {
		w.err = fmt.Errorf("%w: the limit is %d MiB", ErrTooLarge, w.limit>>20)
		w.cancel(w.err)
	}
	if w.err != nil {
		return 0, w.err
	}
	w.resp.Body = append(w.resp.Body, b...)
	return len(b), nil
}
