package api_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"praetor/api"
	"praetor/api/apitest"
	"praetor/internal/access"
)

func TestStreamEndsWhenAgentBeginsToCheckTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := apitest.NewStore()
		guard := access.New(access.Config{Node: "n1", Datacenter: "dc1", Primary: "dc1", AllowByDefault: true, OnlyIfForced: true,
			Tokens: &access.Tokens{Node: "n1"}, Store: store, Now: time.Now, Log: slog.New(slog.DiscardHandler)})
		a := api.New(api.Config{Datacenter: "dc1", Agent: &apitest.Agent{}, Store: store, Access: guard})
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		start, rec := time.Now(), httptest.NewRecorder()
		time.AfterFunc(time.Minute, func() { guard.SetForceDeny(true) })
		a.ServeHTTP(rec, httptest.NewRequestWithContext(ctx, "GET", "/v1/agent/metrics/stream", nil))
		if d := time.Since(start); rec.Code != http.StatusOK || d < time.Minute || d > 2*time.Minute {
			t.Errorf("the stream had status %d and lasted %v, want 200 and just over 1m", rec.Code, d)
		}
	})
}
