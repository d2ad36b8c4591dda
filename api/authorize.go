package api

import (
	"context"
	"net/http"
	"slices"
	"time"

	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// authorize finds out who asks, and checks what the route needs. It runs before
// the body of a write is read.
//
// A request that needs the leader is judged by the newest tokens and policies,
// on every server. So a deleted token is refused as soon as its deletion is answered.
func (a *API) authorize(c *call, route *route, perm *permission, useCache bool) error {
	if a.cfg.Access == nil || perm == public {
		return nil
	}
	c.permission, c.local = perm, route.local || perm == operatorOrRecovery
	mayBeStale := isRead(c.r.Method) || route.path == txnPath // a transaction that writes asks again
	if !route.local && !route.leaderless && !useCache && !(mayBeStale && a.canServeStale(c)) {
		return a.checkPermissionAfterBarrier(c)
	}
	return a.checkPermission(c, nil)
}

// checkPermissionAfterBarrier is judge after a barrier.
func (a *API) checkPermissionAfterBarrier(c *call) error {
	if c.permission == nil || c.passedBarrier {
		return nil
	}
	if err := a.cfg.Access.Confirm(c.r.Context()); err != nil {
		return err
	}
	c.passedBarrier = true
	return a.checkPermission(c, nil)
}

// checkPermission sets c.who and checks the route's need. Whatever has waited calls it
// again, because the token may have lost its rights meanwhile. w may be nil.
func (a *API) checkPermission(c *call, w *radix.Waiter) (err error) {
	if c.permission == nil {
		return nil
	}
	var caller *acl.Caller
	if token := access.CredentialOf(c.r); c.local {
		caller, err = a.cfg.Access.LocalCaller(c.r.Context(), token)
	} else {
		caller, err = a.cfg.Access.Caller(c.r.Context(), token, w)
	}
	if err != nil {
		return err
	}
	c.caller = caller
	c.w.Header().Del(headerFiltered)
	if c.permission.requests == nil {
		return nil
	}
	return caller.Require(c.permission.requests(a, c)...)
}

// withAuthorization makes a read check its token at each evaluation. The token is looked up
// after the view was taken, so nothing that was written after its deletion is answered.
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

// authorizedStream ends a stream when its token has lost the right to it. It looks
// at most once a second: looking may write a line into the log that is streamed.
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

// abortRead is the value of an evaluation that ends a read at once with an error.
type abortRead struct{ error }

// sameRules reports whether two callers, which may be nil, have the same rules.
func sameRules(a, b *acl.Caller) bool { return a == nil || b == nil || slices.Equal(a.Rules, b.Rules) }

const headerFiltered = "X-Consul-Results-Filtered-By-Acls"

// filterByACL returns the elements that the caller may see. Call it before ?filter
// is applied: its header would otherwise tell whether a guess matches a hidden element.
func filterByACL[T any](c *call, list []T, canRead func(T) bool) []T {
	if c.caller == nil {
		return list
	}
	return filterSlice(list, func(x T) bool { return c.recordFiltered(canRead(x)) })
}

// recordFiltered returns its argument. If that is false, a caller with a token is told
// that something was left out.
func (c *call) recordFiltered(allowed bool) bool {
	if !allowed && !c.caller.Anonymous() {
		c.w.Header().Set(headerFiltered, "true")
	}
	return allowed
}

func (c *call) canReadKey(key string) bool   { return c.caller.May(acl.Key.Read(key)) }
func (c *call) canReadNode(name string) bool { return c.caller.May(acl.Node.Read(name)) }
func (c *call) canReadSecrets() bool         { return c.caller.May(acl.ACL.Write("")) }

// withoutLocalToken returns a request for another datacenter. The secret of a
// local token stays here, and the request is anonymous there.
func (a *API) withoutLocalToken(r *http.Request) *http.Request {
	if a.cfg.Access != nil {
		if t := a.cfg.Store.View().ACL.BySecret(access.CredentialOf(r).Secret, nil); t != nil && t.Local {
			return access.Credential{}.ApplyTo(r)
		}
	}
	return r
}
