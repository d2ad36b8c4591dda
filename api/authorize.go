package api

import (
	"context"
	"net/http"
	"time"

	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// authorize identifies the caller and checks the route's permission. It runs before the
// body of a write is read.
//
// On every server, a request that needs the leader is checked against the latest tokens
// and policies. A token is therefore rejected as soon as its deletion has been
// acknowledged.
func (a *API) authorize(c *call, route *route, perm *permission, useCache bool) error {
	if a.cfg.Access == nil || perm == public || route.resolvesToken {
		return nil
	}
	// Only LocalCaller recognizes the agent_recovery token.
	c.permission, c.agentLocal = perm, route.local || perm == operatorOrRecovery
	mayBeStale := isRead(c.r.Method) || route.path == txnPath // a transaction that writes is checked again later
	if !route.local && !route.leaderless && !useCache && !(mayBeStale && a.canServeStale(c)) {
		return a.checkPermissionAfterBarrier(c)
	}
	return a.checkPermission(c, nil)
}

// checkPermissionAfterBarrier waits until the ACL state is current and then calls
// checkPermission.
func (a *API) checkPermissionAfterBarrier(c *call) error {
	if c.permission == nil || c.passedBarrier || !a.cfg.Access.ChecksTokens() {
		return nil
	}
	if err := a.cfg.Access.CatchUp(c.r.Context()); err != nil {
		return err
	}
	c.passedBarrier = true
	return a.checkPermission(c, nil)
}

// checkPermission sets c.caller and checks the route's permission. Handlers call it
// again after waiting, because the token may have lost permissions during the wait, or
// the agent may have begun to check tokens. If w is not nil, it is registered on the ACL
// state that the check reads.
func (a *API) checkPermission(c *call, w *radix.Waiter) (err error) {
	if c.permission == nil || !a.cfg.Access.ChecksTokens() {
		c.caller = nil
		return nil
	}
	var caller *acl.Caller
	if token := access.CredentialOf(c.r); c.agentLocal {
		caller, err = a.cfg.Access.LocalCaller(c.r.Context(), token)
	} else {
		caller, err = a.cfg.Access.Caller(c.r.Context(), token, w)
	}
	if err != nil {
		return err
	}
	c.caller = caller
	delete(c.w.Header(), headerFiltered)
	if c.permission.requests == nil {
		return nil
	}
	return caller.Require(c.permission.requests(a, c)...)
}

// withAuthorization wraps eval so that every evaluation checks the token. The token is
// resolved after the view is taken, so the response never includes data written after
// the token was deleted.
func (a *API) withAuthorization(c *call, eval readFunc) readFunc {
	if c.permission == nil {
		return eval
	}
	return func(v *state.View, w *radix.Waiter) (any, uint64) {
		if err := a.checkPermission(c, w); err != nil {
			return abortRead{err}, 0
		}
		return eval(v, w)
	}
}

// authorizedStream wraps a stream so that it ends when the token loses permission. The
// token is checked at most once per second, because a check may itself write to the
// agent's log, which may be the stream's source.
func (a *API) authorizedStream(c *call, run stream) stream {
	return func(ctx context.Context, write func([]byte) error) {
		lastCheck := a.cfg.Now()
		run(ctx, func(line []byte) error {
			if now := a.cfg.Now(); now.Sub(lastCheck) > time.Second {
				if err := a.checkPermission(c, nil); err != nil {
					return err
				}
				lastCheck = now
			}
			return write(line)
		})
	}
}

// abortRead is a readFunc result that makes the read fail immediately with an error.
type abortRead struct{ error }

const headerFiltered = "X-Consul-Results-Filtered-By-Acls"

// filterByACL returns the elements that the caller may read, and sets headerFiltered if
// it omits any. Call it before applying ?filter. Otherwise, a caller could learn from
// the header whether a filter matches a hidden element.
func filterByACL[T any](c *call, list []T, canRead func(T) bool) []T {
	if c.caller == nil {
		return list
	}
	return filterSlice(list, func(x T) bool { return c.recordFiltered(canRead(x)) })
}

// recordFiltered returns allowed. If allowed is false and the caller has a token, it
// sets the header that reports filtered results.
func (c *call) recordFiltered(allowed bool) bool {
	if !allowed && !c.caller.IsAnonymous() {
		c.w.Header().Set(headerFiltered, "true")
	}
	return allowed
}

func (c *call) canReadKey(key string) bool   { return c.caller.May(acl.Key.Read(key)) }
func (c *call) canReadNode(name string) bool { return c.caller.May(acl.Node.Read(name)) }
func (c *call) canReadSecrets() bool         { return c.caller.May(acl.ACL.Write("")) }

// withoutLocalToken removes the token from a request for another datacenter if the
// token is valid only in this one. Its secret therefore never leaves this datacenter,
// and the request is anonymous in the other one.
func (a *API) withoutLocalToken(r *http.Request) *http.Request {
	if a.cfg.Access != nil {
		if t := a.cfg.Store.View().ACL.TokenBySecret(access.CredentialOf(r).Secret, nil); t != nil && t.Local {
			return access.Credential{}.ApplyTo(r)
		}
	}
	return r
}
