package main

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"praetor/api/client"
)

func TestDiffShowsWhatChanged(t *testing.T) {
	long := strings.Repeat("x", 200)
	for _, c := range []struct{ from, to, want string }{
		{"a\nb\nc\nd\n", "a\nB\nc\nD\n", "- b|- d|+ B|+ D"},
		{"a\nb\n", "b\na\n", "- a|- b|+ b|+ a"},
		{"5", "5\n", `- "5"|+ "5\n"`},
		{"a", "", "- a|+ (empty)"},
		{"\xff1", "\xff2", "- (2 bytes of binary data)|+ (2 bytes of binary data)"},
		{long + "1", long + "2", "- ..." + long[:50] + "1|+ ..." + long[:50] + "2"},
		{"", strings.Repeat("a\n", 8), "- (empty)|" + strings.Repeat("+ a|", 6) + "+ ... and 2 more"},
	} {
		if got := strings.Join(diffContent(&client.KeyContent{Value: []byte(c.from)}, &client.KeyContent{Value: []byte(c.to)}),
			"|"); got != c.want {
			t.Errorf("diff of %q and %q = %q, want %q", c.from, c.to, got, c.want)
		}
	}
}

func TestHistoryCommandsExplainAnOldAgent(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, `Invalid URL path: "/v1/history" is not an HTTP API endpoint`, http.StatusNotFound)
	}))
	defer s.Close()
	t.Setenv("CONSUL_HTTP_ADDR", s.URL)
	for _, line := range []string{"history", "kv track", "kv track a", "kv history a", "kv history -purge a", "kv revert -to=1 a"} {
		var out bytes.Buffer
		if code := run(t.Context(), strings.Fields(line), newStreams(nil, &out, &out)); code != exitFailed ||
			!strings.Contains(out.String(), "too old") {
			t.Errorf("%s: exit %d: %s", line, code, &out)
		}
	}
}

func TestHistoryCommandsReportFilteredResults(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Consul-Results-Filtered-By-Acls", "true")
		body := `{"Recording":true,"Tracked":true}`
		if strings.HasSuffix(r.URL.Path, "/tracked") {
			body = "[]"
		}
		w.Write([]byte(body))
	}))
	defer s.Close()
	t.Setenv("CONSUL_HTTP_ADDR", s.URL)
	for _, line := range []string{"history", "history web", "kv track", "kv history -recurse a/"} {
		var out bytes.Buffer
		if code := run(t.Context(), strings.Fields(line), newStreams(nil, &out, &out)); code != 0 ||
			!strings.Contains(out.String(), "token may not read") {
			t.Errorf("%s: exit %d: %s", line, code, &out)
		}
	}
}
