package lookup

import (
	"net/http"
	"testing"

	"praetor/catalog"
)

// FuzzRemoteResponse decodes what another datacenter may answer: nothing makes it panic, and
// no instance is half there.
func FuzzRemoteResponse(f *testing.F) {
	f.Add([]byte(`[{"Node": {"Node": "n1"}, "Service": {"Service": "web"}, "Checks": [{"Status": "passing", "Definition": {"a": 1}}]}]`))
	f.Add([]byte(`null`))
	f.Add([]byte(`{"Node": null, "Service": "web", "Nodes": [{}, null]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		s := New(Config{}, nil, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(body) }))
		found, err := s.Service(t.Context(), "dc2", "web")
		if err != nil && len(found) > 0 {
			t.Errorf("%v, with an error: %v", found, err)
		}
		for _, i := range found {
			if i.Node == nil || i.Service == nil {
				t.Errorf("half an instance: %+v", i)
			}
		}
		_, _ = s.Node(t.Context(), "dc2", "n1")
		_, _ = s.Query(t.Context(), nil, "dc2", "q", catalog.Asker{})
	})
}
