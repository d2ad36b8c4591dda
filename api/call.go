package api

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"praetor/internal/acl"
	"praetor/internal/lib/early"
	"praetor/internal/lib/redact"
	"praetor/internal/lib/wire"
	"praetor/internal/state"
)

// call is one request, together with what its handler needs to answer it.
type call struct {
	w    http.ResponseWriter
	r    *http.Request
	rest string // the path after the route's prefix
	q    query

	isDiscovery bool   // the route is about nodes, services and checks
	deletes     bool   // the request deletes something, and must be exact
	forwardable bool   // if ?dc= names another datacenter, that one answers
	bodyBytes   []byte // the body, once it was read

	waited bool // the request was asked to wait, so its duration says nothing about our speed

	chunks chunkWriter  // what was sent of a long answer so far
	gzip   *gzip.Writer // compresses the answer; or nil

	mode state.ReadMode // in which a read is answered

	permission    *permission // nil if no token is checked
	caller        *acl.Caller // nil if no token is checked
	local         bool        // the agent itself answers
	passedBarrier bool        // a barrier of the default mode has passed
}

// The values that are not answered as JSON.
type (
	// missing is answered with 404 and an empty body.
	missing struct{}
	// raw is a value that a client stored. It is answered as plain text, with
	// headers that keep a browser from treating it as a page of this agent.
	raw []byte
	// plain is answered as plain text.
	plain []byte
	// exposition is metrics in the text format of Prometheus.
	exposition []byte
	// stream writes a body line by line and sends each line at once, until the
	// client disconnects or the agent stops.
	stream func(ctx context.Context, write func(line []byte) error)
	// download writes a body that is not held in memory. An error closes the
	// connection, so that no client takes a part of the body for the whole.
	download func(io.Writer) error
	// withStatus is another value with a status of its own.
	withStatus struct {
		status int
		value  any
	}
)

// How long a client may take to send a body or to receive an answer.
const (
	bodyTimeout     = 30 * time.Second
	responseTimeout = 5 * time.Minute
	streamTimeout   = 30 * time.Second // for each line of a stream
)

// maxWarnings limits the headers of an answer to a request with many slips.
const maxWarnings = 4

// warn tells the client something about a request that is carried out. It is a
// header, because the body must be the same as Consul's.
func (c *call) warn(text string) {
	warning := warningHeader(text)
	if existing := c.w.Header().Values("Warning"); len(existing) < maxWarnings && !slices.Contains(existing, warning) {
		c.w.Header().Add("Warning", warning)
	}
}

func warningHeader(text string) string { return "299 praetor " + strconv.QuoteToASCII(text) }

// respond writes the value that a handler returned, and returns the status. nil
// becomes an empty body.
func (c *call) respond(value any) int {
	h := c.w.Header()
	status, body := http.StatusOK, []byte(nil)
	if wrapped, ok := value.(withStatus); ok {
		status, value = wrapped.status, wrapped.value
	}
	switch v := value.(type) {
	case download:
		return c.sendDownload(v)
	case stream:
		return c.sendStream(v)
	case relayedResponse:
		return v.send(c)
	case nil:
	case missing:
		status = http.StatusNotFound
	case raw:
		h.Set("Content-Type", "text/plain; charset=utf-8")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Content-Security-Policy", "sandbox")
		body = v
	case plain:
		h.Set("Content-Type", "text/plain; charset=utf-8")
		body = v
	case exposition:
		h.Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
		body = v
	default:
		return c.encode(status, v)
	}
	c.writeHeader(status, len(body))
	c.write(body)
	return status
}

// writeHeader sends the status and the headers of an answer. A negative length means
// that the length is not known yet.
func (c *call) writeHeader(status, length int) {
	if !c.startCompression(length) && length >= 0 {
		c.w.Header().Set("Content-Length", strconv.Itoa(length))
	}
	// Some ResponseWriters have no connection below them. Then there is nothing
	// to limit.
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(responseTimeout))
	c.w.WriteHeader(status)
}

// write sends the body of an answer, or a part of it.
func (c *call) write(body []byte) {
	// An error means that the client has disconnected.
	switch {
	case c.r.Method == http.MethodHead:
	case c.gzip != nil:
		_, _ = c.gzip.Write(body)
	default:
		_, _ = c.w.Write(body)
	}
}

// sendDownload answers with a download.
func (c *call) sendDownload(write download) int {
	c.w.Header().Set("Content-Type", "application/octet-stream")
	_ = http.NewResponseController(c.w).SetWriteDeadline(time.Now().Add(responseTimeout))
	if c.r.Method == http.MethodHead {
		return http.StatusOK
	}
	if err := write(c.w); err != nil {
		panic(http.ErrAbortHandler)
	}
	return http.StatusOK
}

// sendStream answers with a stream. A client has streamTimeout to receive each
// line.
func (c *call) sendStream(run stream) int {
	c.waited = true
	rc := http.NewResponseController(c.w)
	c.w.Header().Set("X-Content-Type-Options", "nosniff")
	if c.r.Method == http.MethodHead {
		return http.StatusOK
	}
	c.w.WriteHeader(http.StatusOK) // sent with the first write
	run(c.r.Context(), func(line []byte) error {
		_ = rc.SetWriteDeadline(time.Now().Add(streamTimeout))
		if _, err := c.w.Write(line); err != nil {
			return err
		}
		return rc.Flush()
	})
	return http.StatusOK
}

// writeError answers with the text and status of an error, even while the body is still
// arriving, and returns the status.
func writeError(w http.ResponseWriter, r *http.Request, err error) int {
	status := statusOf(err)
	var m *methodError
	if errors.As(err, &m) {
		status = http.StatusMethodNotAllowed
		w.Header().Set("Allow", m.allow)
	}
	msg := err.Error()
	if errors.Is(err, context.Canceled) { // the agent stops: if the client had cancelled, nobody would read this
		msg = stoppingMessage
	}
	early.Reject(w, r, elideLongWords(redact.Text(msg)), status)
	return status
}

// forward lets another agent answer. That agent may do so while the body is
// still arriving.
func (c *call) forward(h http.Handler) {
	c.waited = true // for the network and the other agent
	if !early.MayBeLong(c.r) {
		h.ServeHTTP(c.w, c.r)
		return
	}
	r := c.r.WithContext(c.r.Context())
	r.Body = io.NopCloser(c.r.Body) // early.Respond reads on
	early.Respond(c.w, c.r, func() { h.ServeHTTP(flushingWriter{c.w}, r) })
}

// flushingWriter sends everything at once. The HTTP/2 transport waits for the
// body that it is reading from, even when it already has the answer.
type flushingWriter struct{ http.ResponseWriter }

// Write implements http.ResponseWriter.
func (p flushingWriter) Write(b []byte) (int, error) {
	n, err := p.ResponseWriter.Write(b)
	if err == nil {
		err = http.NewResponseController(p.ResponseWriter).Flush()
	}
	return n, err
}

// Unwrap lets http.ResponseController reach the wrapped writer.
func (p flushingWriter) Unwrap() http.ResponseWriter { return p.ResponseWriter }

// body reads the request's body, at most limit bytes. A longer one is refused,
// before it is read if the request states its length.
func (c *call) body(limit int64) ([]byte, error) {
	length := c.r.ContentLength
	if length > limit {
		return nil, bodyTooLarge(limit)
	}
	var b []byte
	var err error
	if length >= 0 {
		b, err = wire.ReadIncremental(c.r.Body, nil, int(length))
	} else {
		b, err = io.ReadAll(io.LimitReader(c.r.Body, limit+1))
	}
	switch {
	case int64(len(b)) > limit:
		return nil, bodyTooLarge(limit)
	case err != nil:
		return nil, Invalidf("Failed to read the request's body: %v", err)
	}
	c.bodyBytes = b
	return b, nil
}

// setBodyDeadline limits the time to read a request's body. The deadline also
// applies to a body that the handler does not read: net/http reads it after the
// answer, to keep the connection. Once a body has been read whole, net/http
// removes the deadline.
func setBodyDeadline(w http.ResponseWriter, r *http.Request) {
	if r.ContentLength == 0 {
		return
	}
	limit := bodyTimeout
	if r.URL.Path == snapshotPath {
		limit = archiveTimeout
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(limit))
}

func bodyTooLarge(limit int64) error {
	return tooLargef("Request body is too large: at most %d bytes are taken", limit)
}
