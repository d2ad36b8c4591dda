package login

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/http"
	"slices"
	"strings"
	"time"

	"praetor/internal/network"
	"praetor/internal/slowlock"
)

// algorithms are those with a public key (RFC 7518). With "none", or with HMAC
// and the public key as its secret, anybody could sign.
var algorithms = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}

// verifies reports whether a key has made a signature with one of the algorithms.
func verifies(key crypto.PublicKey, alg string, signed, signature []byte) bool {
	if k, ok := key.(ed25519.PublicKey); ok || alg == "EdDSA" {
		return alg == "EdDSA" && len(k) == ed25519.PublicKeySize && ed25519.Verify(k, signed, signature)
	}
	hash := map[string]crypto.Hash{"256": crypto.SHA256, "384": crypto.SHA384, "512": crypto.SHA512}[alg[2:]]
	h := hash.New()
	h.Write(signed)
	switch k := key.(type) {
	case *rsa.PublicKey:
		return alg[0] == 'R' && rsa.VerifyPKCS1v15(k, hash, h.Sum(nil), signature) == nil ||
			alg[0] == 'P' && rsa.VerifyPSS(k, hash, h.Sum(nil), signature, nil) == nil
	case *ecdsa.PublicKey:
		n := (k.Params().BitSize + 7) / 8
		return alg[0] == 'E' && len(signature) == 2*n && ecdsa.Verify(k, h.Sum(nil), number(signature[:n]), number(signature[n:]))
	}
	return false
}

func number(b []byte) *big.Int { return new(big.Int).SetBytes(b) }

// keySource says where an issuer's public keys are.
type keySource struct {
	JWTValidationPubKeys                  []string
	JWKSURL, JWKSCACert                   string
	OIDCDiscoveryURL, OIDCDiscoveryCACert string

	client  *http.Client   // nil if the keys are configured
	mu      slowlock.Mutex // held during a fetch
	known   []crypto.PublicKey
	err     error
	fetched time.Time
}

// keysLast is how long an issuer's answer counts. Anybody may try to log in,
// and must not make us flood the issuer.
const keysLast = 10 * time.Second

func (s *keySource) prepare(n network.Network) (err error) {
	if min(len(s.JWTValidationPubKeys), 1)+min(len(s.JWKSURL), 1)+min(len(s.OIDCDiscoveryURL), 1) != 1 {
		return errors.New("Config needs exactly one of JWTValidationPubKeys, JWKSURL and OIDCDiscoveryURL")
	}
	for i, text := range s.JWTValidationPubKeys {
		key := parseKey(text)
		if key == nil {
			return fmt.Errorf("Config.JWTValidationPubKeys: number %d is no public key or certificate in PEM form", i+1)
		}
		s.known = append(s.known, key)
	}
	if s.known == nil {
		s.client, err = newClient(n, s.JWKSCACert+s.OIDCDiscoveryCACert)
	}
	return err
}

func parseKey(text string) crypto.PublicKey {
	block, _ := pem.Decode([]byte(strings.TrimSpace(text)))
	if block == nil {
		return nil
	}
	if key, err := x509.ParsePKIXPublicKey(block.Bytes); err == nil {
		return key
	}
	if key, err := x509.ParsePKCS1PublicKey(block.Bytes); err == nil {
		return key
	}
	if cert, err := x509.ParseCertificate(block.Bytes); err == nil {
		return cert.PublicKey
	}
	return nil
}

func (s *keySource) keys(ctx context.Context, now time.Time) ([]crypto.PublicKey, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client != nil && now.Sub(s.fetched) > keysLast {
		s.fetched = now
		s.known, s.err = s.fetchKeys(context.WithoutCancel(ctx)) // others wait for them too
	}
	return s.known, s.err
}

func (s *keySource) fetchKeys(ctx context.Context) (keys []crypto.PublicKey, err error) {
	get := func(url string, answer any) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		return fetch(s.client, req, answer)
	}
	issuer := struct {
		Keys string `json:"jwks_uri"`
	}{s.JWKSURL}
	if s.OIDCDiscoveryURL != "" {
		if err := get(strings.TrimSuffix(s.OIDCDiscoveryURL, "/")+"/.well-known/openid-configuration", &issuer); err != nil {
			return nil, err
		}
	}
	var set struct{ Keys []webKey }
	err = get(issuer.Keys, &set)
	for _, k := range set.Keys {
		keys = append(keys, k.public())
	}
	return keys, err
}

// webKey is a JSON Web Key.
type webKey struct{ Kty, Use, Crv, N, E, X, Y string }

// public returns the key, or nil if it cannot check signatures.
func (k webKey) public() crypto.PublicKey {
	switch curve := map[string]elliptic.Curve{"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521()}[k.Crv]; {
	case k.Use == "enc":
	case k.Kty == "RSA":
		return &rsa.PublicKey{N: number(unpack(k.N)), E: int(number(unpack(k.E)).Int64())}
	case k.Crv == "Ed25519":
		return ed25519.PublicKey(unpack(k.X))
	case curve != nil:
		if key, err := ecdsa.ParseUncompressedPublicKey(curve, slices.Concat([]byte{4}, unpack(k.X), unpack(k.Y))); err == nil {
			return key
		}
	}
	return nil
}
