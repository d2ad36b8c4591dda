// Package early responds to HTTP requests whose body is still arriving.
//
// If an HTTP/1 server closes the connection immediately, the client's write fails and
// the client may never see the response. HTTP/2 does not have this problem, because the
// server can tell the client to stop sending.
package early

import (
	"errors"
	"io"
	"net"
	"net/http"
	"strconv"
	"time"
)

// drainTimeout is how long a client may keep sending after the response.
const drainTimeout = 5 * time.Second

// MayHaveLargeBody reports whether a request's body may exceed 256 KiB, the amount of
// unread body that net/http drains automatically.
func MayHaveLargeBody(r *http.Request) bool { return r.ContentLength < 0 || r.ContentLength > 256<<10 }

// Respond calls respond, flushes the response, and then discards the remaining request
// body for up to drainTimeout.
func Respond(w http.ResponseWriter, r *http.Request, respond func()) {
	rc := http.NewResponseController(w)
	drain := r.ProtoMajor < 2 && rc.EnableFullDuplex() == nil
	respond()
	if !drain {
		return
	}
	_ = rc.Flush()
	_ = rc.SetReadDeadline(time.Now().Add(drainTimeout))
	_, _ = io.Copy(io.Discard, r.Body)
}

// Reject is http.Error for a request whose body may still be arriving.
func Reject(w http.ResponseWriter, r *http.Request, text string, status int) {
	if !MayHaveLargeBody(r) && status != http.StatusRequestEntityTooLarge {
		Error(w, text, status)
		return
	}
	Respond(w, r, func() {
		if r.ProtoMajor < 2 { // in HTTP/2, other requests share the connection
			w.Header().Set("Connection", "close")
		}
		Error(w, text, status)
	})
}

// Error is like http.Error but sets Content-Length. Without it, the client would wait
// for the end of the response while Respond is still draining the request.
func Error(w http.ResponseWriter, text string, status int) {
	h := w.Header()
	h.Set("Content-Type", "text/plain; charset=utf-8")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Length", strconv.Itoa(len(text)+1))
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text+"\n") // an error means that the client has disconnected
}

// CloseWrite closes the sending side of c, if c supports that. A wrapper of a server's
// connection must offer this method. Otherwise the responses with which net/http itself
// rejects a request, such as 431, end in a TCP reset.
func CloseWrite(c net.Conn) error {
	if c, ok := c.(interface{ CloseWrite() error }); ok {
		return c.CloseWrite()
	}
	return errors.ErrUnsupported
}
