package early

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

// Some clients read the response before they finish sending the body, and others read
// it afterward.
func TestRejectReachesClientStillSending(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		Reject(w, r, "no", http.StatusForbidden)
	}))
	defer s.Close()
	const length = 16 << 20 // larger than the socket buffers
	for _, sent := range []int{1000, length} {
		conn, err := net.Dial("tcp", s.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		fmt.Fprintf(conn, "PUT / HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n", length)
		if _, err := conn.Write(make([]byte, sent)); err != nil {
			t.Fatalf("send %d bytes: %v", sent, err)
		}
		resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		if text, err := io.ReadAll(resp.Body); err != nil || string(text) != "no\n" || resp.ContentLength != 3 {
			t.Errorf("after %d bytes: got %q of length %d, %v", sent, text, resp.ContentLength, err)
		}
	}
}
