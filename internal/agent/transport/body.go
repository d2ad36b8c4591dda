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
		return nil, bodyReadError{err}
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
	return &reusableBody{Reader: req.Body}
}

// reusableBody is a request's body that survives a failed attempt. http.Transport
// closes a body even if it could not connect, so Close does nothing here. The
// HTTP server that received the request closes the real body in the end.
type reusableBody struct {
	io.Reader
	mu      slowlock.Mutex // held during a read
	readErr *bodyReadError
}

// Close implements io.Closer.
func (*reusableBody) Close() error { return nil }

// Read implements io.Reader.
func (k *reusableBody) Read(p []byte) (int, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	n, err := k.Reader.Read(p)
	if err != nil && err != io.EOF {
		k.readErr = &bodyReadError{err}
		err = bodyReadError{err}
	}
	return n, err
}

// bodyError returns the error from reading the request's body, if that is why
// the request failed. Otherwise it returns err. HTTP/2 itself only reports that
// the stream has ended. If gone is set, the client's connection is broken. The
// request's context then ends shortly before the read fails, so bodyError
// waits for the read.
func bodyError(body io.ReadCloser, clientGone bool, err error) error {
	k, ok := body.(*reusableBody)
	switch {
	case !ok:
		return err
	case clientGone:
		k.mu.Lock()
	case !k.mu.TryLock(): // the body is still being read
		return err
	}
	defer k.mu.Unlock()
	if k.readErr != nil {
		return *k.readErr
	}
	return err
}

// bodyReadError is the error of a request whose body cannot be read. The cause is
// the client, not the server that the request was sent to.
type bodyReadError struct{ error }

// Unwrap returns the error of the read.
func (b bodyReadError) Unwrap() error { return b.error }
