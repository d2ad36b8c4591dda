package client_test

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// A program that uses the client must not have to compile and link the server.
func TestClientDoesNotImportServer(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", ".").CombinedOutput()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, out)
	}
	deps := strings.Fields(string(out))
	for _, server := range []string{"api", "raft", "swim", "internal/server", "internal/state"} {
		if slices.Contains(deps, "praetor/"+server) {
			t.Errorf("api/client depends on %s; move the types that it needs to internal/apitypes", server)
		}
	}
}
