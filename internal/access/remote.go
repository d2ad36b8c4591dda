package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"praetor/internal/acl"
	"praetor/internal/state"
)

// Agents request these paths on the server port.
const (
	pathResolve = "/internal/acl/resolve" // ?for=DATACENTER: answers a resolved
	pathExport  = "/internal/acl/export"  // answers an acl.Export; see (*Guard).export
)

// resolved is a server's answer about a token.
type resolved struct {
	acl.Identity
	Age time.Duration // of what the server knows
}

// The bounds of questions about tokens. Anybody can cause them.
const (
	maxAsking     = 512             // different tokens at the same time
	askTimeout    = 8 * time.Second // longer than a server waits for a leader
	knownPatience = time.Second     // the wait of a request that an older answer can serve
	maxAnswer     = 1 << 30         // bytes; an export has all tokens
)

// remote is what an agent knows of tokens that are kept elsewhere.
type remote struct {
	mu       sync.Mutex
	cache    acl.Cache
	asking   map[acl.Digest]*question
	failing  bool          // the last question got no answer
	lastSent time.Duration // when that question was sent, by Guard.clock
}

// question is under way for all requests with the same token. Two at once
// could overtake each other, and bring back a token that is gone.
type question struct {
	done   chan struct{}
	answer resolved
	err    error
}

// cached identifies a secret from the cache, or asks. A token in use is asked
// for again at half of its time, so that its requests never wait.
func (g *Guard) cached(ctx context.Context, secret string) (acl.Identity, time.Duration, error) {
	g.remote.mu.Lock()
	id, age := g.remote.cache.Get(acl.DigestOf(secret), g.clock())
	// An older failure says nothing about the servers now, and they may have
	// deleted the token more than a TTL ago.
	down := g.remote.failing && g.clock()-g.remote.lastSent <= g.Trust.TTL
	hurry := down || g.Trust.Down == acl.DownAsync
	g.remote.mu.Unlock()

	usable := id.Token != nil && g.Trust.Accepts(age)
	if !usable || age > g.Trust.TTL/2 {
		q := g.ask(secret, true)
		if !usable || age > g.Trust.TTL && !hurry {
			switch answer, err := q.wait(ctx, usable); {
			case err == nil && !g.Trust.Accepts(answer.Age):
				return acl.Identity{}, 0, fmt.Errorf("%w: the server's answer is older than acl.token_ttl", ErrUnsure)
			case err == nil:
				id, age = answer.Identity, answer.Age
			case errors.Is(err, acl.ErrNotFound), errors.Is(err, state.ErrBusy) && !usable, ctx.Err() != nil:
				return acl.Identity{}, 0, err // never the down policy: a client can cause the last two
			case !g.Trust.Accepts(age):
				return acl.Identity{}, 0, fmt.Errorf("%w: %v", ErrUnsure, err)
			}
		}
	}
	if id.Token == nil || id.Token.Expired(g.Now()) {
		return acl.Identity{}, 0, acl.ErrNotFound
	}
	return id, age, nil
}

// notCopiedYet asks the primary for a token that the copy lacks. The answer is
// not kept: it could outlive the token's deletion from the copy.
func (g *Guard) notCopiedYet(ctx context.Context, secret string) (acl.Identity, time.Duration, error) {
	answer, err := g.ask(secret, false).wait(ctx, g.copyAge() > g.Trust.TTL)
	if err != nil {
		err = acl.ErrNotFound
	}
	return answer.Identity, answer.Age, err
}

// Refresh renews what the cache has about a secret, if it has anything and a server answers soon.
func (g *Guard) Refresh(ctx context.Context, secret string) {
	g.remote.mu.Lock()
	id, _ := g.remote.cache.Get(acl.DigestOf(secret), g.clock())
	g.remote.mu.Unlock()
	if id.Token != nil {
		_, _ = g.ask(secret, true).wait(ctx, true)
	}
}

// ask begins a question, unless it is under way.
func (g *Guard) ask(secret string, keep bool) *question {
	r, digest := &g.remote, acl.DigestOf(secret)
	r.mu.Lock()
	defer r.mu.Unlock()
	if q := r.asking[digest]; q != nil {
		return q
	}
	q, sent := &question{done: make(chan struct{})}, g.clock()
	if known, _ := r.cache.Get(digest, sent); known.Token == nil && len(r.asking) >= maxAsking {
		q.err = state.ErrBusy
		close(q.done)
		return q
	}
	r.asking[digest] = q
	go func() {
		defer close(q.done)
		ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
		defer cancel()
		q.err = g.get(ctx, pathResolve+"?for="+url.QueryEscape(g.Datacenter), Credential{Secret: secret}, &q.answer)
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.asking, digest)
		r.lastSent = sent
		if r.failing = q.err != nil && !errors.Is(q.err, acl.ErrNotFound); keep && !r.failing {
			r.cache.Put(digest, q.answer.Identity, sent-q.answer.Age)
		}
		q.answer.Age += g.clock() - sent // a request may have joined a question that hung
	}()
	return q
}

func (q *question) wait(ctx context.Context, briefly bool) (resolved, error) {
	var timeout <-chan time.Time
	if briefly {
		timeout = time.After(knownPatience)
	}
	select {
	case <-q.done:
		return q.answer, q.err
	case <-timeout:
		return resolved{}, context.DeadlineExceeded
	case <-ctx.Done():
		return resolved{}, ctx.Err()
	}
}

// get asks a server and decodes its answer.
func (g *Guard) get(ctx context.Context, target string, c Credential, answer any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://server"+target, nil)
	if err != nil {
		return err
	}
	c.AddTo(req.Header)
	resp, err := g.Ask(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	switch {
	case err != nil:
		return err
	case resp.StatusCode == http.StatusNotFound:
		return errors.New("the server that was asked has no acl.enabled")
	case resp.StatusCode != http.StatusOK:
		return ErrorOf(resp.StatusCode, string(body))
	}
	return json.Unmarshal(body, answer)
}

// ErrorOf returns the error that another agent has answered. A refusal is one
// of package acl again.
func ErrorOf(status int, text string) error {
	text = strings.TrimSpace(text)
	for _, refusal := range []error{acl.ErrDenied, acl.ErrNotFound} {
		if before, after, found := strings.Cut(text, refusal.Error()); found && status == http.StatusForbidden {
			return fmt.Errorf("%s%w%s", before, refusal, after)
		}
	}
	return errors.New(text)
}

// ForAgents answers the questions of other guards, and passes all else to h.
func (g *Guard) ForAgents(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var answer any
		var err error
		switch r.URL.Path {
		case pathResolve:
			answer, err = g.resolve(r)
		case pathExport:
			answer, err = g.export(r)
		default:
			h.ServeHTTP(w, r.WithContext(CredentialOf(r).In(r.Context())))
			return
		}
		switch {
		case acl.IsRefusal(err):
			http.Error(w, err.Error(), http.StatusForbidden)
		case err != nil:
			http.Error(w, err.Error(), http.StatusInternalServerError)
		default:
			_ = json.NewEncoder(w).Encode(answer) // an error means that the agent has gone
		}
	})
}

// resolve answers only from a current state. Otherwise a server that lags could
// give back to a cache what another one has taken from it.
func (g *Guard) resolve(r *http.Request) (resolved, error) {
	datacenter := r.URL.Query().Get("for")
	foreign := !strings.EqualFold(datacenter, g.Datacenter)
	if foreign && g.Secondary() {
		return resolved{}, g.NotPrimary()
	}
	if err := g.Confirm(r.Context()); err != nil {
		return resolved{}, err
	}
	id, age, err := g.identify(r.Context(), CredentialOf(r).Secret, datacenter, nil)
	if err != nil {
		return resolved{}, err
	}
	if foreign && id.Token.Local {
		return resolved{}, acl.ErrNotFound
	}
	token := *id.Token
	token.SecretID, id.Token = "", &token
	return resolved{id, age}, nil
}

// NotPrimary is the error for a datacenter that takes this one for the primary.
func (g *Guard) NotPrimary() error {
	return fmt.Errorf("datacenter %s takes %s for the primary one: give all agents the same primary_datacenter", g.Datacenter, g.Primary)
}
