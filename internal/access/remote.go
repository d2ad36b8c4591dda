package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"praetor/internal/acl"
	"praetor/internal/lib/panics"
	"praetor/internal/state"
)

// Agents request these paths on the server port.
const (
	pathResolve = "/internal/acl/resolve" // ?for=DATACENTER; returns a resolveResponse
	pathExport  = "/internal/acl/export"  // returns an acl.Export; see (*Guard).serveExport
)

// A resolveResponse is a server's response to a request to resolve a token.
type resolveResponse struct {
	acl.Identity
	Age time.Duration // age of the server's data
}

// Limits on token lookups, which any unauthenticated client can trigger.
const (
	maxLookups        = 512             // concurrent lookups of tokens that are not cached
	maxPendingLookups = 50_000          // including those that wait; as many as blocking queries by default
	lookupTimeout     = 8 * time.Second // longer than a server waits for a leader; also limits the wait for a turn
	cachedTokenWait   = time.Second     // how long a request waits if it can fall back to the cache
	maxExportSize     = 1 << 30         // bytes; an export contains all tokens
)

// remoteTokens is an agent's state for tokens that are stored on other servers.
type remoteTokens struct {
	mu       sync.Mutex
	cache    acl.Cache
	inFlight map[acl.Digest]*lookup
	slots    chan struct{} // one for each of maxLookups
	failing  bool          // the last lookup failed
	lastSent time.Duration // when that lookup was sent, as Guard.uptime
}

// A lookup is an in-flight request to resolve a token, shared by all callers with that
// token. Concurrent lookups of one token could complete out of order and resurrect a
// deleted token.
type lookup struct {
	done   chan struct{}
	result resolveResponse
	err    error
}

// resolveRemote resolves a secret from the cache or from a server. A token in use is
// refreshed in the background after half of its TTL, so that its requests never wait.
func (g *Guard) resolveRemote(ctx context.Context, secret string) (acl.Identity, time.Duration, error) {
	g.remote.mu.Lock()
	id, age := g.remote.cache.Get(acl.DigestOf(secret), g.uptime())
	// Treat the servers as down only if a lookup failed within the last TTL. After an
	// older failure, they may have recovered and deleted the token more than a TTL ago.
	down := g.remote.failing && g.uptime()-g.remote.lastSent <= g.CachePolicy.TTL
	skipWait := down || g.CachePolicy.Down == acl.DownAsync
	g.remote.mu.Unlock()
	skipWait = skipWait || ctx.Value(skipWaitKey{}) != nil

	usable := id.Token != nil && g.CachePolicy.Accepts(age)
	if !usable || age > g.CachePolicy.TTL/2 {
		l := g.startLookup(secret, true)
		if !usable || age > g.CachePolicy.TTL && !skipWait {
			switch result, err := l.wait(ctx, usable); {
			case err == nil && !g.CachePolicy.Accepts(result.Age):
				return acl.Identity{}, 0, fmt.Errorf("%w: the server's ACL data is older than acl.token_ttl",
					ErrUnresolved)
			case err == nil:
				id, age = result.Identity, result.Age
			case errors.Is(err, acl.ErrNotFound), errors.Is(err, state.ErrBusy) && !usable, ctx.Err() != nil:
				return acl.Identity{}, 0, err // skip the down policy: a client can provoke ErrBusy and cancellation
			case !g.CachePolicy.Accepts(age):
				return acl.Identity{}, 0, fmt.Errorf("%w: %v", ErrUnresolved, err)
			}
		}
	}
	if id.Token == nil || id.Token.Expired(g.Now()) {
		return acl.Identity{}, 0, acl.ErrNotFound
	}
	return id, age, nil
}

type skipWaitKey struct{}

// LastIdentity returns what the agent last learned about a token, as far as the down
// policy accepts it. It waits for a server only if it has nothing acceptable. current
// reports whether the identity is within its TTL.
func (g *Guard) LastIdentity(ctx context.Context, c Credential) (id acl.Identity, current bool, err error) {
	id, age, err := g.identify(context.WithValue(ctx, skipWaitKey{}, true), c.Secret, g.Datacenter, nil)
	return id, age <= g.CachePolicy.TTL, err
}

// resolveUnreplicated queries the primary for a token that has not been replicated yet.
// The result is not cached, because it could outlive the token's deletion from the
// local copy.
func (g *Guard) resolveUnreplicated(ctx context.Context, secret string) (acl.Identity, time.Duration, error) {
	result, err := g.startLookup(secret, false).wait(ctx, g.replicaAge() > g.CachePolicy.TTL)
	if err != nil && !errors.Is(err, state.ErrBusy) {
		err = acl.ErrNotFound
	}
	return result.Identity, result.Age, err
}

// Refresh updates the cache entry for a secret, if there is one and a server responds
// quickly.
func (g *Guard) Refresh(ctx context.Context, secret string) {
	g.remote.mu.Lock()
	id, _ := g.remote.cache.Get(acl.DigestOf(secret), g.uptime())
	g.remote.mu.Unlock()
	if id.Token != nil {
		_, _ = g.startLookup(secret, true).wait(ctx, true)
	}
}

// startLookup starts a lookup of secret, or returns the one already in flight.
func (g *Guard) startLookup(secret string, cacheResult bool) *lookup {
	r, digest := &g.remote, acl.DigestOf(secret)
	r.mu.Lock()
	defer r.mu.Unlock()
	if l := r.inFlight[digest]; l != nil {
		return l
	}
	l := &lookup{done: make(chan struct{})}
	// Cached tokens are exempt from the limits, so that a flood of unknown secrets
	// cannot keep them from being refreshed.
	cached, _ := r.cache.Get(digest, g.uptime())
	if cached.Token == nil && len(r.inFlight) >= maxPendingLookups {
		l.err = state.ErrBusy
		close(l.done)
		return l
	}
	r.inFlight[digest] = l
	go func() {
		defer close(l.done)
		if cached.Token == nil { // after a failover, thousands of queries arrive with new tokens
			select {
			case r.slots <- struct{}{}:
				defer func() { <-r.slots }()
			case <-time.After(lookupTimeout):
				r.mu.Lock()
				defer r.mu.Unlock()
				delete(r.inFlight, digest)
				l.err = state.ErrBusy
				return
			}
		}
		sent := g.uptime()
		ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
		defer cancel()
		l.err = g.get(ctx, pathResolve+"?for="+url.QueryEscape(g.Datacenter), Credential{Secret: secret}, &l.result)
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.inFlight, digest)
		r.lastSent = sent
		if r.failing = l.err != nil && !errors.Is(l.err, acl.ErrNotFound); cacheResult && !r.failing {
			r.cache.Put(digest, l.result.Identity, sent-l.result.Age)
		}
		l.result.Age += g.uptime() - sent // a caller may have joined a lookup that was stalled
	}()
	return l
}

func (l *lookup) wait(ctx context.Context, hasFallback bool) (resolveResponse, error) {
	var timeout <-chan time.Time
	if hasFallback {
		timeout = time.After(cachedTokenWait)
	}
	select {
	case <-l.done:
		return l.result, l.err
	case <-timeout:
		return resolveResponse{}, context.DeadlineExceeded
	case <-ctx.Done():
		return resolveResponse{}, ctx.Err()
	}
}

// get sends a GET request to a server and decodes the response into result.
func (g *Guard) get(ctx context.Context, target string, c Credential, result any) (err error) {
	defer panics.Recover(g.Log, &err) // token lookups have goroutines of their own
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://server"+target, nil)
	if err != nil {
		return err
	}
	c.AddTo(req.Header)
	resp, err := g.Send(req)
	if err != nil {
		return err
	}
	body, err := ReadResponse(resp, maxExportSize)
	if StatusOf(err) == http.StatusNotFound {
		return errors.New("the server that received the request does not have acl.enabled set")
	} else if err != nil {
		return err
	}
	return json.Unmarshal(body, result)
}

// InternalHandler returns a handler that serves the internal ACL requests of other agents and
// passes all other requests to h.
func (g *Guard) InternalHandler(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case pathResolve:
			result, err := g.serveResolve(r)
			WriteResponse(w, result, err)
		case pathExport:
			result, err := g.serveExport(r)
			WriteResponse(w, result, err)
		default:
			h.ServeHTTP(w, r)
		}
	})
}

// serveResolve serves pathResolve, but only after this server has caught up with the
// leader. Otherwise a lagging server could put a token back into a cache after another
// server had reported it deleted.
func (g *Guard) serveResolve(r *http.Request) (resolveResponse, error) {
	datacenter := r.URL.Query().Get("for")
	foreign := !strings.EqualFold(datacenter, g.Datacenter)
	if foreign && g.IsSecondary() {
		return resolveResponse{}, g.NotPrimaryError()
	}
	if err := g.CatchUp(r.Context()); err != nil {
		return resolveResponse{}, err
	}
	id, age, err := g.identify(r.Context(), CredentialOf(r).Secret, datacenter, nil)
	if err != nil {
		return resolveResponse{}, err
	}
	if foreign && id.Token.Local {
		return resolveResponse{}, acl.ErrNotFound
	}
	token := *id.Token
	token.SecretID, id.Token = "", &token
	return resolveResponse{id, age}, nil
}

// NotPrimaryError returns the error for a request that wrongly treats this datacenter as the
// primary.
func (g *Guard) NotPrimaryError() error {
	return fmt.Errorf("datacenter %s is configured with %s as the primary: set the same primary_datacenter on all agents",
		g.Datacenter, g.Primary)
}
