package agent

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"praetor/internal/agent/config"
)

// A client with access to the HTTP port must not be able to run programs on the host
// unless the agent's configuration allows it. Allowing scripts in configuration files
// is not enough. The test also tries a service's check, alternate field names and the
// catalog API.
func TestScriptsOverHTTPMustBeEnabled(t *testing.T) {
	for _, c := range []struct {
		name    string
		checks  config.Checks
		allowed bool
	}{
		{"default", config.Checks{}, false},
		{"enable_local_script_checks", config.Checks{LocalScripts: true}, false},
		{"enable_script_checks", config.Checks{Scripts: true}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, err := startServer(t, t.TempDir(), func(cfg *config.Config) {
				cfg.Checks.Scripts, cfg.Checks.LocalScripts = c.checks.Scripts, c.checks.LocalScripts
			})
			if err != nil {
				t.Fatal(err)
			}
			defer a.Stop()
			marker := filepath.Join(t.TempDir(), "ran")
			script := fmt.Sprintf(`["touch", %q]`, marker)
			put := func(path, body string) int {
				w := httptest.NewRecorder()
				a.routes.ServeHTTP(w, httptest.NewRequest("PUT", path, strings.NewReader(body)))
				return w.Code
			}
			// The query strings serve only to make the map keys distinct.
			for path, body := range map[string]string{
				"/v1/agent/check/register":    `{"Name": "c", "Args": ` + script + `, "Interval": "1h"}`,
				"/v1/agent/check/register?x":  `{"Name": "d", "ScriptArgs": ` + script + `, "Interval": "1h"}`,
				"/v1/agent/check/register?y":  `{"Name": "b", "DockerContainerID": "f", "Args": ` + script + `, "Interval": "1h"}`,
				"/v1/agent/service/register":  `{"Name": "s", "Check": {"args": ` + script + `, "Interval": "1h"}}`,
				"/v1/agent/service/register?": `{"Name": "u", "Checks": [{"TTL": "1h"}, {"Args": ` + script + `, "Interval": "1h"}]}`,
			} {
				if status := put(path, body); (status == http.StatusOK) != c.allowed || !c.allowed && status != http.StatusBadRequest {
					t.Errorf("PUT %s %s = %d, want accepted = %v", path, body, status, c.allowed)
				}
			}
			if c.allowed {
				return
			}
			put("/v1/catalog/register", `{"Node": "again", "Address": "127.0.0.1", "Check": {"Name": "e", "Definition": {"Args": `+script+
				`, "IntervalDuration": "1s"}}}`)
			if n := len(a.services.Checks()) + len(a.services.Services()); n != 0 {
				t.Errorf("%d checks and services were registered, want 0", n)
			}
			if _, err := os.Stat(marker); !os.IsNotExist(err) {
				t.Errorf("the script ran: Stat(marker) = %v, want a not-exist error", err)
			}
		})
	}
}
