package transport

import (
	"bytes"
	"io"
	"net/http"
	"sync/atomic"

	"praetor/internal/agent/transport/mux"
)

// bufferBody reads the body of a short request into memory, so that it can be resent on
// each attempt.
func bufferBody(req *http.Request) (*http.Request, error) {
	if req.ContentLength <= 0 || req.GetBody != nil || req.ContentLength > mux.MaxBody {
		return req, nil
	}
	b := make([]byte, req.ContentLength)
	if _, err := io.ReadFull(req.Body, b); err != nil {
		return req, bodyReadError{err}
	}
	req = req.WithContext(req.Context())
	req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b)), nil }
	return req, nil
}

// isStream reports whether a request has a body that can be read only once.
func isStream(req *http.Request) bool {
	return req.GetBody == nil && req.Body != nil && req.Body != http.NoBody
}

// attemptBody returns the body for one attempt to send a request.
func attemptBody(req *http.Request) io.ReadCloser {
	if req.GetBody != nil {
		if b, err := req.GetBody(); err == nil {
			return b
		}
	}
	return req.Body
}

// reusableBody is a request body that survives a failed attempt. http.Transport closes
// a body even if it fails to connect, so Close does nothing. The HTTP server that
// received the request eventually closes the underlying body.
type reusableBody struct {
	io.Reader
	progressed atomic.Bool // set by each read
}

// Close implements io.Closer.
func (*reusableBody) Close() error { return nil }

// Read implements io.Reader.
func (b *reusableBody) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	b.progressed.Store(true)
	if err != nil && err != io.EOF {
		err = bodyReadError{err}
	}
	return n, err
}

// bodyReadError means that a request's body could not be read. The fault lies with the
// client, not with the server that the request was sent to.
type bodyReadError struct{ error }

// Unwrap returns the underlying read error.
func (b bodyReadError) Unwrap() error { return b.error }
