package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"praetor/internal/acl"
	"praetor/internal/datadir"
	"praetor/internal/state"
)

// singleServer is the Store of a single-server cluster.
type singleServer struct{ view *state.View }

func (s *singleServer) View() *state.View                           { return s.view }
func (*singleServer) Barrier(context.Context, state.ReadMode) error { return nil }
func (*singleServer) Contact() (bool, time.Duration)                { return true, 0 }

func (s *singleServer) Write(_ context.Context, cmd []byte) (res state.Result, err error) {
	s.view, res, _, err = s.view.Apply(cmd)
	return res, err
}

// newSecondary returns a Guard that has replicated a primary with the token "old", and
// a function that replaces that primary with a new one that has a different token.
func newSecondary(t *testing.T) (g *Guard, rebuild func(secret string)) {
	var primary *acl.State
	rebuild = func(secret string) {
		primary, _, _ = acl.New().Apply(uint64(len(secret)),
			acl.Put(acl.OpBootstrap, acl.NewManagementToken("id-"+secret, secret, "", time.Time{})))
	}
	rebuild("old")
	g = New(Config{
		Datacenter: "dc2", Primary: "dc1", ReplicateTokens: true, Tokens: new(Tokens),
		Dir: datadir.New(t.TempDir(), datadir.Options{}), Now: time.Now,
		Store: &singleServer{state.NewMachine().View}, IsLeader: func() bool { return true }, Log: slog.New(slog.DiscardHandler),
		Send: func(*http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			err := json.NewEncoder(w).Encode(primary.Export(true, nil))
			return w.Result(), err
		},
	})
	g.Tokens.Set(Replication, "old")
	if _, err := g.replicateOnce(t.Context()); err != nil {
		t.Fatal(err)
	}
	return g, rebuild
}

func writeResetFile(t *testing.T, g *Guard, f datadir.File, index uint64) {
	if err := g.Dir.Write(f, fmt.Appendln(nil, index)); err != nil {
		t.Fatal(err)
	}
}

func TestReplicationFromRebuiltPrimaryRequiresReset(t *testing.T) {
	g, rebuild := newSecondary(t)
	rebuild("new")                // at the same index
	g.replicator.compared = false // as it would be after the outage's errors
	s := g.Store.View().ACL
	writeResetFile(t, g, datadir.ReplicationReset, s.Copy.Index+1)
	for range 2 { // first with a wrong index, then without a file
		if _, err := g.replicateOnce(t.Context()); !errors.Is(err, errPrimaryRebuilt) || g.Store.View().ACL != s {
			t.Fatalf("replicateOnce() = %v, want errPrimaryRebuilt and an unchanged copy", err)
		}
	}
	writeResetFile(t, g, datadir.ReplicationReset, s.Copy.Index)
	if _, err := g.replicateOnce(t.Context()); err != nil || g.Store.View().ACL.TokenBySecret("old", nil) != nil {
		t.Errorf("replicateOnce() after the reset = %v, want nil and the old token deleted", err)
	}
}

func TestPromotedSecondaryBootstrapsOnlyAfterReset(t *testing.T) {
	g, _ := newSecondary(t)
	g.Primary = g.Datacenter
	g.Tokens.Set(InitialManagement, "old")
	token := acl.NewManagementToken("id-new", "new", "", time.Time{})
	if _, err := g.Bootstrap(t.Context(), token); !errors.Is(err, acl.ErrDenied) {
		t.Fatalf("Bootstrap() = %v, want ErrDenied", err)
	}
	writeResetFile(t, g, datadir.BootstrapReset, g.Store.View().ACL.ResetIndex())
	if _, err := g.Bootstrap(t.Context(), token); err != nil {
		t.Errorf("Bootstrap() after the reset = %v, want nil", err)
	}
}
