package access

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"sync"
	"time"

	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/internal/datadir"
	"praetor/internal/lib/radix"
	"praetor/internal/lib/slowlock"
)

// ReplicationStatus is the response of /v1/acl/replication.
type ReplicationStatus = apitypes.ReplicationStatus

// replicator is this server's state for replicating from the primary datacenter.
type replicator struct {
	mu                       sync.Mutex
	lastSuccess, lastFailure time.Time // when the copy last matched the primary, and when it last failed
	lastErr                  string

	// compared means that the rows were compared since the last error. Until they are,
	// an equal index proves nothing, because a rebuilt primary may have reached the
	// same index. Only the replicating goroutine uses this field.
	compared bool
}

// Replication timing.
const (
	replicationInterval   = 500 * time.Millisecond // between rounds; doubled after each error
	maxReplicationBackoff = 8 * time.Second
	maxExportWait         = time.Minute // longest blocking wait for a change
)

// Replication returns the current replication status.
func (g *Guard) Replication() ReplicationStatus {
	if !g.IsSecondary() {
		return ReplicationStatus{}
	}
	g.replicator.mu.Lock()
	defer g.replicator.mu.Unlock()
	index := g.Store.View().ACL.Copy.Index
	s := ReplicationStatus{
		Enabled: true, Running: g.Tokens.For(Replication).Secret != "",
		SourceDatacenter: g.Primary, ReplicationType: "policies",
		ReplicatedIndex: index, ReplicatedRoleIndex: index,
		LastSuccess: g.replicator.lastSuccess, LastError: g.replicator.lastFailure,
		LastErrorMessage: g.replicator.lastErr,
	}
	if g.ReplicateTokens {
		s.ReplicationType, s.ReplicatedTokenIndex = "tokens", index
	}
	return s
}

// replicaAge returns how long ago the replicated copy was last current. After a restart it
// counts as older than the TTL, but not as unknown, because the copy is in the log and
// nothing has been lost.
func (g *Guard) replicaAge() time.Duration {
	g.replicator.mu.Lock()
	defer g.replicator.mu.Unlock()
	if g.replicator.lastSuccess.IsZero() {
		return g.CachePolicy.TTL + g.uptime()
	}
	return g.Now().Sub(g.replicator.lastSuccess)
}

// replicate replicates from the primary datacenter until ctx is canceled. Only the
// leader writes the copy. Followers poll the primary too, to learn the age of their
// copy.
func (g *Guard) replicate(ctx context.Context) {
	for wait := replicationInterval; slowlock.Sleep(ctx, wait); {
		start := g.Now()
		upToDate, err := g.replicateOnce(ctx)
		r := &g.replicator
		r.compared = r.compared && err == nil
		r.mu.Lock()
		if wait = min(2*wait, maxReplicationBackoff); err == nil || errors.Is(err, errNoReplicationToken) {
			wait = replicationInterval
		}
		if upToDate {
			r.lastSuccess = start
		}
		if err != nil && ctx.Err() == nil {
			if r.lastErr != err.Error() || r.lastSuccess.After(r.lastFailure) {
				level := slog.LevelWarn
				if errors.Is(err, errPrimaryRebuilt) {
					level = slog.LevelError
				}
				g.Log.Log(ctx, level, "acl: cannot replicate from the primary datacenter",
					"datacenter", g.Primary, "error", err)
			}
			r.lastFailure, r.lastErr = g.Now(), err.Error()
		}
		r.mu.Unlock()
	}
}

var (
	errNoReplicationToken = errors.New("acl.tokens.replication is not set")
	errPrimaryRebuilt     = errors.New("replication is paused, because the primary datacenter appears to have been rebuilt")
)

// checkLoss returns an error if copying e would destroy what may be the last copy of
// the tokens and policies, unless the reset file contains the index of that copy.
func (g *Guard) checkLoss(s *acl.State, e acl.Export) error {
	loss := s.LossFromReplicating(e)
	if loss.Unrelated && !g.consumeResetFile(datadir.ReplicationReset, s.Copy.Index) {
		return fmt.Errorf("%w: it lacks %d of the %d tokens, policies and roles that were replicated from it. "+
			"To keep them, run 'praetor snapshot save' in %s and 'praetor snapshot restore' in %s. "+
			"To delete them, write %d into the file %s in the data directory of %s",
			errPrimaryRebuilt, loss.Deleted, loss.Deleted+loss.Remaining, g.Datacenter,
			g.Primary, s.Copy.Index, datadir.ReplicationReset, g.Node)
	}
	if loss.Deleted > loss.Remaining {
		g.Log.Warn("acl: replication is deleting most tokens, policies and roles, because the primary datacenter does not have them",
			"datacenter", g.Primary, "deleted_rows", loss.Deleted, "remaining_rows", loss.Remaining)
	}
	return nil
}

// replicateOnce waits for a change in the primary and replicates it. It reports whether
// the copy is then at least as new as the primary was when the call started.
func (g *Guard) replicateOnce(ctx context.Context) (upToDate bool, err error) {
	token, leading := g.Tokens.For(Replication), g.IsLeader()
	if token.Secret == "" {
		return false, errNoReplicationToken
	}
	s, wait := g.Store.View().ACL, min(g.CachePolicy.TTL/4, maxExportWait)
	if g.replicaAge() > g.CachePolicy.TTL/2 {
		wait = time.Millisecond
	}
	localCopy := s.Copy
	if localCopy.Tokens != g.ReplicateTokens || leading && !g.replicator.compared {
		// No export has index 0, so the primary responds immediately instead of waiting
		// for a change.
		localCopy.Index = 0
	}
	var e acl.Export
	if err := g.get(ctx, fmt.Sprintf("%s?index=%d&wait=%dms&tokens=%t&rows=%t",
		pathExport, localCopy.Index, wait.Milliseconds(), g.ReplicateTokens, leading), token, &e); err != nil {
		return false, err
	}
	if e.Copy == localCopy {
		return true, nil
	}
	if !leading {
		slowlock.Sleep(ctx, 2*replicationInterval) // give the leader time to replicate it
		return g.Store.View().ACL.Copy.Index >= e.Index && e.Index >= localCopy.Index, nil
	}
	if err := g.checkLoss(s, e); err != nil {
		return false, err
	}
	g.replicator.compared = true
	// s was read before the request. If another leader has replicated since then, its
	// export may be newer than e, so the first command fails.
	for {
		c, last := s.NextCopyCommand(e)
		if len(c.Put)+len(c.Delete) == 0 && c.Copy == s.Copy {
			return true, nil
		}
		if _, err := g.Write(ctx, c); err != nil || last {
			return err == nil, err
		}
		if err := g.CatchUp(ctx); err != nil {
			return false, err
		}
		// The command just written marked the copy as incomplete, so a nonzero index
		// means that another leader has finished a copy since.
		if s = g.Store.View().ACL; s.Copy.Index != 0 {
			return false, nil
		}
	}
}

// serveExport serves pathExport for a secondary datacenter. It blocks while the state's
// index equals ?index. The response includes the rows only if ?rows is true and the
// index has changed.
func (g *Guard) serveExport(r *http.Request) (e acl.Export, err error) {
	if g.IsSecondary() {
		return e, g.NotPrimaryError()
	}
	q := r.URL.Query()
	knownIndex, _ := strconv.ParseUint(q.Get("index"), 10, 64)
	wait, _ := time.ParseDuration(q.Get("wait"))
	tokens, need := q.Get("tokens") == "true", acl.ACL.Read("")
	if tokens {
		need = acl.ACL.Write("") // the export includes token secrets
	}
	readExport := func(w *radix.Waiter) error {
		if err := g.CatchUp(r.Context()); err != nil {
			return err
		}
		s := g.Store.View().ACL
		caller, err := g.Caller(r.Context(), CredentialOf(r), nil)
		if err == nil {
			err = caller.Require(need)
		}
		if err == nil {
			e = s.Export(tokens, w)
		}
		return err
	}
	changed, wake := context.WithCancel(r.Context())
	defer wake()
	w := radix.NewWaiter(wake)
	defer w.Stop()
	if err = readExport(w); err == nil && e.Index == knownIndex {
		slowlock.Sleep(changed, min(wait, maxExportWait))
		err = readExport(nil)
	}
	if e.Index == knownIndex || q.Get("rows") != "true" {
		e.Rows = nil
	}
	return e, err
}
