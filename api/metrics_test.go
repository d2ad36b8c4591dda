package api_test

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
)

func TestMetricsAreStreamedUntilClientDisconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: apitest.NewStore()})
		ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second)
		defer cancel()
		w := httptest.NewRecorder()
		a.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", "/v1/agent/metrics/stream", nil))
		times := map[string]bool{}
		for line := range strings.Lines(w.Body.String()) {
			var m api.Metrics
			if err := json.Unmarshal([]byte(line), &m); err != nil || len(m.Gauges) == 0 {
				t.Fatalf("%v: %s", err, line)
			}
			times[m.Timestamp] = true
		}
		if len(times) != 3 {
			t.Errorf("got timestamps %v, want samples at 0, 10 and 20 seconds", times)
		}
	})
}
