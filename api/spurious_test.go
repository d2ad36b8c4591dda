package api_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
)

// A blocking query ignores a change that does not affect its response, even though the
// index increases, and wakes for a change that does.
func TestBlockingQueryIgnoresInvisibleChanges(t *testing.T) {
	type write struct{ path, body string }
	service := func(id, tag, port string) write {
		return write{
			"/v1/catalog/register", `{"Node":"n1","Address":"10.0.0.1","Service":{"ID":"` + id + `","Service":"web","Tags":["` +
				tag + `"],"Port":` + port + `}}`,
		}
	}
	check := func(serviceID, status, output string) write {
		return write{
			"/v1/catalog/register", `{"Node":"n1","Address":"10.0.0.1","Check":{"Name":"of-` + serviceID + `","ServiceID":"` + serviceID +
				`","Status":"` + status + `","Output":"` + output + `"}}`,
		}
	}
	setup := []write{
		{"/v1/kv/dir/a", "1"}, {"/v1/catalog/register", `{"Node":"n2","Address":"10.0.0.2","NodeMeta":{"rack":"b"}}`},
		service("w1", "v1", "80"), service("w2", "v2", "80"), check("w1", "critical", "down"), check("w2", "passing", "up"),
	}
	for _, test := range []struct {
		target             string
		invisible, visible write
	}{
		{"/v1/health/service/web?passing", check("w1", "critical", "still down"), check("w1", "passing", "up")},
		{"/v1/health/service/web?tag=v1", check("w2", "passing", "still up"), check("w1", "critical", "still down")},
		{"/v1/health/service/web?filter=Service.Port==80", service("w3", "v3", "81"), service("w3", "v3", "80")},
		{"/v1/catalog/service/web?", check("w1", "critical", "still down"), service("w1", "v1", "81")},
		{"/v1/catalog/nodes?node-meta=rack:b", write{"/v1/catalog/register", `{"Node":"n3","Address":"10.0.0.3"}`},
			write{"/v1/catalog/register", `{"Node":"n3","Address":"10.0.0.3","NodeMeta":{"rack":"b"}}`}},
		{"/v1/catalog/services?filter=ServicePort==80", check("w1", "critical", "still down"), service("w4", "v4", "80")},
		{"/v1/kv/dir/?keys", write{"/v1/kv/dir/a", "2"}, write{"/v1/kv/dir/b", "1"}},
		{"/v1/kv/?keys&separator=/", write{"/v1/kv/dir/b", "1"}, write{"/v1/kv/other/b", "1"}},
		{"/v1/kv/dir/a?raw", write{"/v1/kv/dir/a?flags=1", "1"}, write{"/v1/kv/dir/a", "2"}},
	} {
		t.Run(test.target, func(t *testing.T) {
			runBlockingTest(t, api.Config{}, func(t *testing.T, a *api.API, _ *apitest.Store) {
				for _, w := range setup {
					put(t, a, w.path, w.body)
				}
				before := httptest.NewRecorder()
				a.ServeHTTP(before, httptest.NewRequest("GET", test.target, nil))
				w := startQuery(a, test.target+"&index="+before.Header().Get("X-Consul-Index"))
				w.wantBlocked(t)
				put(t, a, test.invisible.path, test.invisible.body)
				w.wantBlocked(t)
				put(t, a, test.visible.path, test.visible.body)
				w.wantResponse(t, 0, "19")
				if w.Body.String() == before.Body.String() {
					t.Errorf("query returned an unchanged response: %s", strings.TrimSpace(w.Body.String()))
				}
			})
		})
	}
}
