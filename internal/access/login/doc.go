// Package login checks what a program shows to get a token, and tells who it is.
//
//	m, err := login.New(network, "jwt", config)
//	claims, err := m.Verify(ctx, bearerToken, time.Now())
//	claims.Values["value.team"] // for binding rules
//
// The type jwt checks a signed JSON Web Token (RFC 7519) with public keys that
// are configured, or that its issuer publishes (RFC 7517). The type kubernetes
// has the API server of a cluster review the token of a service account.
// The keys of their configurations are Consul's.
package login
