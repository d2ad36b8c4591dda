package login

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"
)

// Timing of the cache of an issuer's keys. Ages are measured from the start of a fetch.
const (
	refreshAfter = 10 * time.Second // a login with a cached key triggers a fetch after this age
	minFetchGap  = time.Second      // any other login does after this age, so that clients cannot flood the issuer
	refreshWait  = 3 * time.Second  // how long a fetch delays logins with a cached key
	maxCacheAge  = time.Hour        // how long keys and the discovery document stay valid while fetches fail
)

// issuer fetches and caches the keys that an issuer publishes. At most one fetch runs at a time.
type issuer struct {
	client             *http.Client
	name, discoveryURL string

	// Only the running fetch uses these.
	keysURL    string
	discovered time.Time

	mu      sync.Mutex
	keys    keySet // from the last successful fetch
	fetched time.Time
	last    *fetchAttempt // nil before the first fetch
}

// A fetchAttempt is a single fetch of the issuer's keys.
type fetchAttempt struct {
	started    time.Time
	done       chan struct{}
	doneOrSlow <-chan struct{} // closed when the fetch is done, or after refreshWait
	err        error           // valid once done is closed
}

func (a *fetchAttempt) finished() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// verify returns nil if one of the issuer's keys has signed t.
func (s *issuer) verify(ctx context.Context, t signedToken, now time.Time) error {
	keys, age := s.cached(now)
	known := keys.signed(t)
	if known && age < refreshAfter {
		return nil
	}
	gap := minFetchGap
	if known {
		gap = refreshAfter
	}
	a := s.refresh(ctx, now, gap)
	var wait <-chan struct{} = a.done
	if known {
		wait = a.doneOrSlow
	}
	select {
	case <-wait:
	case <-ctx.Done():
		return ctx.Err()
	}
	switch keys, _ = s.cached(now); {
	case keys.signed(t):
		return nil
	case a.finished() && a.err != nil:
		return fmt.Errorf("get the issuer's keys: %w", a.err)
	}
	return errSignature
}

// cached returns the keys that may still be used, and their age.
func (s *issuer) cached(now time.Time) (keySet, time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	age := now.Sub(s.fetched)
	if age >= maxCacheAge {
		return nil, age
	}
	return s.keys, age
}

// refresh starts a fetch, unless one is running or started less than gap ago. It
// returns the latest attempt.
func (s *issuer) refresh(ctx context.Context, now time.Time, gap time.Duration) *fetchAttempt {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a := s.last; a != nil && (!a.finished() || now.Sub(a.started) < gap) {
		return a
	}
	ctx = context.WithoutCancel(ctx) // other logins wait for it too
	waitCtx, cancel := context.WithTimeout(ctx, refreshWait)
	a := &fetchAttempt{started: now, done: make(chan struct{}), doneOrSlow: waitCtx.Done()}
	s.last = a
	go func() {
		defer cancel()
		defer close(a.done)
		keys, err := s.fetchKeys(ctx, now)
		s.mu.Lock()
		defer s.mu.Unlock()
		if a.err = err; err == nil {
			s.keys, s.fetched = keys, now
		}
	}()
	return a
}

// fetchKeys returns the published keys. A set without a usable key is not an error. It
// means that the issuer has withdrawn all keys.
func (s *issuer) fetchKeys(ctx context.Context, now time.Time) (keySet, error) {
	if s.discoveryURL != "" {
		if url, err := s.discover(ctx); err == nil {
			s.keysURL, s.discovered = url, now
		} else if now.Sub(s.discovered) >= maxCacheAge {
			return nil, err
		}
	}
	set, err := s.get(ctx, s.keysURL)
	if err != nil {
		return nil, err
	}
	list, ok := set["keys"].([]any)
	if !ok {
		return nil, errors.New(`the response is not a JWK Set: it has no "keys" array`)
	}
	return parseJWKs(list), nil
}

// discover finds the URL of the keys through OpenID Connect Discovery.
func (s *issuer) discover(ctx context.Context) (string, error) {
	base := strings.TrimSuffix(s.discoveryURL, "/")
	doc, err := s.get(ctx, base+"/.well-known/openid-configuration")
	url, _ := doc["jwks_uri"].(string)
	switch name := doc["issuer"]; {
	case err != nil:
		return "", err
	case name != nil && name != s.name && name != base && name != base+"/":
		return "", errors.New("the discovery document names a different issuer")
	case url == "":
		return "", errors.New("the discovery document has no jwks_uri")
	case isHTTPS(base) && !isHTTPS(url):
		return "", errDowngrade
	}
	return url, nil
}

func (s *issuer) get(ctx context.Context, url string) (o object, err error) {
	req, err := newRequest(ctx, http.MethodGet, url, nil)
	if err == nil {
		err = fetch(s.client, req, &o)
	}
	return o, err
}
