package services

import (
	"log/slog"
	"strings"
	"testing"

	"praetor/internal/localcatalog"
	"praetor/internal/state"
)

func logOf(t *testing.T, events ...localcatalog.Event) string {
	var log strings.Builder
	r := &Registry{ctx: t.Context(), log: slog.New(slog.NewTextHandler(&log, nil))}
	for _, e := range events {
		r.handleEvent(e)
	}
	return log.String()
}

func TestFailingCheckIsLoggedWithoutSecrets(t *testing.T) {
	for output, want := range map[string]string{
		"dial tcp 10.0.0.1:80: connection refused":                 `reason="dial tcp 10.0.0.1:80: connection refused"`,
		"HTTP GET http://db/: 403 Forbidden Output: wrong hunter2": `reason="HTTP 403 Forbidden"`,
		"cannot open\npostgres://app:hunter2@db/shop":              `reason="cannot open postgres://`,
	} {
		if got := logOf(t, localcatalog.Event{Kind: localcatalog.CheckFailing, Output: output}); !strings.Contains(got, want) ||
			strings.Contains(got, "hunter2") {
			t.Errorf("output %q is logged as %q, want %s and no secret", output, got, want)
		}
	}
}

func TestMissingLeaderIsLoggedOncePerOutage(t *testing.T) {
	noLeader := localcatalog.Event{Kind: localcatalog.SyncError, Text: "could not sync: " + state.ErrNoLeader.Error()}
	denied := localcatalog.Event{Kind: localcatalog.SyncError, Text: "could not sync: Permission denied"}
	log := logOf(t, noLeader, noLeader, denied, noLeader, localcatalog.Event{Kind: localcatalog.SyncOK}, noLeader)
	if strings.Count(log, noLeader.Text) != 2 || !strings.Contains(log, denied.Text) {
		t.Errorf("want one warning for each of two outages, and the other error; got:\n%s", log)
	}
}
