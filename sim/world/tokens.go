package world

import (
	"encoding/json"
	"time"

	"praetor/internal/acl"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/sim/check"
)

// An authenticator resolves token secrets on the agents in a world.
type authenticator struct {
	trust  acl.CachePolicy
	states map[*process]*tokenState
}

// ResolveToken implements workload.Authenticator.
func (a *authenticator) ResolveToken(at check.Agent, secret string, stale bool, done func(acl.Identity, bool)) {
	p := at.(*process)
	if a.states[p] == nil {
		a.states[p] = &tokenState{inFlight: map[string]bool{}}
	}
	if f, ok := p.registry.servers.(*forwarder); ok {
		a.resolveOnClient(f, secret, done)
	} else {
		a.resolveOnServer(p, secret, stale, done)
	}
}

// tokenState is one agent's knowledge about tokens. Its counterpart in the real agent
// is package access.
type tokenState struct {
	confirmed   bool            // a read barrier has completed on this server
	confirmedAt time.Duration   // when the last barrier started
	cache       acl.Cache       // client agents only
	inFlight    map[string]bool // at most one request per secret, because responses could be reordered
}

func identityAt(p *process, secret string) acl.Identity {
	id, _ := p.server.View().ACL.Resolve(secret, p.host.datacenter(), time.Time{}, nil) // an unknown token has no rules
	return id
}

// resolveOnServer resolves a secret after a read barrier or, for a stale read, from the
// server's current state.
func (a *authenticator) resolveOnServer(p *process, secret string, stale bool, done func(acl.Identity, bool)) {
	tokens, start, age := a.states[p], p.now(), acl.UnknownAge
	if tokens.confirmed {
		age = start - tokens.confirmedAt
	}
	if stale && a.trust.Accepts(age) {
		done(identityAt(p, secret), false)
		return
	}
	p.read(state.Default, func(resp server.Response) {
		if resp.Err == nil {
			tokens.confirmed, tokens.confirmedAt = true, start
			done(identityAt(p, secret), true)
		}
	})
}

// resolveOnClient resolves a secret from the cache, or by asking a server.
func (a *authenticator) resolveOnClient(f *forwarder, secret string, done func(acl.Identity, bool)) {
	tokens, digest, start := a.states[f.proc], acl.DigestOf(secret), f.proc.now()
	cached, age := tokens.cache.Get(digest, start)
	if cached.Token != nil && age <= a.trust.TTL {
		done(cached, false)
		return
	}
	if tokens.inFlight[secret] {
		return
	}
	tokens.inFlight[secret] = true
	f.send(request{name: "resolve " + secret, readOnly: true, serve: func(at *process, reply func(any, error)) {
		at.read(state.Default, func(barrierResp server.Response) { reply(identityAt(at, secret), barrierResp.Err) })
	}}, func(resp []byte, err error) {
		delete(tokens.inFlight, secret)
		var id acl.Identity
		if err == nil && json.Unmarshal(resp, &id) == nil {
			tokens.cache.Put(digest, id, start)
			done(id, true)
		} else if a.trust.Accepts(age) {
			done(cached, false)
		}
	})
}
