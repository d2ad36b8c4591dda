package main

import (
	"os"
	"strings"
	"testing"
)

// TestRestoreConsulSnapshot moves the state of a real Consul here, as its
// users do.
func TestRestoreConsulSnapshot(t *testing.T) {
	t.Parallel()
	const name = "../../internal/consulsnap/testdata/small.snap"
	archive, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	p := startDevAgent(t)
	a := p.mustDo(200, "PUT", "/v1/snapshot", string(archive))
	if w := a.header.Get("Warning"); !strings.Contains(w, " x ") {
		t.Errorf("the warning is %q: nobody learns that something is missing", w)
	}
	if got := p.mustDo(200, "GET", "/v1/kv/app/31-bytes?raw", "").body; got != strings.Repeat("a", 31) {
		t.Errorf("the key has %q", got)
	}
	if got := p.mustDo(200, "GET", "/v1/health/service/postgres", "").body; !strings.Contains(got, "postgres-1") {
		t.Errorf("the service postgres is not found: %s", got)
	}
	if got := p.mustDo(200, "GET", "/v1/catalog/node/dev", "").body; !strings.Contains(got, `"ID":"consul"`) {
		t.Errorf("the server that took it over is not there: %s", got)
	}
}
