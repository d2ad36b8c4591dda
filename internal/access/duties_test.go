package access

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"praetor/internal/acl"
	"praetor/internal/state"
)

func TestAPromotedSecondaryNeedsTheResetFile(t *testing.T) {
	fresh := func() *Guard {
		return New(Config{Datacenter: "dc2", Primary: "dc1", Tokens: new(Tokens), Dir: t.TempDir(), Now: time.Now,
			Store: &soleServer{state.NewMachine().View}, Log: slog.New(slog.DiscardHandler)})
	}
	replicated, _ := secondary(t)
	never, local := fresh(), fresh()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	never.Run(ended)
	if _, err := local.Write(t.Context(), acl.Put(acl.OpCreate, acl.Management("local", "local-secret", "", time.Time{}))); err != nil {
		t.Fatal(err)
	}
	for name, g := range map[string]*Guard{"replicated": replicated, "never replicated": never, "with a token of its own": local} {
		g.Primary = "dc2"
		bootstrap := func(id string) error {
			_, err := g.Bootstrap(t.Context(), acl.Management(id, id+"-secret", "", time.Time{}))
			return err
		}
		if err := bootstrap("a"); !errors.Is(err, acl.ErrDenied) || !strings.Contains(err.Error(), "reset index: ") {
			t.Errorf("%s: %v", name, err)
		}
		writeReset(t, g, resetFile, g.resetIndex(g.Store.View().ACL))
		if first, second := bootstrap("b"), bootstrap("c"); first != nil || second == nil {
			t.Errorf("%s: with the reset file: %v, then %v", name, first, second)
		}
	}
}

func TestADamagedTokenFileIsAnError(t *testing.T) {
	for _, kept := range []string{"", "\n", "null", "[]", `{"agent": null}`, `{"agent": " "}`, `{"agent": "a\u0000"}`, `{"agent": "a"`} {
		if new(Tokens).Restore([]byte(kept)) == nil {
			t.Errorf("%q is accepted", kept)
		}
	}
	if err := new(Tokens).Restore([]byte(`{"agent": "a", "dns": ""}`)); err != nil {
		t.Error(err)
	}
}
