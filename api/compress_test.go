package api_test

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
)

// A client that accepts gzip receives the same content in fewer bytes, provided that
// compression is worthwhile.
func TestLongResponsesAreCompressed(t *testing.T) {
	store := apitest.NewStore()
	for i := range 2000 { // more than one chunk
		store.Put(fmt.Sprintf("long/%04d", i), "value")
	}
	store.Put("short", "value")
	a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: store})
	send := func(path, acceptEncoding string) *httptest.ResponseRecorder {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", path, nil)
		r.Header.Set("Accept-Encoding", acceptEncoding)
		a.ServeHTTP(w, r)
		return w
	}
	for _, tc := range []struct {
		path, accepts string
		compressed    bool
	}{
		{"/v1/kv/long/?recurse", "gzip", true},
		{"/v1/kv/long/?recurse", "br;q=1.0, gzip;q=0.8", true},
		{"/v1/kv/long/00?recurse&pretty", "deflate, gzip", true}, // a single chunk
		{"/v1/kv/long/?recurse", "gzip;q=0, br", false},
		{"/v1/kv/long/?recurse", "*", true},
		{"/v1/kv/long/?recurse", "*, gzip;q=0", false},
		{"/v1/kv/long/?recurse", "*;q=0, gzip", true},
		{"/v1/kv/long/?recurse", "", false},
		{"/v1/kv/short", "gzip", false},
		{"/v1/kv/long/?recurse&index=1", "gzip", false}, // a blocking query
	} {
		want, got := send(tc.path, "").Body.String(), send(tc.path, tc.accepts)
		if compressed := got.Header().Get("Content-Encoding") == "gzip"; compressed != tc.compressed {
			t.Errorf("%s with Accept-Encoding %q: compressed = %v, want the opposite", tc.path, tc.accepts, compressed)
			continue
		}
		body := io.Reader(got.Body)
		if tc.compressed {
			if short := got.Body.Len() < len(want)/5; !short {
				t.Errorf("%s: compressed %d bytes to %d, want less than a fifth", tc.path, len(want), got.Body.Len())
			}
			z, err := gzip.NewReader(body)
			if err != nil {
				t.Fatal(err)
			}
			body = z
		}
		if b, err := io.ReadAll(body); err != nil || string(b) != want {
			t.Errorf("%s with Accept-Encoding %q: body differs from the uncompressed body (read error: %v)", tc.path, tc.accepts, err)
		}
	}
}

// BenchmarkCompress measures a list of about 100 kB with and without compression.
func BenchmarkCompress(b *testing.B) {
	store := apitest.NewStore()
	for i := range 1000 {
		store.Put(fmt.Sprintf("app/config/%04d", i), strings.Repeat("x", i%30))
	}
	a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: noBarrierStore{store}})
	for _, coding := range []string{"identity", "gzip"} {
		b.Run(coding, func(b *testing.B) {
			r := httptest.NewRequest("GET", "/v1/kv/?recurse", nil)
			r.Header.Set("Accept-Encoding", coding)
			b.ReportAllocs()
			for b.Loop() {
				a.ServeHTTP(discardWriter{http.Header{}}, r)
			}
		})
	}
}
