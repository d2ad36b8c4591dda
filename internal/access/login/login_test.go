package login

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"praetor/internal/lib/network"
)

var (
	now          = time.Unix(2000000, 0)
	encodeBase64 = base64.RawURLEncoding.EncodeToString
	edKey        = ed25519.NewKeyFromSeed(make([]byte, 32))
)

func sign(key crypto.Signer, alg, claims string) string {
	signed := encodeBase64([]byte(`{"alg":"`+alg+`"}`)) + "." + encodeBase64([]byte(claims))
	digest := sha256.Sum256([]byte(signed))
	var signature []byte
	switch k := key.(type) {
	case ed25519.PrivateKey:
		signature = ed25519.Sign(k, []byte(signed))
	case *ecdsa.PrivateKey:
		r, s, _ := ecdsa.Sign(rand.Reader, k, digest[:])
		signature = append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...)
	case *rsa.PrivateKey:
		if signature, _ = rsa.SignPKCS1v15(nil, k, crypto.SHA256, digest[:]); alg == "PS256" {
			signature, _ = rsa.SignPSS(rand.Reader, k, crypto.SHA256, digest[:], nil)
		}
	}
	return signed + "." + encodeBase64(signature)
}

func newMethod(t testing.TB, kind, format string, args ...any) Method {
	m, err := New(network.System, kind, fmt.Appendf(nil, format, args...))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func newFixedKeyMethod(t testing.TB) Method {
	der, _ := x509.MarshalPKIXPublicKey(edKey.Public())
	return newMethod(t, "jwt", `{"JWTValidationPubKeys": [%q], "BoundIssuer": "ci", "BoundAudiences": ["praetor"],
		"ClaimMappings": {"/kubernetes.io/namespace": "ns"}, "ListClaimMappings": {"groups": "groups"}}`,
		pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

const validClaims = `{"iss":"ci","aud":["x","praetor"],"exp":2000100,"kubernetes.io":{"namespace":"shop"},"groups":["a",12345678901]}`

func TestOnlyValidJWTIsAccepted(t *testing.T) {
	m := newFixedKeyMethod(t)
	if c, err := m.Verify(t.Context(), sign(edKey, "EdDSA", validClaims), now); err != nil ||
		fmt.Sprint(c) != "{map[value.ns:shop] map[list.groups:[a 12345678901]]}" {
		t.Fatal(c, err)
	}
	_, unknownKey, _ := ed25519.GenerateKey(nil)
	signModified := func(old, new string) string { return sign(edKey, "EdDSA", strings.Replace(validClaims, old, new, 1)) }
	for bearer, wantErr := range map[string]string{
		sign(unknownKey, "EdDSA", validClaims): "none of the keys", sign(edKey, "RS256", validClaims): "none of the keys",
		sign(nil, "none", validClaims): "algorithm", sign(edKey, "HS256", validClaims): "algorithm", "a.b": "not a signed JWT",
		signModified("2000100", "1999900"): "expired", signModified(`"exp"`, `"x"`): "expired",
		signModified(`"exp"`, `"nbf"`): "not valid yet",
		signModified(`"ci"`, `"cd"`):   "issuer", signModified("praetor", "vault"): "audience", signModified(`"aud"`, `"x"`): "audience",
	} {
		if _, err := m.Verify(t.Context(), bearer, now); !errors.Is(err, ErrInvalidToken) || !strings.Contains(err.Error(), wantErr) {
			t.Errorf("want an error containing %q, got %v", wantErr, err)
		}
	}
}

func caOf(s *httptest.Server) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
}

func TestIssuerKeysAreFetchedOnce(t *testing.T) {
	rsaKey, _ := rsa.GenerateKey(rand.Reader, 2048)
	ecKey, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	point, _ := ecKey.PublicKey.Bytes()
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/.well-known/openid-configuration" {
			fmt.Fprintf(w, `{"jwks_uri": "https://%s/keys"}`, r.Host)
			return
		}
		fmt.Fprintf(w, `{"keys": [{"kty": "oct"}, {"kty": "RSA", "n": %q, "e": "AQAB"}, {"kty": "EC", "crv": "P-256", "x": %q, "y": %q}, {"kty": "OKP", "crv": "Ed25519", "x": %q}]}`,
			encodeBase64(rsaKey.N.Bytes()), encodeBase64(point[1:33]), encodeBase64(point[33:]), encodeBase64(edKey[32:]))
	}))
	m := newMethod(t, "jwt", `{"OIDCDiscoveryURL": %q, "OIDCDiscoveryCACert": %q}`, issuer.URL, caOf(issuer))
	for alg, key := range map[string]crypto.Signer{"RS256": rsaKey, "PS256": rsaKey, "ES256": ecKey, "EdDSA": edKey} {
		if _, err := m.Verify(t.Context(), sign(key, alg, `{"exp":2000100,"iss":"`+issuer.URL+`"}`), now); err != nil {
			t.Errorf("%s: %v", alg, err)
		}
		issuer.Close()
	}
}

func TestKubernetesTokenReview(t *testing.T) {
	cluster := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, `{"status": {"authenticated": %v, "user": {"username": "system:serviceaccount:shop:web", "uid": "7"}}}`,
			r.Header.Get("Authorization") == "Bearer reviewer" && strings.Contains(string(body), `"token":"pod"`))
	}))
	defer cluster.Close()
	m := newMethod(t, "kubernetes", `{"Host": %q, "CACert": %q, "ServiceAccountJWT": "reviewer"}`, cluster.URL, caOf(cluster))
	if c, err := m.Verify(t.Context(), "pod", now); err != nil || c.Values["serviceaccount.namespace"] != "shop" ||
		c.Values["serviceaccount.name"] != "web" {
		t.Error(c, err)
	}
	if _, err := m.Verify(t.Context(), "guess", now); !errors.Is(err, ErrInvalidToken) {
		t.Error(err)
	}
}

func FuzzVerify(f *testing.F) {
	m := newFixedKeyMethod(f)
	f.Add("e30.e30.", validClaims)
	f.Fuzz(func(t *testing.T, bearer, claims string) {
		if _, err := m.Verify(t.Context(), bearer, now); err == nil {
			t.Fatal("unsigned token was accepted")
		}
		if _, err := m.Verify(t.Context(), sign(edKey, "EdDSA", claims), now); err != nil && !errors.Is(err, ErrInvalidToken) {
			t.Fatal(err)
		}
	})
}
