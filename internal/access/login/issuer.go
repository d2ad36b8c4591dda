package login

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"praetor/internal/lib/panics"
)

// Timing of the cache of an issuer's keys. Ages are measured from the start of a fetch.
const (
	refreshAfter = 10 * time.Second // key age at which a login with a cached key triggers a fetch
	minFetchGap  = time.Second      // minimum time between fetches, so that clients cannot flood the issuer
	refreshWait  = 3 * time.Second  // how long a fetch delays logins with a cached key
	maxCacheAge  = time.Hour        // how long keys and the discovery document stay valid while fetches fail
)

// issuer fetches and caches the keys that an issuer publishes. At most one fetch runs at a time.
type issuer struct {
	client             *http.Client
	name, discoveryURL string

	// Only the running fetch uses these.
	keysURL      string
	discoveredAt time.Time

	mu        sync.Mutex
	keys      keySet // from the last successful fetch
	fetchedAt time.Time
	last      *fetchAttempt // nil before the first fetch
}

// A fetchAttempt is a single fetch of the issuer's keys.
type fetchAttempt struct {
	started    time.Time
	done       context.Context // canceled when the fetch is done
	doneOrSlow context.Context // likewise, or after refreshWait
	err        error           // valid once the fetch is done
}

func (a *fetchAttempt) finished() bool { return a.done.Err() != nil }

// verify returns nil if one of the issuer's keys has signed t.
func (iss *issuer) verify(ctx context.Context, t signedToken, now time.Time) error {
	keys, age := iss.cached(now)
	signedByCachedKey := keys.verifies(t)
	if signedByCachedKey && age < refreshAfter {
		return nil
	}
	gap := minFetchGap
	if signedByCachedKey {
		gap = refreshAfter
	}
	a := iss.refresh(ctx, now, gap)
	wait := a.done
	if signedByCachedKey {
		wait = a.doneOrSlow
	}
	select {
	case <-wait.Done():
	case <-ctx.Done():
		return ctx.Err()
	}
	switch keys, _ = iss.cached(now); {
	case keys.verifies(t):
		return nil
	case a.finished() && a.err != nil:
		return fmt.Errorf("get the issuer's keys: %w", a.err)
	}
	return errSignature
}

// cached returns the keys that may still be used, and their age.
func (iss *issuer) cached(now time.Time) (keySet, time.Duration) {
	iss.mu.Lock()
	defer iss.mu.Unlock()
	age := now.Sub(iss.fetchedAt)
	if age >= maxCacheAge {
		return nil, age
	}
	return iss.keys, age
}

// refresh starts a fetch, unless one is running or started less than gap ago. It
// returns the latest attempt.
func (iss *issuer) refresh(ctx context.Context, now time.Time, gap time.Duration) *fetchAttempt {
	iss.mu.Lock()
	defer iss.mu.Unlock()
	if a := iss.last; a != nil && (!a.finished() || now.Sub(a.started) < gap) {
		return a
	}
	ctx = context.WithoutCancel(ctx) // other logins wait for it too
	done, finish := context.WithCancel(ctx)
	doneOrSlow, cancel := context.WithTimeout(done, refreshWait)
	a := &fetchAttempt{started: now, done: done, doneOrSlow: doneOrSlow}
	iss.last = a
	go func() {
		defer cancel()
		defer finish()
		keys, err := iss.fetchKeys(ctx, now)
		iss.mu.Lock()
		defer iss.mu.Unlock()
		if a.err = err; err == nil {
			iss.keys, iss.fetchedAt = keys, now
		}
	}()
	return a
}

// fetchKeys returns the published keys. A set without a usable key is not an error. It
// means that the issuer has withdrawn all keys.
func (iss *issuer) fetchKeys(ctx context.Context, now time.Time) (_ keySet, err error) {
	defer panics.Recover(nil, &err)
	if iss.discoveryURL != "" {
		if url, err := iss.discover(ctx); err == nil {
			iss.keysURL, iss.discoveredAt = url, now
		} else if now.Sub(iss.discoveredAt) >= maxCacheAge {
			return nil, err
		}
	}
	set, err := iss.get(ctx, iss.keysURL)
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
func (iss *issuer) discover(ctx context.Context) (string, error) {
	base := strings.TrimSuffix(iss.discoveryURL, "/")
	doc, err := iss.get(ctx, base+"/.well-known/openid-configuration")
	url, _ := doc["jwks_uri"].(string)
	switch name := doc["issuer"]; {
	case err != nil:
		return "", err
	case name != nil && name != iss.name && name != base && name != base+"/":
		return "", errors.New("the discovery document names a different issuer")
	case url == "":
		return "", errors.New("the discovery document has no jwks_uri")
	case isHTTPS(base) && !isHTTPS(url):
		return "", errDowngrade
	}
	return url, nil
}

func (iss *issuer) get(ctx context.Context, url string) (o object, err error) {
	req, err := newRequest(ctx, http.MethodGet, url, nil)
	if err == nil {
		err = fetch(iss.client, req, &o)
	}
	return o, err
}
