package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestConnReadsNetHTTPResponses(t *testing.T) {
	large := strings.Repeat("0123456789", 3000)
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Consul-Index", "42")
		switch r.URL.Path {
		case "/large": // chunked: net/http does not know the length
			fmt.Fprint(w, large)
		case "/refused":
			http.Error(w, "no", http.StatusForbidden)
		default:
			fmt.Fprintf(w, "%s %s", r.Method, r.URL.Path)
			if _, err := io.Copy(w, r.Body); err != nil {
				t.Errorf("echoing the request body: %v", err)
			}
		}
	}))
	defer srv.Close()
	c, err := dial(srv.Listener.Addr().String(), 256)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, tc := range []struct {
		method, path, send string
		status             int
		body               string
	}{
		{"GET", "/a", "", 200, "GET /a"},
		{"PUT", "/b", "", 200, "PUT /b"},
		{"PUT", "/b", " some text", 200, "PUT /b some text"},
		{"GET", "/large", "", 200, large},
		{"GET", "/refused", "", 403, "no\n"},
		{"GET", "/a", "", 200, "GET /a"},
	} {
		resp, err := c.do(encodeRequest(tc.method, tc.path, []byte(tc.send)))
		if err != nil {
			t.Fatalf("%s %s: %v", tc.method, tc.path, err)
		}
		if resp.status != tc.status || resp.index != 42 || string(resp.body) != tc.body {
			t.Errorf("%s %s: %d, index %d, %d bytes %.20q, want %d, 42, %d bytes %.20q",
				tc.method, tc.path, resp.status, resp.index, len(resp.body), resp.body, tc.status, len(tc.body), tc.body)
		}
	}
	if _, err := c.doOK(encodeRequest("GET", "/refused", nil)); err == nil || !strings.Contains(err.Error(), "403 no") {
		t.Errorf("doOK() = %v, want an error with status 403", err)
	}
}

func TestConnRejectsMalformedResponses(t *testing.T) {
	for _, text := range []string{"", "hello\r\n\r\n", "HTTP/1.1 xyz\r\n\r\n",
		"HTTP/1.1 200 OK\r\nContent-Length: many\r\n\r\n",
		"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
		"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nshort"} {
		srv := httptest.NewUnstartedServer(nil)
		go func() {
			c, err := srv.Listener.Accept()
			if err != nil {
				return
			}
			c.Write([]byte(text))
			c.Close()
		}()
		c, err := dial(srv.Listener.Addr().String(), 256)
		if err != nil {
			t.Fatal(err)
		}
		if resp, err := c.read(); err == nil {
			t.Errorf("read(%q) = %d %q, want an error", text, resp.status, resp.body)
		}
		c.Close()
		srv.Listener.Close()
	}
}
