package access

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"praetor/catalog"
)

// A Credential is the token of a request. The zero value is the anonymous token.
type Credential struct {
	Secret string
	Origin string // the setting that it comes from, for errors; "" if the request brought it
}

const (
	headerToken  = "X-Consul-Token"
	headerOrigin = "X-Praetor-Token-Origin"
)

// CredentialOf returns the token of a request: from ?token, X-Consul-Token or
// Authorization, in this order.
func CredentialOf(r *http.Request) Credential {
	secret := ""
	if strings.Contains(r.URL.RawQuery, "token=") {
		secret = r.URL.Query().Get("token")
	}
	if secret == "" {
		secret = r.Header.Get(headerToken)
	}
	if secret == "" {
		if scheme, rest, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
			secret = rest
		}
	}
	return Credential{strings.TrimSpace(secret), r.Header.Get(headerOrigin)}
}

// ForQuery returns the token with which a prepared query runs: its own, or else c.
func (c Credential) ForQuery(q *catalog.Query) Credential {
	if q == nil || q.Token == "" {
		return c
	}
	return Credential{q.Token, "that of the prepared query"}
}

// ApplyTo returns a copy of the request that has this token and no other.
func (c Credential) ApplyTo(r *http.Request) *http.Request {
	r = r.Clone(r.Context())
	r.URL.RawQuery = strings.Join(slices.DeleteFunc(strings.Split(r.URL.RawQuery, "&"), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		name, _ = url.QueryUnescape(name)
		return name == "token"
	}), "&")
	for _, name := range []string{"Authorization", headerToken, headerOrigin} {
		r.Header.Del(name)
	}
	c.AddTo(r.Header)
	return r
}

// AddTo puts the token into the headers of a new request.
func (c Credential) AddTo(h http.Header) {
	if c.Secret != "" {
		h.Set(headerToken, c.Secret)
	}
	if c.Origin != "" {
		h.Set(headerOrigin, c.Origin)
	}
}

type credentialKey struct{}

// NewContext returns a context whose requests to other agents have this token.
func (c Credential) NewContext(ctx context.Context) context.Context {
	if c == FromContext(ctx) {
		return ctx
	}
	return context.WithValue(ctx, credentialKey{}, c)
}

// FromContext returns the token that In has put into a context.
func FromContext(ctx context.Context) Credential {
	c, _ := ctx.Value(credentialKey{}).(Credential)
	return c
}
