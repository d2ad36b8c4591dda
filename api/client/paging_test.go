package client_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/api/client"
)

// Paging gives the same pages whether or not the server supports it.
func TestPagesCoverAllKeys(t *testing.T) {
	store := apitest.NewStore()
	for _, key := range specialKeys {
		store.Put(key, "x")
	}
	current := api.New(api.Config{Datacenter: "dc1", Store: store, Agent: &apitest.Agent{}})
	older := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q := r.URL.Query()
		q.Del("limit")
		q.Del("after")
		r.URL.RawQuery = q.Encode()
		current.ServeHTTP(w, r)
	})
	for name, h := range map[string]http.Handler{"current": current, "older": older} {
		srv := httptest.NewServer(h)
		t.Cleanup(srv.Close)
		c, err := client.New(client.Config{Address: srv.URL, HTTPClient: srv.Client()})
		if err != nil {
			t.Fatal(err)
		}
		all := slices.Sorted(slices.Values(specialKeys))
		for _, limit := range []int{1, 5, len(all)} {
			p := client.PageOptions{Limit: limit}
			for want := range slices.Chunk(all, limit) {
				next := want[len(want)-1]
				if next == all[len(all)-1] {
					next = ""
				}
				names, _, err := c.KV.KeysPage(t.Context(), "", "", p, client.QueryOptions{})
				assertEqual(t, name, names, client.Page[string]{Items: want, Next: next}, err)
				entries, _, err := c.KV.ListPage(t.Context(), "", p, client.QueryOptions{})
				assertEqual(t, name, []any{len(entries.Items), entries.Next}, []any{len(want), next}, err)
				p.After = next
			}
		}
		if _, _, err := c.KV.KeysPage(t.Context(), "", "", client.PageOptions{Limit: -1}, client.QueryOptions{}); err == nil {
			t.Error("a negative limit was accepted")
		}
		if _, _, err := c.KV.KeysPage(t.Context(), "b/", "", client.PageOptions{After: "a"}, client.QueryOptions{}); err == nil {
			t.Errorf("%s: a name outside the prefix was accepted", name)
		}
	}
}
