package api_test

import (
	"fmt"
	"net/url"
	"testing"
)

// The web UI's query for failing checks has the same result as the general filter, at a
// cost that does not depend on the passing checks.
func TestFailingChecksSkipPassingChecks(t *testing.T) {
	w := newWorld()
	register := func(node, check, status string) {
		put(t, w.api, "/v1/catalog/register", fmt.Sprintf(`{"Node":%q,"Address":"10.0.0.1","Check":{"Name":%q,"Status":%q}}`,
			node, check, status))
	}
	for i, node := range []string{"a", "B", "a-1", "c"} {
		for j, check := range []string{"x", "Y", "z"} {
			register(node, check, []string{"critical", "warning", "passing"}[(i+j)%3])
		}
	}
	const path = "/v1/health/state/any?filter="
	failing := path + url.QueryEscape(`Status != "passing"`)
	if got, want := get(w.api, failing), get(w.api, path+url.QueryEscape(`not Status == "passing"`)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	index := func() string { return w.send("", "GET "+failing[len("/v1/"):]).Header().Get("X-Consul-Index") }
	before := index()
	if register("d", "x", "passing"); index() != before {
		t.Error("a new passing check advanced the index, so the query reads the passing checks")
	}
}
