package main

import (
	"os"
	"strings"
	"testing"
)

// TestRestoreConsulSnapshot restores a snapshot from a real Consul cluster, as a
// migrating user would.
func TestRestoreConsulSnapshot(t *testing.T) {
	t.Parallel()
	const name = "../../internal/consulsnap/testdata/small.snap"
	archive, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	p := startDevAgent(t)
	resp := p.MustDo(200, "PUT", "/v1/snapshot", string(archive))
	// Each note has the form "COUNT x DESCRIPTION".
	if w := resp.Header.Get("Warning"); !strings.Contains(w, " x ") {
		t.Errorf("Warning header = %q, want it to list the skipped data", w)
	}
	if got := p.MustDo(200, "GET", "/v1/kv/app/31-bytes?raw", "").Body; got != strings.Repeat("a", 31) {
		t.Errorf("value = %q, want 31 a's", got)
	}
	if got := p.MustDo(200, "GET", "/v1/health/service/postgres", "").Body; !strings.Contains(got, "postgres-1") {
		t.Errorf("service postgres is missing: %s", got)
	}
	if got := p.MustDo(200, "GET", "/v1/catalog/node/dev", "").Body; !strings.Contains(got, `"ID":"consul"`) {
		t.Errorf("the restoring server is missing from the catalog: %s", got)
	}
}
