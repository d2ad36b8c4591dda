package agent

import (
	"bytes"
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"praetor/api"
	"praetor/internal/agent/config"
	"praetor/internal/agent/transport"
	"praetor/kv"
)

// httpAccess must allow or reject a request based on its method, path and source
// address.
func TestHTTPAccess(t *testing.T) {
	local := []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}
	nobody := []netip.Prefix{netip.MustParsePrefix("255.255.255.255/32")}
	resolve := api.New(api.Config{}).Resolve
	for _, test := range []struct {
		method, path, from string
		cfg                config.HTTP
		status             int
	}{
		{"PUT", "/v1/kv/a", "10.9.9.9:1", config.HTTP{}, 200},
		{"PUT", "/v1/kv/a", "127.0.0.1:1", config.HTTP{AllowWriteFrom: local}, 200},
		{"PUT", "/v1/kv/a", "[::1]:1", config.HTTP{AllowWriteFrom: local}, 200},
		{"PUT", "/v1/kv/a", "[::ffff:127.0.0.1]:1", config.HTTP{AllowWriteFrom: local}, 200},
		{"PUT", "/v1/kv/a", "@", config.HTTP{AllowWriteFrom: local}, 200}, // a unix socket
		{"PUT", "/v1/kv/a", "10.9.9.9:1", config.HTTP{AllowWriteFrom: local}, 403},
		{"DELETE", "/v1/kv/a", "10.9.9.9:1", config.HTTP{AllowWriteFrom: local}, 403},
		{"POST", "/v1/query", "10.9.9.9:1", config.HTTP{AllowWriteFrom: local}, 403},
		{"PATCH", "/v1/kv/a", "10.9.9.9:1", config.HTTP{AllowWriteFrom: local}, 403},
		{"GET", "/v1/kv/a", "10.9.9.9:1", config.HTTP{AllowWriteFrom: local}, 200},
		{"HEAD", "/v1/kv/a", "10.9.9.9:1", config.HTTP{AllowWriteFrom: local}, 200},
		{"OPTIONS", "/v1/kv/a", "10.9.9.9:1", config.HTTP{AllowWriteFrom: local}, 200},
		{"PUT", "/v1/kv/a", "127.0.0.1:1", config.HTTP{AllowWriteFrom: nobody}, 403},
		{"PUT", "/v1/kv/a", "@", config.HTTP{AllowWriteFrom: nobody}, 403},
		{"PUT", "/v1/kv/a", "", config.HTTP{AllowWriteFrom: nobody}, 403},

		{"GET", "/v1/kv/secret/a", "127.0.0.1:1", config.HTTP{BlockedEndpoints: []string{"/v1/acl", "/v1/kv/secret/"}}, 403},
		{"GET", "/v1/kv/%73ecret/a", "127.0.0.1:1", config.HTTP{BlockedEndpoints: []string{"/v1/kv/secret/"}}, 403},
		{"GET", "//v1///kv/secret/a", "127.0.0.1:1", config.HTTP{BlockedEndpoints: []string{"/v1/kv/secret/"}}, 403},
		{"OPTIONS", "/v1/acl/tokens", "127.0.0.1:1", config.HTTP{BlockedEndpoints: []string{"/v1/acl"}}, 403},
		{"GET", "/v1/kv?recurse", "127.0.0.1:1", config.HTTP{BlockedEndpoints: []string{"/v1/kv/"}}, 403},
		{"GET", "//v1//kv?recurse", "127.0.0.1:1", config.HTTP{BlockedEndpoints: []string{"/v1/kv/"}}, 403},
		{"GET", "/v1/health/service//DB", "127.0.0.1:1", config.HTTP{BlockedEndpoints: []string{"/v1/health/service/db"}}, 403},
		{"GET", "/v1/kv/Secret/a", "127.0.0.1:1", config.HTTP{BlockedEndpoints: []string{"/v1/kv/secret/"}}, 200},
		{"GET", "/v1/kv/secrets", "127.0.0.1:1", config.HTTP{BlockedEndpoints: []string{"/v1/kv/secret/"}}, 200},
	} {
		test.cfg.Headers = map[string]string{"Access-Control-Allow-Origin": "*"}
		reached := false
		f := httpAccess{test.cfg, resolve, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { reached = true })}
		r := httptest.NewRequest(test.method, test.path, nil)
		r.RemoteAddr = test.from
		w := httptest.NewRecorder()
		f.ServeHTTP(w, r)
		if w.Code != test.status || reached != (test.status == 200) {
			t.Errorf("%s %s from %q = %d, reached API = %v, want %d", test.method, test.path, test.from, w.Code, reached, test.status)
		}
		if w.Header().Get("Access-Control-Allow-Origin") != "*" {
			t.Errorf("%s %s: the %d response lacks the configured headers", test.method, test.path, w.Code)
		}
	}
}

// allow_write_http_from is enforced by the agent that receives the user's request. The
// server does not check a forwarded request again.
func TestForwardedWriteSkipsAddressCheck(t *testing.T) {
	a, err := startServer(t, t.TempDir(), func(c *config.Config) {
		c.HTTP.AllowWriteFrom = []netip.Prefix{netip.MustParsePrefix("255.255.255.255/32")}
	})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	r := httptest.NewRequest("PUT", "/v1/catalog/deregister", strings.NewReader(`{"Node":"nobody"}`))
	w := httptest.NewRecorder()
	httpAccess{a.cfg.HTTP, a.routes.Resolve, a.routes}.ServeHTTP(w, r)
	if w.Code != http.StatusForbidden {
		t.Errorf("direct request status = %d, want 403", w.Code)
	}
	w = httptest.NewRecorder()
	r.Body = http.NoBody
	transport.Handler(a.routes, a.cluster, http.NotFoundHandler()).ServeHTTP(w, r)
	if w.Code == http.StatusForbidden {
		t.Error("a forwarded request was rejected because of the forwarding agent's address")
	}
}

// The HTTP API must apply the limits in the agent's configuration.
func TestAPIEnforcesConfiguredLimits(t *testing.T) {
	a, err := startServer(t, t.TempDir(), func(c *config.Config) {
		c.Limits.BlockingQueries, c.Limits.KVValueBytes = 1, kv.MaxValue
	})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	h := a.routes
	put := httptest.NewRecorder()
	h.ServeHTTP(put, httptest.NewRequest("PUT", "/v1/kv/large", bytes.NewReader(make([]byte, kv.MaxValue))))
	if put.Body.String() != "true" {
		t.Errorf("PUT of a %d-byte value = %d %s, want true", kv.MaxValue, put.Code, put.Body)
	}
	txn := httptest.NewRecorder() // the higher of the two limits applies
	h.ServeHTTP(txn, httptest.NewRequest("PUT", "/v1/txn", bytes.NewBufferString(
		`[{"KV": {"Verb": "set", "Key": "a", "Value": "`+string(bytes.Repeat([]byte("AAAA"), 200000))+`"}}]`)))
	if txn.Code != http.StatusOK {
		t.Errorf("800 kB transaction = %d %.100s, want 200", txn.Code, txn.Body)
	}
	ctx, cancel := context.WithCancel(t.Context())
	statuses := make(chan int)
	for range 2 {
		go func() {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest("GET", "/v1/event/list?index=1", nil).WithContext(ctx))
			statuses <- w.Code
		}()
	}
	if got := <-statuses; got != http.StatusTooManyRequests {
		t.Errorf("one of two blocking queries got %d, want 429", got)
	}
	cancel()
	<-statuses
}

// The process reads its metrics for statsd through RoundTrip.
func TestOwnRequestsIgnoreBlockedEndpoints(t *testing.T) {
	prefix, err := testAddrPrefix()
	if err != nil {
		t.Fatal(err)
	}
	ip := prefix + "1"
	a, err := startAgent(t, ip, []string{"-dev"}, func(c *config.Config) {
		c.HTTP.BlockedEndpoints = []string{"/v1/agent/metrics"}
	})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	for transport, want := range map[http.RoundTripper]int{a: http.StatusOK, http.DefaultTransport: http.StatusForbidden} {
		resp, err := (&http.Client{Transport: transport}).Get("http://" + ip + ":8500/v1/agent/metrics")
		if err != nil {
			t.Fatal(err)
		}
		if resp.Body.Close(); resp.StatusCode != want {
			t.Errorf("%T: got %d, want %d", transport, resp.StatusCode, want)
		}
	}
}
