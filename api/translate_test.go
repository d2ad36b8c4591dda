package api_test

import (
	"net/http/httptest"
	"strings"
	"testing"

	"praetor/api"
	"praetor/api/apitest"
)

// The node is registered while the datacenter is named "old", and read after the
// datacenter has been renamed.
func TestTranslationIgnoresStaleNodeDatacenter(t *testing.T) {
	store := apitest.NewStore()
	newAPI := func(dc string) *api.API {
		return api.New(api.Config{Datacenter: dc, Agent: &apitest.Agent{}, Store: store})
	}
	newAPI("old").ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("PUT", "/v1/catalog/register",
		strings.NewReader(`{"Node": "db", "Address": "10.0.0.1", "TaggedAddresses": {"wan": "192.0.2.1"}, "Service": {"Service": "db"}}`)))
	for clientDC, want := range map[string]string{"new": "10.0.0.1", "old": "192.0.2.1"} {
		for _, path := range []string{
			"catalog/nodes", "catalog/node/db", "catalog/node-services/db", "catalog/service/db", "health/service/db",
		} {
			w := httptest.NewRecorder()
			api.TranslateAddresses(clientDC, newAPI("new")).ServeHTTP(w, httptest.NewRequest("GET", "/v1/"+path, nil))
			if !strings.Contains(w.Body.String(), `"Address":"`+want+`"`) {
				t.Errorf("%s from %s: want %s in %s", path, clientDC, want, w.Body)
			}
		}
	}
}
