package world

import (
	"encoding/json"
	"time"

	"praetor/internal/acl"
	"praetor/internal/server"
	"praetor/internal/state"
	"praetor/sim/check"
)

// authenticator resolves token secrets at the agents of a world.
type authenticator struct {
	trust  acl.Trust
	guards map[*process]*guard
}

// Identify implements workload.Authenticator.
func (t *authenticator) Identify(at check.Agent, secret string, stale bool, judge func(acl.Identity, bool)) {
	p := at.(*process)
	if t.guards[p] == nil {
		t.guards[p] = &guard{asking: map[string]bool{}}
	}
	if f, ok := p.keeper.servers.(*forwarder); ok {
		t.atClient(f, secret, judge)
	} else {
		t.atServer(p, secret, stale, judge)
	}
}

// guard is what one agent knows about tokens. It is the counterpart of package access.
type guard struct {
	confirmed bool            // a barrier has passed on this server
	since     time.Duration   // when the last one began
	cache     acl.Cache       // of a client agent
	asking    map[string]bool // one question for each secret: two answers could overtake each other
}

func identityAt(p *process, secret string) acl.Identity {
	id, _ := p.server.View().ACL.Resolve(secret, p.host.datacenter(), time.Time{}, nil) // without a token it has no rules
	return id
}

// atServer identifies a secret after a barrier, or for a stale read by what the server has.
func (t *authenticator) atServer(p *process, secret string, stale bool, judge func(acl.Identity, bool)) {
	g, begun, age := t.guards[p], p.now(), acl.UnknownAge
	if g.confirmed {
		age = begun - g.since
	}
	if stale && t.trust.Accepts(age) {
		judge(identityAt(p, secret), false)
		return
	}
	p.read(state.Default, func(a server.Answer) {
		if a.Err == nil {
			g.confirmed, g.since = true, begun
			judge(identityAt(p, secret), true)
		}
	})
}

// atClient identifies a secret from the cache, or asks a server.
func (t *authenticator) atClient(f *forwarder, secret string, judge func(acl.Identity, bool)) {
	g, digest, sent := t.guards[f.proc], acl.DigestOf(secret), f.proc.now()
	known, age := g.cache.Get(digest, sent)
	if known.Token != nil && age <= t.trust.TTL {
		judge(known, false)
		return
	}
	if g.asking[secret] {
		return
	}
	g.asking[secret] = true
	f.ask(request{name: "resolve " + secret, reads: true, serve: func(at *process, reply func(any, error)) {
		at.read(state.Default, func(a server.Answer) { reply(identityAt(at, secret), a.Err) })
	}}, func(answer []byte, err error) {
		delete(g.asking, secret)
		var id acl.Identity
		if err == nil && json.Unmarshal(answer, &id) == nil {
			g.cache.Put(digest, id, sent)
			judge(id, true)
		} else if t.trust.Accepts(age) {
			judge(known, false)
		}
	})
}
