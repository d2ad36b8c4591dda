package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"

	"praetor/internal/header"
	"praetor/internal/lib/early"
	"praetor/internal/lib/gather"
	"praetor/internal/lib/progress"
	"praetor/internal/state"
)

// proxy returns a handler that forwards user requests through t and streams the
// responses back. For a short read, httputil.ReverseProxy would cost a sixth of a client
// agent's CPU time.
func proxy(t http.RoundTripper) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength == 0 && r.Body != http.NoBody { // an HTTP/2 request always has a Body
			r = r.WithContext(r.Context())
			r.Body = http.NoBody
		}
		r, err := bufferBody(r)
		if err == nil && isRead(r) && isBlockingQuery(r) && !isStream(r) {
			if relayBlocking(t, w, r) {
				return
			}
			r = withWaitReduced(r, maxWait) // requests the current result
		}
		var resp *http.Response
		if err == nil {
			resp, err = t.RoundTrip(r)
		}
		relay(w, r, resp, err)
	})
}

// relayBlocking forwards a blocking query. If the client stops sending before the
// response starts, it cancels the query, writes nothing and returns false.
func relayBlocking(t http.RoundTripper, w http.ResponseWriter, r *http.Request) bool {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	stop := context.AfterFunc(progress.UntilHangup(w, r), cancel)
	resp, err := t.RoundTrip(r.WithContext(ctx))
	if stop() || r.Context().Err() != nil {
		relay(w, r, resp, err)
		return true
	}
	if err == nil {
		resp.Body.Close()
	}
	return false
}

// relay passes on a server's response, or reports why there is none.
func relay(w http.ResponseWriter, r *http.Request, resp *http.Response, err error) {
	if err != nil {
		writeProxyError(w, r, err)
		return
	}
	defer resp.Body.Close()
	delete(resp.Header, "Connection") // the only hop-by-hop header that servers set
	h := w.Header()
	for name, values := range resp.Header {
		if own := h[name]; own != nil {
			values = append(own[:len(own):len(own)], values...)
		}
		h[name] = values
	}
	w.WriteHeader(resp.StatusCode)
	buf := copyBuffers.Get().(*[copySize]byte)
	defer copyBuffers.Put(buf)
	if _, err := io.CopyBuffer(gather.Writer{W: w, R: r}, resp.Body, buf[:]); err != nil {
		panic(http.ErrAbortHandler) // the client must not mistake a partial response for a complete one
	}
}

const copySize = 32 << 10

var copyBuffers = sync.Pool{New: func() any { return new([copySize]byte) }}

// forwardedHeader returns a copy of the headers of r that the next hop should see. It
// omits hop-by-hop headers (RFC 9110, section 7.6.1), Expect, which this agent answers,
// and a client's claims about its address.
func forwardedHeader(r *http.Request) http.Header {
	h := make(http.Header, len(r.Header))
	for name, values := range r.Header {
		switch name {
		case "Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Proxy-Connection",
			"Expect", "Te", "Trailer", "Transfer-Encoding", "Upgrade",
			"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto":
		case header.Cluster, header.Epoch, header.NoHold, header.NeedsACL: // each hop sets its own
		default:
			h[name] = values
		}
	}
	for _, names := range r.Header["Connection"] {
		for name := range strings.SplitSeq(names, ",") {
			// A client must not be able to remove the headers that agents add.
			if name = http.CanonicalHeaderKey(strings.TrimSpace(name)); !header.IsPrivate(name) {
				delete(h, name)
			}
		}
	}
	if !r.ProtoAtLeast(1, 1) {
		h.Set("Via", "1.0 praetor") // tells the server that this client needs a Content-Length
	}
	return h
}

// writeProxyError responds to a request that could not be forwarded. It responds even
// if the request's context is done, because that does not prove that the client is
// gone: all request contexts are also canceled when the agent stops. Without an
// explicit response, the client would get status 200.
func writeProxyError(w http.ResponseWriter, req *http.Request, err error) {
	var readErr bodyReadError
	if errors.As(err, &readErr) {
		early.Error(w, fmt.Sprintf("Failed to read the request's body: %v", readErr), http.StatusBadRequest)
		return
	}
	status := http.StatusInternalServerError
	switch {
	case errors.Is(err, state.ErrBusy):
		status = http.StatusTooManyRequests
	case req.Context().Err() == context.Canceled:
		err = fmt.Errorf("The agent is stopping, try another agent: %w", err)
	}
	early.Error(w, err.Error(), status)
}
