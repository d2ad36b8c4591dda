package api

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/access/login"
	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/internal/lib/network"
	"praetor/internal/lib/radix"
	"praetor/internal/lib/redact"
)

// redactAuthMethod hides the secrets in an auth method's configuration from callers
// that may not read secrets.
func redactAuthMethod(c *call, _ *acl.State, stored *acl.AuthMethod) *acl.AuthMethod {
	var config map[string]any
	if c.canReadSecrets() || json.Unmarshal(stored.Config, &config) != nil {
		return stored
	}
	for key, value := range config {
		if redact.IsSecretName(key) {
			config[key] = redacted
		} else if text, ok := value.(string); ok && strings.Contains(text, "://") {
			config[key] = redact.URL(text)
		} else if ok && key == "Host" { // the URL scheme is optional in Host
			config[key] = strings.TrimPrefix(redact.URL("https://"+text), "https://")
		}
	}
	m := *stored
	m.Config, _ = json.Marshal(config) // cannot fail: config was decoded from JSON
	return &m
}

func (a *API) authMethodList(c *call) (any, error) {
	return a.readACL(c, func(s *acl.State, w *radix.Waiter) any {
		return mapSlice(acl.All[*acl.AuthMethod](s, w), func(stored *acl.AuthMethod) acl.AuthMethod {
			m := *stored
			m.Config = nil
			return m
		})
	})
}

func (a *API) authMethodPut(c *call) (any, error) {
	m, ttl, op := new(acl.AuthMethod), Duration(0), acl.OpCreate
	if err := c.decode(into(m, stampFields, apitypes.Fields{
		"MaxTokenTTL": &ttl, "NamespaceRules": apitypes.Unsupported,
	})); err != nil {
		return nil, err
	}
	if c.pathArg != "" {
		if err := setIDFromPath(c, m, &m.Name); err != nil {
			return nil, err
		}
		if old := acl.Get[*acl.AuthMethod](a.cfg.Store.View().ACL, m.Name, nil); old != nil {
			m.Type, op = cmp.Or(m.Type, old.Type), acl.OpUpdate
		}
	}
	switch err := login.Check(m.Type, m.Config); {
	case err != nil:
		return nil, fmt.Errorf("Invalid Auth Method: %w", err)
	case a.cfg.Access.IsSecondary() && !a.cfg.Access.ReplicateTokens:
		return nil, errLocalTokensDisabled
	case a.cfg.Access.IsSecondary() && m.TokenLocality == "global":
		return nil, errors.New("Invalid Auth Method: only the primary datacenter can create global tokens")
	case ttl != 0 && time.Duration(ttl) < minTokenTTL:
		return nil, fmt.Errorf("Invalid Auth Method: MaxTokenTTL cannot be less than %v", minTokenTTL)
	case ttl != 0:
		m.MaxTokenTTL = ttl.String()
	}
	return a.putACLRow(c, op, m)
}

// bindingRules returns the binding rules of an auth method, or all binding rules if
// method is empty.
func bindingRules(s *acl.State, method string, w *radix.Waiter) []*acl.BindingRule {
	return filterSlice(acl.All[*acl.BindingRule](s, w), func(b *acl.BindingRule) bool {
		return method == "" || strings.EqualFold(b.AuthMethod, method)
	})
}

func (a *API) bindingList(c *call) (any, error) {
	return a.readACL(c, func(s *acl.State, w *radix.Waiter) any {
		return bindingRules(s, c.params.text("authmethod"), w)
	})
}

// bindingPut validates a binding rule against example claims and stores it.
func (a *API) bindingPut(c *call) (any, error) {
	b, s := new(acl.BindingRule), a.cfg.Store.View().ACL
	if err := c.decode(into(b, stampFields)); err != nil {
		return nil, err
	}
	if old := acl.Get[*acl.BindingRule](s, c.pathArg, nil); old != nil {
		b.AuthMethod = cmp.Or(b.AuthMethod, old.AuthMethod)
	}
	if b.BindName == "" {
		return nil, errors.New("Invalid Binding Rule: no BindName is set")
	}
	if m := acl.Get[*acl.AuthMethod](s, b.AuthMethod, nil); m != nil { // the store rejects an unknown auth method
		verifier, err := a.logins.verifier(a.cfg.Access.Network, m)
		if err != nil {
			return nil, err
		}
		_, err = login.MatchesSelector(verifier, b.Selector, verifier.Example())
		if err = cmp.Or(err, b.Bind(new(acl.Token), s, a.cfg.Datacenter, verifier.Example().Values)); err != nil {
			return nil, fmt.Errorf("Invalid Binding Rule: %w", err)
		}
	}
	return a.putWithID(c, b, &b.ID)
}

// Limits on login requests, which are unauthenticated.
const (
	maxConcurrentLogins = 256      // concurrent requests
	maxLoginBodyBytes   = 64 << 10 // bytes
)

// loginState counts active logins and caches each auth method's verifier, including the
// keys that the verifier has fetched.
type loginState struct {
	active atomic.Int64
	mu     sync.Mutex
	byName map[string]cachedVerifier
}

// A cachedVerifier is tied to one version of an auth method, so updating the method
// discards the cached keys.
type cachedVerifier struct {
	method  login.Method
	version acl.Stamp
}

// verifier returns the cached verifier for m, or creates one if m is new or has
// changed.
func (l *loginState) verifier(n network.Network, m *acl.AuthMethod) (login.Method, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if v, ok := l.byName[m.Name]; ok && v.version.ModifyIndex == m.ModifyIndex && bytes.Equal(v.version.Hash, m.Hash) {
		return v.method, nil
	}
	v, err := login.New(n, m.Type, m.Config)
	if err != nil {
		return nil, err
	}
	if l.byName == nil {
		l.byName = map[string]cachedVerifier{}
	}
	l.byName[m.Name] = cachedVerifier{v, m.Stamp}
	return v, nil
}

// aclLogin exchanges a bearer token for an ACL token.
func (a *API) aclLogin(c *call) (any, error) {
	var body struct {
		AuthMethod, BearerToken string
		Meta                    map[string]string
	}
	data, err := c.body(maxLoginBodyBytes)
	if err = cmp.Or(err, unmarshal(data, into(&body, stampFields))); err != nil {
		return nil, err
	}
	defer a.logins.active.Add(-1)
	if a.logins.active.Add(1) > maxConcurrentLogins {
		return nil, &Error{http.StatusTooManyRequests, "Too many concurrent logins, try again later"}
	}
	if err := a.cfg.Access.CatchUp(c.r.Context()); err != nil {
		return nil, err
	}
	m := acl.Get[*acl.AuthMethod](a.cfg.Store.View().ACL, body.AuthMethod, nil)
	if m == nil {
		return nil, fmt.Errorf("%w: auth method %.128q not found", acl.ErrNotFound, body.AuthMethod)
	}
	verifier, err := a.logins.verifier(a.cfg.Access.Network, m)
	if err != nil {
		return nil, err
	}
	claims, err := verifier.Verify(c.r.Context(), strings.TrimSpace(body.BearerToken), a.cfg.Now())
	if errors.Is(err, login.ErrInvalidToken) {
		err = fmt.Errorf("%w: %w", acl.ErrDenied, err)
	}
	if err != nil {
		return nil, err
	}
	t, err := a.newLoginToken(m, verifier, claims)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", acl.ErrDenied, err)
	}
	if meta, _ := json.Marshal(body.Meta); len(body.Meta) > 0 {
		t.Description += ": " + string(meta)
	}
	return a.putACLRow(c, acl.OpCreate, t)
}

// newLoginToken returns a new token with the permissions that the binding rules grant
// for claims.
func (a *API) newLoginToken(m *acl.AuthMethod, verifier login.Method, claims login.Claims) (*acl.Token, error) {
	t := &acl.Token{AccessorID: a.newID(), SecretID: a.newID(), Description: "token created via login",
		Local: m.TokenLocality != "global", AuthMethod: m.Name, CreateTime: a.cfg.Now()}
	if ttl, _ := time.ParseDuration(m.MaxTokenTTL); ttl > 0 {
		t.ExpirationTime = t.CreateTime.Add(ttl)
	}
	s := a.cfg.Store.View().ACL
	for _, b := range bindingRules(s, m.Name, nil) {
		matches, err := login.MatchesSelector(verifier, b.Selector, claims)
		if matches {
			err = b.Bind(t, s, a.cfg.Datacenter, claims.Values)
		}
		if err != nil {
			return nil, fmt.Errorf("binding rule %s: %w", b.ID, err)
		}
	}
	if t.Empty() {
		return nil, fmt.Errorf("the bearer token is valid, but no binding rule of %s grants it any permissions", m.Name)
	}
	return t, nil
}

// aclLogout deletes the request's token.
func (a *API) aclLogout(c *call) (any, error) {
	switch {
	case c.caller.IsAnonymous():
		return nil, fmt.Errorf("the request has no token: %w", acl.ErrNotFound)
	case c.caller.Token.AuthMethod == "":
		return nil, fmt.Errorf("%w: only tokens created by login can log out", acl.ErrDenied)
	case a.ownedByPrimary(c.caller.Token):
		return nil, a.forwardToPrimary(c)
	}
	return a.deleteACLRow(c, c.caller.Token)
}
