package agent

import (
	"log/slog"
	"strings"
	"testing"

	"praetor/internal/lib/panics"
	"praetor/swim"
	"praetor/swim/keyring"
)

func TestPanicInKeyringRequestCountsAsFailedMember(t *testing.T) {
	a := agentAPI{Agent: &Agent{nodeID: "a", log: slog.New(slog.DiscardHandler)}}
	p := keyPool{members: []swim.Member{{Name: "a", ID: "a"}}} // its nil guard panics
	out := p.tally("dc1", a.queryAll(t.Context(), p, keyring.Request{Op: keyring.List}))
	if out.Error == "" || !strings.Contains(out.Messages["a"], panics.ErrInternal.Error()) {
		t.Errorf("result = %+v, want an internal error for member a", out)
	}
}
