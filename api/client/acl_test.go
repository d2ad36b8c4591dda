package client_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"praetor/api/client"
)

func TestTokenFileOverridesTokenVariable(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("filed\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CONSUL_HTTP_TOKEN", "plain")
	t.Setenv("CONSUL_HTTP_TOKEN_FILE", file)
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"SourceDatacenter": "%s %s"}`, r.URL.Path, r.Header.Get("X-Consul-Token"))
	}))
	defer agent.Close()
	for token, want := range map[string]string{"": "filed", "own": "own"} {
		c, err := client.New(client.Config{Address: agent.URL, Token: token})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := c.ACL.Replication(t.Context()); got.SourceDatacenter != "/v1/acl/replication "+want {
			t.Errorf("Replication() = %q, %v, want token %q", got.SourceDatacenter, err, want)
		}
	}
}

func TestEmptyTokenSourceIsError(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("CONSUL_HTTP_TOKEN", "management")
	t.Setenv("CONSUL_HTTP_TOKEN_FILE", file)
	for _, token := range []string{"", " "} {
		if _, err := client.New(client.Config{Token: token}); err == nil {
			t.Errorf("New with token %q and an empty token file succeeded, want error", token)
		}
	}
}
