package access

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"praetor/internal/acl"
	"praetor/internal/datadir"
	"praetor/internal/state"
)

func TestPromotedSecondaryRequiresResetFile(t *testing.T) {
	newGuard := func() *Guard {
		return New(Config{Datacenter: "dc2", Primary: "dc1", Tokens: new(Tokens),
			Dir: datadir.New(t.TempDir(), datadir.Options{}), Now: time.Now,
			Store: &singleServer{state.NewMachine().View}, Log: slog.New(slog.DiscardHandler)})
	}
	replicated, _ := newSecondary(t)
	unreplicated, withLocalToken := newGuard(), newGuard()
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	unreplicated.Run(canceled)
	if _, err := withLocalToken.Write(t.Context(),
		acl.Put(acl.OpCreate, acl.NewManagementToken("local", "local-secret", "", time.Time{}))); err != nil {
		t.Fatal(err)
	}
	for name, g := range map[string]*Guard{
		"replicated": replicated, "never replicated": unreplicated, "with a token of its own": withLocalToken,
	} {
		g.Primary = "dc2"
		bootstrap := func(id string) error {
			_, err := g.Bootstrap(t.Context(), acl.NewManagementToken(id, id+"-secret", "", time.Time{}))
			return err
		}
		if err := bootstrap("a"); !errors.Is(err, acl.ErrDenied) || !strings.Contains(err.Error(), "reset index: ") {
			t.Errorf("%s: Bootstrap() = %v, want ErrDenied with a reset index", name, err)
		}
		writeResetFile(t, g, datadir.BootstrapReset, g.resetIndex(g.Store.View().ACL))
		if first, second := bootstrap("b"), bootstrap("c"); first != nil || second == nil {
			t.Errorf("%s: Bootstrap() with the reset file = %v, then %v; want nil, then an error", name, first, second)
		}
	}
}

func TestCorruptTokenFileIsRejected(t *testing.T) {
	for _, data := range []string{"", "\n", "null", "[]", `{"agent": null}`, `{"agent": " "}`, `{"agent": "a\u0000"}`, `{"agent": "a"`} {
		if new(Tokens).Restore([]byte(data)) == nil {
			t.Errorf("Restore(%q) = nil, want an error", data)
		}
	}
	if err := new(Tokens).Restore([]byte(`{"agent": "a", "dns": ""}`)); err != nil {
		t.Error(err)
	}
}
