// Package login verifies the bearer token that a program presents to obtain an ACL
// token, and extracts its claims.
//
//	m, err := login.New(network, "jwt", config)
//	claims, err := m.Verify(ctx, bearerToken, time.Now())
//	claims.Values["value.team"] // for binding rules
//
// The jwt method verifies a signed JSON Web Token (RFC 7519) against public keys that
// are either configured or published by the issuer (RFC 7517). The kubernetes method
// asks a cluster's API server to review a service account token. Both use the same
// configuration keys as Consul.
package login
