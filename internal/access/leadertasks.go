package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"praetor/internal/acl"
	"praetor/internal/datadir"
	"praetor/internal/lib/slowlock"
	"praetor/internal/state"
)

// Run performs a server's background work until ctx is canceled. It creates the initial
// management token, deletes expired tokens, and replicates from the primary datacenter.
func (g *Guard) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	if g.IsSecondary() {
		if err := g.markSecondary(); err != nil {
			g.Log.Error("acl: cannot record that this datacenter is a secondary; set acl.tokens.initial_management before promoting it", "error", err)
		}
		wg.Go(func() { g.replicate(ctx) })
	}
	for lastErr := ""; slowlock.Sleep(ctx, backgroundInterval); {
		if known, _ := g.Store.Contact(); !known {
			continue
		}
		if g.stateAge() > g.CachePolicy.TTL/4 { // refresh early, so that stale reads and DNS never have to wait
			g.tryCatchUp(ctx)
		}
		err := g.SetUp(ctx)
		if expired := g.Store.View().ACL.ExpiredTokens(g.Now()); err == nil && len(expired) > 0 && g.IsLeader() {
			_, err = g.Write(ctx, acl.Command{Op: acl.OpDelete, Delete: expired})
		}
		if err != nil && ctx.Err() == nil && err.Error() != lastErr {
			lastErr = err.Error()
			g.Log.Warn("acl: background task failed; retrying", "error", err)
		}
	}
}

const backgroundInterval = 250 * time.Millisecond

// WithWriter returns a context whose writes are attributed to the caller's token, if
// there is one.
func WithWriter(ctx context.Context, caller *acl.Caller) context.Context {
	if caller == nil || caller.Token == nil {
		return ctx
	}
	return state.WithAccessor(ctx, caller.Token.AccessorID)
}

// Write commits a command through the Raft log. If the command writes a row, Write
// returns the row as stored.
func (g *Guard) Write(ctx context.Context, c acl.Command) (acl.Row, error) {
	cmd, err := state.ACLCommand(c)
	if err != nil {
		return nil, err
	}
	res, err := g.Store.Write(ctx, cmd)
	switch {
	case err != nil:
		return nil, err
	case strings.HasPrefix(res.Err, acl.ErrDenied.Error()):
		return nil, &statusError{http.StatusForbidden, res.Err}
	case res.Err != "":
		return nil, errors.New(res.Err)
	case len(res.Data) == 0:
		return nil, nil
	}
	var stored acl.Object
	err = json.Unmarshal(res.Data, &stored)
	return stored.Row, err
}

// SetUp creates the initial management token if the configuration calls for one, at
// most once per startup. It passes the bootstrap token to SaveBootstrapToken, and does
// so again whenever a restore or a bootstrap reset has changed that token.
func (g *Guard) SetUp(ctx context.Context) error {
	secret := g.Tokens.For(InitialManagement).Secret
	if g.setUpAccessor.Load() == g.Store.View().ACL.First || g.IsSecondary() ||
		secret == "" && g.SaveBootstrapToken == nil {
		return nil
	}
	missing := func(s *acl.State) bool {
		if secret == "" {
			return s.Bootstrap == 0
		}
		return s.ResetIndex() == 0 || s.TokenBySecret(secret, nil) == nil // a former secondary may have replicated it
	}
	if err := g.CatchUp(ctx); err != nil {
		return err
	}
	if s := g.Store.View().ACL; missing(s) && g.setUpAccessor.Load() == nil {
		t := acl.NewManagementToken(g.Rand.UUID(), secret, "Initial Management Token", g.Now())
		if secret == "" {
			t.SecretID = g.Rand.UUID()
		}
		_, err := g.bootstrap(ctx, t, s.Bootstrap)
		if err = errors.Join(err, g.CatchUp(ctx)); missing(g.Store.View().ACL) {
			// otherwise another server created it first
			return fmt.Errorf("create the initial management token: %w", err)
		}
	}
	g.saveMu.Lock()
	defer g.saveMu.Unlock()
	s := g.Store.View().ACL
	if g.setUpAccessor.Load() == s.First {
		return nil
	}
	if first := acl.Get[*acl.Token](s, s.First, nil); first != nil && g.SaveBootstrapToken != nil {
		if err := g.SaveBootstrapToken(first.SecretID); err != nil {
			return err
		}
	}
	g.setUpAccessor.Store(s.First)
	return nil
}

// Bootstrap stores the initial management token. The reset file is read on the server
// that receives the request, whether or not it is the leader. If it contains the index
// of the last bootstrap, one more bootstrap is allowed.
func (g *Guard) Bootstrap(ctx context.Context, t *acl.Token) (acl.Row, error) {
	if err := g.SetUp(ctx); err != nil { // a configured token takes precedence
		return nil, err
	}
	if err := g.CatchUp(ctx); err != nil {
		return nil, err
	}
	s := g.Store.View().ACL
	if index := g.resetIndex(s); index > 0 && !g.consumeResetFile(datadir.BootstrapReset, index) {
		return nil, acl.BootstrapDeniedError(index) // anyone can call this, so reject it without a log entry
	}
	return g.bootstrap(ctx, t, s.Bootstrap)
}

// resetIndex returns the index that the reset file must contain, or 0 if anyone may
// bootstrap. A promoted secondary that never replicated has no index of its own, but it
// was protected by the primary's tokens and may have local tokens.
func (g *Guard) resetIndex(s *acl.State) uint64 {
	if s.ResetIndex() == 0 && (g.Dir.Has(datadir.ACLSecondary) || len(acl.All[*acl.Token](s, nil)) > 1) {
		// one is the anonymous token
		return 1
	}
	return s.ResetIndex()
}

// markSecondary records that this server has run in a secondary datacenter. The Raft log
// cannot serve this purpose, because it has no ACL entries unless replication has run.
func (g *Guard) markSecondary() error { return g.Dir.Write(datadir.ACLSecondary, nil) }

// consumeResetFile removes a file from the data directory and reports whether it
// contained index. Such a file lets an operator with access to the server override a
// safeguard once.
func (g *Guard) consumeResetFile(f datadir.File, index uint64) bool {
	text, err := g.Dir.Read(f)
	if err != nil {
		return false
	}
	found, _ := strconv.ParseUint(strings.TrimSpace(strings.TrimPrefix(string(text), "\ufeff")), 10, 64)
	g.Log.Warn("acl: found a reset file", "file", f.String(), "index", found, "expected_index", index,
		"file_removed", g.Dir.Remove(f) == nil)
	return found == index
}

func (g *Guard) bootstrap(ctx context.Context, t *acl.Token, after uint64) (acl.Row, error) {
	c := acl.Put(acl.OpBootstrap, t)
	c.After = after
	row, err := g.Write(ctx, c)
	if err == nil {
		g.Log.Info("acl: created a management token", "accessor", t.AccessorID)
	}
	return row, err
}
