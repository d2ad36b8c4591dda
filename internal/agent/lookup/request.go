package lookup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"praetor/api"
	"praetor/dns"
	"praetor/internal/access"
)

// maxAnswer is the longest answer that is accepted, in bytes.
const maxAnswer = 64 << 20

// get asks the agent's HTTP API and decodes its answer. If the datacenter is not
// known, the error is dns.ErrUnknownDatacenter.
func (s *Source) get(ctx context.Context, path string, q url.Values, into any) error {
	// A context of its own, because a proxy panics if its client disconnects and the
	// context is that of an HTTP server.
	own, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })()
	r := (&http.Request{
		Method: http.MethodGet, URL: &url.URL{Path: path, RawQuery: q.Encode()},
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{}, Body: http.NoBody,
	}).WithContext(own)
	access.From(ctx).AddTo(r.Header)
	if maxAge := s.cfg.Load().MaxAge; maxAge > 0 && q.Has("cached") {
		r.Header.Set("Cache-Control", "max-age="+strconv.Itoa(int(max(maxAge/time.Second, 1))))
	}
	a := &answer{header: http.Header{}, status: http.StatusOK}
	s.api.ServeHTTP(a, r)
	text := strings.TrimSpace(a.body.String())
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case strings.HasPrefix(text, "No path to datacenter") && a.status != http.StatusOK:
		return fmt.Errorf("%w: %s", dns.ErrUnknownDatacenter, text)
	case a.status != http.StatusOK:
		return &statusError{a.status, text}
	case a.header.Get(api.HeaderIncomplete) != "":
		return errors.New("a failover datacenter did not respond")
	}
	if err := json.Unmarshal(a.body.Bytes(), into); err != nil {
		return fmt.Errorf("decode the answer of %s: %w", path, err)
	}
	return nil
}

// statusError is an answer whose status is not 200.
type statusError struct {
	status int
	text   string
}

func (e *statusError) Error() string { return e.text }

// isMissing reports whether err says that something does not exist.
func isMissing(err error) bool {
	var e *statusError
	return errors.As(err, &e) && e.status == http.StatusNotFound
}

// answer keeps an answer of the HTTP API. It is an http.ResponseWriter.
type answer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

// Header implements http.ResponseWriter.
func (a *answer) Header() http.Header { return a.header }

// WriteHeader implements http.ResponseWriter.
func (a *answer) WriteHeader(status int) { a.status = status }

// Write implements http.ResponseWriter.
func (a *answer) Write(b []byte) (int, error) {
	if a.body.Len()+len(b) > maxAnswer {
		a.status = http.StatusInternalServerError
		return 0, fmt.Errorf("the answer is longer than %d bytes", maxAnswer)
	}
	return a.body.Write(b)
}
