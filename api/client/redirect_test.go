package client_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/api/client"
)

// A proxy that redirects http to https responds to every request with a redirect, which
// most clients follow with a GET. A write that a redirect turns into a GET must not be
// reported as successful.
func TestWriteRedirectedToGETFails(t *testing.T) {
	store := apitest.NewStore()
	store.Put("a", "1")
	agent := httptest.NewServer(api.New(api.Config{Datacenter: "dc1", Store: store, Agent: &apitest.Agent{}}))
	defer agent.Close()
	for status, follows := range map[int]bool{301: false, 302: false, 303: false, 307: true, 308: true} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, agent.URL+r.URL.RequestURI(), status)
		}))
		c, err := client.New(client.Config{Address: proxy.URL})
		if err != nil {
			t.Fatal(err)
		}
		if e, _, err := c.KV.Get(t.Context(), "a", client.QueryOptions{}); err != nil || e == nil {
			t.Errorf("status %d: Get did not follow the redirect: %v", status, err)
		}
		before := store.View().Index
		for name, err := range map[string]error{
			"Query.Delete":     c.Query.Delete(t.Context(), "x"),
			"Snapshot.Restore": c.Snapshot.Restore(t.Context(), strings.NewReader("x")),
			"KV.Put":           c.KV.Put(t.Context(), "b", []byte("1"), 0),
		} {
			var apiErr *client.Error
			if !errors.As(err, &apiErr) {
				if !follows || name == "Snapshot.Restore" {
					t.Errorf("status %d: %s error = %v, want a *client.Error", status, name, err)
				}
				continue
			}
			if !follows && !strings.Contains(apiErr.Message, "use that address") {
				t.Errorf("status %d: %s error = %v, want advice to use the new address", status, name, err)
			}
		}
		if wrote := store.View().Index > before; wrote != follows {
			t.Errorf("status %d: write applied = %v, want the opposite", status, wrote)
		}
		proxy.Close()
	}
}

func TestRestoreRejectsResponseFromNonAgent(t *testing.T) {
	portal := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("<html>log in")) }))
	defer portal.Close()
	c, err := client.New(client.Config{Address: portal.URL})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Snapshot.Restore(t.Context(), strings.NewReader("x")); err == nil ||
		!strings.Contains(err.Error(), "nothing was restored") {
		t.Errorf("Restore() = %v, want an error saying that nothing was restored", err)
	}
}

// A client resolves the "." and ".." in a redirect's location, as proxies do in a path.
func TestNameCannotSelectEndpoint(t *testing.T) {
	var got string
	agent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { got = r.URL.Path }))
	defer agent.Close()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, agent.URL+r.URL.RequestURI(), http.StatusPermanentRedirect)
	}))
	defer proxy.Close()
	for _, prefix := range []string{"", "/gateway"} {
		c, err := client.New(client.Config{Address: proxy.URL + prefix})
		if err != nil {
			t.Fatal(err)
		}
		for id, hasDotSegment := range map[string]bool{
			"../../../kv/a": true, ".": true, "..": true, "a/./b": true, "a//..//": true,
			"a/.lock": false, "...": false, "a..b/c.": false, "%2e%2e/a": false, `/a\b?c#d%`: false, "a\n\x00": false,
		} {
			got = ""
			want := prefix + "/v1/agent/service/deregister/" + id
			if prefix != "" && hasDotSegment {
				want = ""
			}
			if err := c.Agent.DeregisterService(t.Context(), id); got != want || (err != nil) != (want == "") {
				t.Errorf("ID %q reaches %q with error %v, want %q", id, got, err, want)
			}
		}
	}
}
