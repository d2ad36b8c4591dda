package lookup

import (
	"net/http"
	"testing"
	"time"

	"praetor/catalog"
)

// FuzzRemoteResponse checks that no response from another datacenter causes a panic or
// yields an incomplete instance.
func FuzzRemoteResponse(f *testing.F) {
	f.Add([]byte(`[{"Node": {"Node": "n1"}, "Service": {"Service": "web"}, "Checks": [{"Status": "passing", "Definition": {"a": 1}}]}]`))
	f.Add([]byte(`null`))
	f.Add([]byte(`{"Node": null, "Service": "web", "Nodes": [{}, null]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		s := newSource(t, Config{MaxStale: time.Hour}, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = w.Write(body)
		}))
		found, err := s.Service(t.Context(), "dc2", "web")
		if err != nil && len(found) > 0 {
			t.Errorf("Service() = %v, %v; want no instances with an error", found, err)
		}
		for _, i := range found {
			if i.Node == nil || i.Service == nil {
				t.Errorf("incomplete instance: %+v", i)
			}
		}
		_, _ = s.Node(t.Context(), "dc2", "n1")
		_, _ = s.Query(t.Context(), nil, "dc2", "q", catalog.QuerySource{})
	})
}
