package faulttest

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
)

// oneShot is an http.RoundTripper that opens a connection for each request, as a pipe
// into socat does.
type oneShot struct {
	*cluster
	proto     string
	halfClose bool // close the sending side after the request, unless that would end a blocking query
}

func (o oneShot) RoundTrip(req *http.Request) (*http.Response, error) {
	conn, err := o.userHost.DialContext(req.Context(), "tcp", req.URL.Host)
	if err != nil {
		return nil, err
	}
	socket, layers := conn, []net.Conn{conn}
	context.AfterFunc(req.Context(), func() { socket.Close() })
	if req.URL.Scheme == "https" {
		conn = tls.Client(conn, o.userTransport().TLSClientConfig)
		layers = []net.Conn{conn, socket}
	}
	var b bytes.Buffer
	body := must(io.ReadAll(req.Body))
	fmt.Fprintf(&b, "%s %s %s\r\nHost: %s\r\nContent-Length: %d\r\n", req.Method, req.URL.RequestURI(), o.proto, req.Host, len(body))
	req.Header.Write(&b)
	fmt.Fprintf(&b, "\r\n%s", body)
	if _, err := conn.Write(b.Bytes()); err != nil {
		return nil, err
	}
	if o.halfClose && !req.URL.Query().Has("index") {
		for _, c := range layers {
			c.(interface{ CloseWrite() error }).CloseWrite()
		}
	}
	return http.ReadResponse(bufio.NewReader(conn), req)
}

// halfClose runs an ordinary workload as a user who closes the sending side of the
// connection after each request.
func halfClose(u *user) {
	u = u.withTransport(oneShot{u.cluster, pick(u.rng, "HTTP/1.0", "HTTP/1.1"), true})
	pick(u.rng, singleKey, transaction, catalogTransaction, readBaseline)(u)
}
