package mux

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestFits(t *testing.T) {
	body := func(n int) io.Reader { return bytes.NewReader(make([]byte, n)) }
	for _, test := range []struct {
		name   string
		body   io.Reader
		change func(*http.Request)
		want   bool
	}{
		{name: "no body", want: true},
		{name: "body at the limit", body: body(MaxBody), want: true},
		{name: "body over the limit", body: body(MaxBody + 1)},
		{name: "a body of unknown length", body: io.MultiReader(body(1))},
		{name: "headers at the limit", change: func(r *http.Request) { r.Header["X"] = make([]string, maxHeaderCount) }, want: true},
		{name: "headers over the limit", change: func(r *http.Request) { r.Header["X"] = make([]string, maxHeaderCount+1) }},
		{name: "a long header", change: func(r *http.Request) { r.Header.Set("X", strings.Repeat("x", maxRequestHead)) }},
		{name: "a long path", change: func(r *http.Request) { r.URL.Path = strings.Repeat("\n", maxRequestHead/3) }},
		{name: "a long query", change: func(r *http.Request) { r.URL.RawQuery = strings.Repeat("x", maxRequestHead) }},
	} {
		req, err := http.NewRequest("PUT", "http://server/", test.body)
		if err != nil {
			t.Fatal(err)
		}
		if test.change != nil {
			test.change(req)
		}
		if got := Fits(req); got != test.want {
			t.Errorf("%s: Fits() = %t, want %t", test.name, got, test.want)
		}
		if head := appendRequest(nil, req); test.want && len(head) > maxRequestHead {
			t.Errorf("%s: Fits() = true, but the head is %d bytes", test.name, len(head))
		} else if _, err := decodeRequest(t.Context(), head); test.want && err != nil {
			t.Errorf("%s: %v", test.name, err)
		}
	}
}

func FuzzDecodeRequest(f *testing.F) {
	req, _ := http.NewRequest("PUT", "http://server/v1/kv/a%20b?cas=1", nil)
	req.Header = http.Header{"X-Consul-Token": {"t"}, "Accept": {"a", "b"}}
	f.Add(append(appendRequest(nil, req), "body"...))
	f.Fuzz(func(t *testing.T, b []byte) {
		req, err := decodeRequest(t.Context(), b)
		if err != nil {
			return
		}
		body, _ := io.ReadAll(req.Body)
		if len(body) != int(req.ContentLength) || !bytes.HasSuffix(b, body) {
			t.Errorf("ContentLength = %d, but read %d bytes", req.ContentLength, len(body))
		}
	})
}

func FuzzDecodeResponse(f *testing.F) {
	f.Add(append(appendResponse(nil, 200, http.Header{"X-Consul-Index": {"7"}, "Vary": {"a", "b"}}), "body"...))
	f.Add([]byte{byte(tooLong)})
	f.Fuzz(func(t *testing.T, b []byte) {
		resp, err := decodeResponse(b, nil)
		if err != nil {
			return
		}
		body, _ := io.ReadAll(resp.Body)
		decoded, err := decodeResponse(append(appendResponse(nil, resp.StatusCode, resp.Header), body...), nil)
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(resp.Header, decoded.Header); d != "" || decoded.StatusCode != resp.StatusCode {
			t.Errorf("round trip changed the response: status %d, header diff %s", decoded.StatusCode, d)
		}
	})
}
