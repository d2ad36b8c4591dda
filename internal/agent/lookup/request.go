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
	"praetor/internal/state"
)

// maxResponseBytes is the maximum size of a response.
const maxResponseBytes = 64 << 20

// get sends a request to the agent's HTTP API and decodes the response into dst. It
// returns the response's index, or 0 if it has none. If the datacenter is unknown, the
// error wraps dns.ErrUnknownDatacenter.
func (s *Source) get(ctx context.Context, path string, q url.Values, dst any) (index uint64, err error) {
	// Use a separate context, because a reverse proxy panics if its client disconnects
	// and the context comes from an HTTP server.
	reqCtx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })()
	r := (&http.Request{
		Method: http.MethodGet, URL: &url.URL{Path: path, RawQuery: q.Encode()},
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{}, Body: http.NoBody,
	}).WithContext(reqCtx)
	access.FromContext(ctx).AddTo(r.Header)
	resp := &responseBuffer{header: http.Header{}, status: http.StatusOK}
	s.API.ServeHTTP(resp, r)
	text := strings.TrimSpace(resp.body.String())
	switch {
	case ctx.Err() != nil:
		return 0, context.Cause(ctx)
	case strings.HasPrefix(text, "No path to datacenter") && resp.status != http.StatusOK:
		return 0, fmt.Errorf("%w: %s", dns.ErrUnknownDatacenter, text)
	case resp.status == http.StatusForbidden:
		return 0, access.ErrorFromResponse(resp.status, text)
	case resp.status != http.StatusOK:
		return 0, &statusError{resp.status, text}
	case resp.header.Get(api.HeaderIncomplete) != "":
		return 0, errIncomplete
	}
	if err := json.Unmarshal(resp.body.Bytes(), dst); err != nil {
		return 0, fmt.Errorf("decode response from %s: %w", path, err)
	}
	staleness, _ := time.ParseDuration(resp.header.Get("X-Consul-Lastcontact") + "ms")
	state.ReportStaleness(ctx, staleness)
	index, _ = strconv.ParseUint(resp.header.Get("X-Consul-Index"), 10, 64)
	return index, nil
}

var errIncomplete = errors.New("a failover datacenter did not respond")

// statusError is a response whose status is not 200.
type statusError struct {
	status int
	text   string
}

func (e *statusError) Error() string { return e.text }

// isNotFound reports whether err is a 404 response.
func isNotFound(err error) bool {
	var e *statusError
	return errors.As(err, &e) && e.status == http.StatusNotFound
}

// responseBuffer is an http.ResponseWriter that stores the response in memory.
type responseBuffer struct {
	header http.Header
	status int
	body   bytes.Buffer
}

// Header implements http.ResponseWriter.
func (w *responseBuffer) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *responseBuffer) WriteHeader(status int) { w.status = status }

// Write implements http.ResponseWriter.
func (w *responseBuffer) Write(b []byte) (int, error) {
	if w.body.Len()+len(b) > maxResponseBytes {
		w.status = http.StatusInternalServerError
		return 0, fmt.Errorf("response exceeds %d bytes", maxResponseBytes)
	}
	return w.body.Write(b)
}
