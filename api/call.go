package api

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strconv"

	"praetor/internal/acl"
	"praetor/internal/lib/early"
	"praetor/internal/lib/gather"
	"praetor/internal/lib/progress"
	"praetor/internal/lib/redact"
	"praetor/internal/lib/wire"
	"praetor/internal/state"
)

// A call holds the state of one request while it is being served.
type call struct {
	w       http.ResponseWriter
	r       *http.Request
	pathArg string // the path after the route's prefix, such as a key or an ID
	params  query

	isDiscovery bool   // the route concerns nodes, services or checks
	isDelete    bool   // the request deletes data, so it is validated strictly
	bodyBytes   []byte // the request body, once it has been read

	waited bool // the request blocked, so it is excluded from latency metrics

	pacing

	chunks    chunkWriter  // sends a long response in chunks
	chunkSize int          // if not 0, replaces the constant
	gzip      *gzip.Writer // nil unless the response is compressed

	mode state.ReadMode // the consistency mode in which a read is served

	permission    *permission // nil if no token is checked
	caller        *acl.Caller // nil if no token is checked
	agentLocal    bool        // the token is resolved with Guard.LocalCaller
	passedBarrier bool        // the ACL check has already waited for a default-mode read barrier
}

// Handler results that are not encoded as plain JSON.
type (
	// notFound is sent as a 404 with an empty body.
	notFound struct{}
	// rawValue is a value that a client stored. It is sent as plain text, with headers
	// that prevent a browser from rendering it as a page from this agent.
	rawValue []byte
	// plainText is sent as text/plain.
	plainText []byte
	// prometheusText holds metrics in the Prometheus text format.
	prometheusText []byte
	// stream writes a body line by line, flushing each line, until the client
	// disconnects or the agent stops.
	stream func(ctx context.Context, write func(line []byte) error)
	// download writes a body without buffering it in memory. An error aborts the
	// connection so that the client cannot mistake a partial body for a complete one.
	download func(io.Writer) error
	// withStatus wraps another result and overrides its status code.
	withStatus struct {
		status int
		value  any
	}
)

// maxWarnings limits the number of Warning headers in a response.
const maxWarnings = 4

// warn adds warnings to the response without failing the request. It uses a header
// because the body must match Consul's.
func (c *call) warn(texts ...string) {
	for _, text := range texts {
		warning := warningHeader(text)
		if existing := c.w.Header().Values("Warning"); len(existing) < maxWarnings &&
			!slices.Contains(existing, warning) {
			c.w.Header().Add("Warning", warning)
		}
	}
}

// warningHeader formats a Warning header. Code 299 is a miscellaneous persistent
// warning (RFC 7234 section 5.5).
func warningHeader(text string) string { return "299 praetor " + strconv.QuoteToASCII(text) }

// respond writes a handler's result and returns the status code. A nil result produces
// an empty body.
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
	case notFound:
		status = http.StatusNotFound
	case rawValue:
		h.Set("Content-Type", "text/plain; charset=utf-8")
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Content-Security-Policy", "sandbox")
		body = v
	case plainText:
		h.Set("Content-Type", "text/plain; charset=utf-8")
		body = v
	case prometheusText:
		h.Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
		body = v
	default:
		return c.encode(status, v)
	}
	c.writeHeader(status, len(body))
	c.write(body)
	return status
}

// writeHeader sends the status code and headers. A negative length means that the
// body's length is not yet known.
func (c *call) writeHeader(status, length int) {
	if !c.startCompression(length) && length >= 0 {
		c.w.Header().Set("Content-Length", strconv.Itoa(length))
	}
	c.w.WriteHeader(status)
}

// write sends all or part of the response body. An error means that the rest of the
// response cannot be delivered.
func (c *call) write(body []byte) (err error) {
	switch {
	case c.r.Method == http.MethodHead:
	case c.gzip != nil:
		_, err = c.gzip.Write(body)
	default:
		_, err = gather.Writer{W: c.w, R: c.r}.Write(body)
	}
	return err
}

// sendDownload writes a download as the response.
func (c *call) sendDownload(write download) int {
	c.w.Header().Set("Content-Type", "application/octet-stream")
	if c.r.Method == http.MethodHead {
		return http.StatusOK
	}
	if err := write(c.w); err != nil {
		panic(http.ErrAbortHandler)
	}
	return http.StatusOK
}

// sendStream writes a stream as the response.
func (c *call) sendStream(run stream) int {
	c.waited = true
	c.w.Header().Set("X-Content-Type-Options", "nosniff")
	if c.r.Method == http.MethodHead {
		return http.StatusOK
	}
	c.w.WriteHeader(http.StatusOK) // sent with the first write
	ctx, out := progress.Stream(c.w, c.r)
	run(ctx, func(line []byte) error {
		_, err := out.Write(line)
		return err
	})
	return http.StatusOK
}

// writeError responds with err's message and status code, even if the request body is
// still arriving. It returns the status code.
func writeError(w http.ResponseWriter, r *http.Request, err error) int {
	status := statusOf(err)
	msg := err.Error()
	// If anything else has canceled the request, nobody receives the response.
	if errors.Is(err, context.Canceled) && r.Context().Err() != nil {
		msg = stoppingMessage
	}
	early.Reject(w, r, elideLongWords(redact.Text(msg)), status)
	return status
}

// forward passes the request to another agent, which may respond while the request body
// is still arriving.
func (c *call) forward(h http.Handler) {
	c.waited = true // the duration depends on the network and the other agent
	if !early.MayHaveLargeBody(c.r) {
		h.ServeHTTP(c.w, c.r)
		return
	}
	r := c.r.WithContext(c.r.Context())
	r.Body = io.NopCloser(c.r.Body) // early.Respond continues to read the body
	// The HTTP/2 transport waits for its pending read of the request body even after it
	// has received the response, so flush each write.
	early.Respond(c.w, c.r, func() { h.ServeHTTP(progress.Flushing{ResponseWriter: c.w}, r) })
}

// body reads the request body and rejects it if it exceeds limit bytes. If the request
// declares its length, an oversized body is rejected without being read.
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

func bodyTooLarge(limit int64) error {
	return tooLargef("Request body is too large: the limit is %d bytes", limit)
}
