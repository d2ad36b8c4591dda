// Package early responds to HTTP requests whose body is still arriving.
//
// An HTTP/1 server that closes the connection at once breaks the client's write, and
// the client may never see the response. HTTP/2 has no such problem, because a server
// can tell the client to stop sending.
package early

import (
	"io"
	"net/http"
	"strconv"
	"time"
)

// drainTimeout is how long a client may go on sending after the response.
const drainTimeout = 5 * time.Second

// MayBeLong reports whether a request's body may be longer than what net/http
// itself reads of a body that the handler has not read.
func MayBeLong(r *http.Request) bool { return r.ContentLength < 0 || r.ContentLength > 256<<10 }

// Respond calls respond, sends what it wrote, and then discards the rest of the
// request's body for a limited time.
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
	if !MayBeLong(r) && status != http.StatusRequestEntityTooLarge {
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

// Error is http.Error with a Content-Length. Without one, the client would wait for
// the end of the response while Respond still reads.
func Error(w http.ResponseWriter, text string, status int) {
	h := w.Header()
	h.Set("Content-Type", "text/plain; charset=utf-8")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Content-Length", strconv.Itoa(len(text)+1))
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text+"\n") // an error means that the client has disconnected
}
