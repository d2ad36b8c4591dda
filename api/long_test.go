package api_test

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"praetor/catalog"
)

// put sends a PUT request and returns the status code and body.
func (w *world) put(path, body string) (int, string) {
	rec := httptest.NewRecorder()
	w.api.ServeHTTP(rec, httptest.NewRequest("PUT", path, strings.NewReader(body)))
	return rec.Code, rec.Body.String()
}

// External monitors may send more output than the catalog stores. The status must still
// be recorded, so the output is truncated, just as it is for the agent's own checks.
func TestLongOutputIsTruncated(t *testing.T) {
	w := newWorld()
	check := fmt.Sprintf(`{"Node": "n1", "CheckID": "c", "Status": "critical", "Output": "%s"}`, strings.Repeat("ö", catalog.MaxOutput))
	for path, body := range map[string]string{
		"/v1/catalog/register": `{"Node": "n1", "Address": "10.0.0.1", "Check": ` + check + `}`,
		"/v1/txn": `[{"Node": {"Verb": "set", "Node": {"Node": "n1", "Address": "10.0.0.1"}}},
			{"Check": {"Verb": "set", "Check": ` + check + `}}]`,
	} {
		if code, resp := w.put(path, body); code != 200 {
			t.Errorf("PUT %s: %d %s", path, code, resp)
		}
		rec := httptest.NewRecorder()
		w.api.ServeHTTP(rec, httptest.NewRequest("GET", "/v1/health/node/n1", nil))
		var checks []struct{ Output string }
		if err := json.Unmarshal(rec.Body.Bytes(), &checks); err != nil || len(checks) != 1 {
			t.Fatalf("%s: %v", rec.Body, err)
		}
		if out := checks[0].Output; len(out) > catalog.MaxOutput || !strings.HasSuffix(out, "ö ... (cut)") {
			t.Errorf("PUT %s: output has %d bytes and ends in %q, want it truncated at a character boundary",
				path, len(out), out[max(0, len(out)-20):])
		}
	}
}

func TestErrorShortensLongName(t *testing.T) {
	code, resp := newWorld().put("/v1/kv/a?flags="+strings.Repeat("x", 100_000), "")
	if code != 400 || len(resp) > 300 || !strings.HasPrefix(resp, `Invalid value "xxx`) || !strings.Contains(resp, `xxx" for parameter`) {
		t.Errorf("%d, %d bytes: %.400s", code, len(resp), resp)
	}
}
