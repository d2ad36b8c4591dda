package access

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/header"
)

// A Credential is the token sent with a request. The zero value is the anonymous token.
type Credential struct {
	Secret string
	Origin string // the setting that supplied it, for errors; "" if it came with the request
}

const headerToken = "X-Consul-Token"

// CredentialOf returns a request's token from the ?token parameter, the X-Consul-Token
// header or the Authorization header, in that order of precedence.
func CredentialOf(r *http.Request) Credential {
	secret := ""
	if strings.Contains(r.URL.RawQuery, "token=") {
		secret = r.URL.Query().Get("token")
	}
	if secret == "" {
		secret = firstValue(r.Header, headerToken)
	}
	if secret == "" {
		if scheme, rest, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
			secret = rest
		}
	}
	return Credential{strings.TrimSpace(secret), firstValue(r.Header, header.TokenOrigin)}
}

// firstValue is a faster h.Get for a name that is already in canonical form.
func firstValue(h http.Header, name string) string {
	if values := h[name]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// ForQuery returns the token that a prepared query runs with: the query's own token if
// it has one, and c otherwise.
func (c Credential) ForQuery(q *catalog.Query) Credential {
	if q == nil || q.Token == "" {
		return c
	}
	return Credential{q.Token, "the prepared query's token"}
}

// ApplyTo returns a copy of r that carries this token and no other.
func (c Credential) ApplyTo(r *http.Request) *http.Request {
	r = r.Clone(r.Context())
	r.URL.RawQuery = strings.Join(slices.DeleteFunc(strings.Split(r.URL.RawQuery, "&"), func(pair string) bool {
		name, _, _ := strings.Cut(pair, "=")
		name, _ = url.QueryUnescape(name)
		return name == "token"
	}), "&")
	for _, name := range []string{"Authorization", headerToken, header.TokenOrigin} {
		r.Header.Del(name)
	}
	c.AddTo(r.Header)
	return r
}

// AddTo adds the token to the headers of a new request.
func (c Credential) AddTo(h http.Header) {
	if c.Secret != "" {
		h.Set(headerToken, c.Secret)
	}
	if c.Origin != "" {
		h.Set(header.TokenOrigin, c.Origin)
	}
}

type credentialKey struct{}

// NewContext returns a context that carries this token, for use in requests to other
// agents.
func (c Credential) NewContext(ctx context.Context) context.Context {
	if c == FromContext(ctx) {
		return ctx
	}
	return context.WithValue(ctx, credentialKey{}, c)
}

// FromContext returns the token stored in ctx by NewContext.
func FromContext(ctx context.Context) Credential {
	c, _ := ctx.Value(credentialKey{}).(Credential)
	return c
}
