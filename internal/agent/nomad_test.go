package agent

import (
	"net/http/httptest"
	"strings"
	"testing"
)

// Nomad logs a warning at startup for each of these fields that is missing.
func TestSelfIncludesFieldsForNomad(t *testing.T) {
	a, err := startServer(t, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	w := httptest.NewRecorder()
	a.routes.ServeHTTP(w, httptest.NewRequest("GET", "/v1/agent/self", nil))
	for _, want := range []string{`"build":"test:"`, `"ConnectEnabled":false`, `"GRPCPort":-1`} {
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("response does not contain %s: %s", want, w.Body)
		}
	}
	if got := a.lan.Members()[0].Tags["build"]; got != "test" {
		t.Errorf("the gossiped build tag is %q; earlier releases expect only the version", got)
	}
}
