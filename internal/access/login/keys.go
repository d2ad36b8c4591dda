package login

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"slices"
	"strings"
)

// algorithms lists the supported algorithms, all of which are asymmetric (RFC 7518).
// With "none", or with HMAC using the public key as its secret, anyone could forge a
// token.
var algorithms = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512", "EdDSA"}

const (
	minRSABits = 2048  // RFC 7518, 3.3
	maxRSABits = 16384 // limits the work for one login
)

var errSignature = invalidToken("none of the keys matches its signature")

// A key is a public key, along with the key ID and algorithm that its JWK restricts it
// to, if any.
type key struct {
	public   crypto.PublicKey
	kid, alg string
}

type keySet []key

// verifies reports whether one of the keys has signed t, whose alg is one of algorithms.
func (s keySet) verifies(t signedToken) bool {
	return slices.ContainsFunc(s, func(k key) bool {
		idMatches := k.kid == "" || t.kid == "" || k.kid == t.kid
		return idMatches && k.supports(t.alg) && k.verifies(t)
	})
}

// supports reports whether the key may be used with alg, which must be in algorithms.
func (k key) supports(alg string) bool {
	if k.alg != "" && k.alg != alg {
		return false
	}
	switch public := k.public.(type) {
	case *rsa.PublicKey:
		return (alg[0] == 'R' || alg[0] == 'P') && public.N.BitLen() >= minRSABits && public.N.BitLen() <= maxRSABits
	case *ecdsa.PublicKey:
		return alg == map[int]string{256: "ES256", 384: "ES384", 521: "ES512"}[public.Params().BitSize]
	case ed25519.PublicKey:
		return alg == "EdDSA" && len(public) == ed25519.PublicKeySize
	}
	return false
}

// verifies reports whether t has a valid signature from the key. The key must support
// t's algorithm.
func (k key) verifies(t signedToken) bool {
	if public, ok := k.public.(ed25519.PublicKey); ok {
		return ed25519.Verify(public, t.signingInput, t.signature)
	}
	hash := map[string]crypto.Hash{"256": crypto.SHA256, "384": crypto.SHA384, "512": crypto.SHA512}[t.alg[2:]]
	h := hash.New()
	h.Write(t.signingInput)
	switch public := k.public.(type) {
	case *rsa.PublicKey:
		if t.alg[0] == 'P' {
			return rsa.VerifyPSS(public, hash, h.Sum(nil), t.signature, nil) == nil
		}
		return rsa.VerifyPKCS1v15(public, hash, h.Sum(nil), t.signature) == nil
	case *ecdsa.PublicKey:
		n := coordinateSize(public.Curve)
		return len(t.signature) == 2*n &&
			ecdsa.Verify(public, h.Sum(nil), bigInt(t.signature[:n]), bigInt(t.signature[n:]))
	}
	return false
}

func bigInt(b []byte) *big.Int { return new(big.Int).SetBytes(b) }

func coordinateSize(c elliptic.Curve) int { return (c.Params().BitSize + 7) / 8 }

// parsePEM returns the public key in a PEM-encoded string, or nil.
func parsePEM(text string) crypto.PublicKey {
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

// parseJWKs returns the keys that may verify signatures. It skips the others, so that
// one unusable key does not disable the set (RFC 7517, 5).
func parseJWKs(list []any) (keys keySet) {
	for _, item := range list {
		jwk, _ := item.(object)
		ops, limited := jwk["key_ops"].([]any)
		switch {
		case checkTypes(jwk, "key", keyTypes) != nil:
		case jwk["use"] != nil && jwk["use"] != "sig":
		case limited && !slices.Contains(ops, "verify"):
		case jwk["d"] != nil: // the private key is published, so anyone can sign
		default:
			k := key{public: publicKey(jwk)}
			k.kid, _ = jwk["kid"].(string)
			k.alg, _ = jwk["alg"].(string)
			if slices.ContainsFunc(algorithms, k.supports) {
				keys = append(keys, k)
			}
		}
	}
	return keys
}

// publicKey returns the key of a JWK (RFC 7518, 6; RFC 8037, 2), or nil.
func publicKey(jwk object) crypto.PublicKey {
	field := func(name string) []byte {
		text, _ := jwk[name].(string)
		return decodeBase64(strings.TrimRight(text, "=")) // some issuers add padding
	}
	crv, _ := jwk["crv"].(string)
	curve := map[string]elliptic.Curve{
		"P-256": elliptic.P256(), "P-384": elliptic.P384(), "P-521": elliptic.P521(),
	}[crv]
	switch kty, e := jwk["kty"], bigInt(field("e")); {
	case kty == "RSA" && e.BitLen() >= 2 && e.BitLen() <= 31:
		return &rsa.PublicKey{N: bigInt(field("n")), E: int(e.Int64())}
	case kty == "OKP" && crv == "Ed25519":
		return ed25519.PublicKey(field("x"))
	case kty == "EC" && curve != nil && len(field("x")) == coordinateSize(curve):
		// The prefix 4 marks an uncompressed point (SEC 1, 2.3.3).
		if key, err := ecdsa.ParseUncompressedPublicKey(curve,
			slices.Concat([]byte{4}, field("x"), field("y"))); err == nil {
			return key
		}
	}
	return nil
}
