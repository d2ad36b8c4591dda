package transport

import (
	"bytes"
	"io"
	"net/http"

	"praetor/internal/agent/transport/mux"
	"praetor/internal/lib/slowlock"
)

// bufferBody reads the body of a short request into memory, so that each
// attempt to send the request can use it.
func bufferBody(req *http.Request) (*http.Request, error) {
	if req.ContentLength <= 0 || req.GetBody != nil || req.ContentLength > mux.MaxBody {
		return req, nil
	}
	b := make([]byte, req.ContentLength)
	if _, err := io.ReadFull(req.Body, b); err != nil {
		return nil, brokenBody{err}
	}
	req = req.Clone(req.Context())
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
	if req.Body == nil || req.Body == http.NoBody {
		return req.Body
	}
	return &keptBody{Reader: req.Body}
}

// keptBody is a request's body that survives a failed attempt. http.Transport
// closes a body even if it could not connect, so Close does nothing here. The
// HTTP server that received the request closes the real body in the end.
type keptBody struct {
	io.Reader
	mu     slowlock.Mutex // held during a read
	broken *brokenBody
}

// Close implements io.Closer.
func (*keptBody) Close() error { return nil }

// Read implements io.Reader.
func (k *keptBody) Read(p []byte) (int, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	n, err := k.Reader.Read(p)
	if err != nil && err != io.EOF {
		k.broken = &brokenBody{err}
		err = brokenBody{err}
	}
	return n, err
}

// bodyError returns the error from reading the request's body, if that is why
// the request failed. Otherwise it returns err. HTTP/2 itself only reports that
// the stream has ended. If gone is set, the client's connection is broken. The
// request's context then ends shortly before the read fails, so bodyError
// waits for the read.
func bodyError(body io.ReadCloser, gone bool, err error) error {
	k, ok := body.(*keptBody)
	switch {
	case !ok:
		return err
	case gone:
		k.mu.Lock()
	case !k.mu.TryLock(): // the body is still being read
		return err
	}
	defer k.mu.Unlock()
	if k.broken != nil {
		return *k.broken
	}
	return err
}

// brokenBody is the error of a request whose body cannot be read. The cause is
// the client, not the server that the request was sent to.
type brokenBody struct{ error }

// Unwrap returns the error of the read.
func (b brokenBody) Unwrap() error { return b.error }
