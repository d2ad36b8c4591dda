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
func (a *API) authorize(c *call, route *route, n *need, cached bool) error {
	if a.cfg.Access == nil || n == nothing {
		return nil
	}
	c.need, c.local = n, route.local || n == operatorOrRecovery
	mayLag := reads(c.r.Method) || route.path == txnPath // a transaction that writes asks again
	if !route.local && !route.leaderless && !cached && !(mayLag && a.servedStale(c)) {
		return a.judgeNewest(c)
	}
	return a.judge(c, nil)
}

// judgeNewest is judge after a barrier.
func (a *API) judgeNewest(c *call) error {
	if c.need == nil || c.confirmed {
		return nil
	}
	if err := a.cfg.Access.Confirm(c.r.Context()); err != nil {
		return err
	}
	c.confirmed = true
	return a.judge(c, nil)
}

// judge sets c.who and checks the route's need. Whatever has waited calls it
// again, because the token may have lost its rights meanwhile. w may be nil.
func (a *API) judge(c *call, w *radix.Waiter) (err error) {
	if c.need == nil {
		return nil
	}
	var who *acl.Caller
	if token := access.CredentialOf(c.r); c.local {
		who, err = a.cfg.Access.LocalCaller(c.r.Context(), token)
	} else {
		who, err = a.cfg.Access.Caller(c.r.Context(), token, w)
	}
	if err != nil {
		return err
	}
	c.who = who
	c.w.Header().Del(headerFiltered)
	if c.need.asks == nil {
		return nil
	}
	return who.Require(c.need.asks(a, c)...)
}

// judged makes a read check its token at each evaluation. The token is looked up
// after the view was taken, so nothing that was written after its deletion is answered.
func (a *API) judged(c *call, eval evaluate) evaluate {
	if c.need == nil {
		return eval
	}
	return func(v *state.View, w *radix.Waiter) (any, uint64) {
		if err := a.judge(c, w); err != nil {
			return refusal{err}, 0
		}
		return eval(v, w)
	}
}

// judgedStream ends a stream when its token has lost the right to it. It looks
// at most once a second: looking may write a line into the log that is streamed.
func (a *API) judgedStream(c *call, run stream) stream {
	return func(ctx context.Context, write func([]byte) error) {
		looked := a.cfg.Now()
		run(ctx, func(line []byte) error {
			if now := a.cfg.Now(); now.Sub(looked) > time.Second {
				if err := a.judge(c, nil); err != nil {
					return err
				}
				looked = now
			}
			return write(line)
		})
	}
}

// refusal is the value of an evaluation that ends a read at once with an error.
type refusal struct{ error }

// sameRules reports whether two callers, which may be nil, have the same rules.
func sameRules(a, b *acl.Caller) bool { return a == nil || b == nil || slices.Equal(a.Rules, b.Rules) }

const headerFiltered = "X-Consul-Results-Filtered-By-Acls"

// visible returns the elements that the caller may see. Call it before ?filter
// is applied: its header would otherwise tell whether a guess matches a hidden element.
func visible[T any](c *call, list []T, sees func(T) bool) []T {
	if c.who == nil {
		return list
	}
	return kept(list, func(x T) bool { return c.shows(sees(x)) })
}

// shows returns its argument. If that is false, a caller with a token is told
// that something was left out.
func (c *call) shows(allowed bool) bool {
	if !allowed && !c.who.Anonymous() {
		c.w.Header().Set(headerFiltered, "true")
	}
	return allowed
}

func (c *call) seesKey(key string) bool   { return c.who.May(acl.Key.Read(key)) }
func (c *call) seesNode(name string) bool { return c.who.May(acl.Node.Read(name)) }
func (c *call) seesSecrets() bool         { return c.who.May(acl.ACL.Write("")) }

// withoutLocalToken returns a request for another datacenter. The secret of a
// local token stays here, and the request is anonymous there.
func (a *API) withoutLocalToken(r *http.Request) *http.Request {
	if a.cfg.Access != nil {
		if t := a.cfg.Store.View().ACL.BySecret(access.CredentialOf(r).Secret, nil); t != nil && t.Local {
			return access.Credential{}.On(r)
		}
	}
	return r
}
