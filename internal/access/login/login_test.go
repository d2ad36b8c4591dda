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
	now   = time.Unix(2000000, 0)
	pack  = base64.RawURLEncoding.EncodeToString
	edKey = ed25519.NewKeyFromSeed(make([]byte, 32))
)

func sign(key crypto.Signer, alg, claims string) string {
	signed := pack([]byte(`{"alg":"`+alg+`"}`)) + "." + pack([]byte(claims))
	sum := sha256.Sum256([]byte(signed))
	var signature []byte
	switch k := key.(type) {
	case ed25519.PrivateKey:
		signature = ed25519.Sign(k, []byte(signed))
	case *ecdsa.PrivateKey:
		r, s, _ := ecdsa.Sign(rand.Reader, k, sum[:])
		signature = append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...)
	case *rsa.PrivateKey:
		if signature, _ = rsa.SignPKCS1v15(nil, k, crypto.SHA256, sum[:]); alg == "PS256" {
			signature, _ = rsa.SignPSS(rand.Reader, k, crypto.SHA256, sum[:], nil)
		}
	}
	return signed + "." + pack(signature)
}

func method(t testing.TB, kind, format string, args ...any) Method {
	m, err := New(network.System, kind, fmt.Appendf(nil, format, args...))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func withFixedKey(t testing.TB) Method {
	der, _ := x509.MarshalPKIXPublicKey(edKey.Public())
	return method(t, "jwt", `{"JWTValidationPubKeys": [%q], "BoundIssuer": "ci", "BoundAudiences": ["praetor"],
		"ClaimMappings": {"/kubernetes.io/namespace": "ns"}, "ListClaimMappings": {"groups": "groups"}}`, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

const good = `{"iss":"ci","aud":["x","praetor"],"exp":2000100,"kubernetes.io":{"namespace":"shop"},"groups":["a",12345678901]}`

func TestOnlyAValidJWTIsTaken(t *testing.T) {
	m := withFixedKey(t)
	if c, err := m.Verify(t.Context(), sign(edKey, "EdDSA", good), now); err != nil || fmt.Sprint(c) != "{map[value.ns:shop] map[list.groups:[a 12345678901]]}" {
		t.Fatal(c, err)
	}
	_, stranger, _ := ed25519.GenerateKey(nil)
	with := func(old, new string) string { return sign(edKey, "EdDSA", strings.Replace(good, old, new, 1)) }
	for bearer, why := range map[string]string{
		sign(stranger, "EdDSA", good): "none of the keys", sign(edKey, "RS256", good): "none of the keys",
		sign(nil, "none", good): "algorithm", sign(edKey, "HS256", good): "algorithm", "a.b": "no signed JWT",
		with("2000100", "1999900"): "expired", with(`"exp"`, `"x"`): "expired", with(`"exp"`, `"nbf"`): "not come yet",
		with(`"ci"`, `"cd"`): "issuer", with("praetor", "vault"): "audience", with(`"aud"`, `"x"`): "audience",
	} {
		if _, err := m.Verify(t.Context(), bearer, now); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), why) {
			t.Errorf("want %q: %v", why, err)
		}
	}
}

func caOf(s *httptest.Server) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
}

func TestKeysComeFromTheIssuerOnce(t *testing.T) {
	rsaKey, _ := rsa.GenerateKey(rand.Reader, 2048)
	ecKey, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	point, _ := ecKey.PublicKey.Bytes()
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/.well-known/openid-configuration" {
			fmt.Fprintf(w, `{"jwks_uri": "https://%s/keys"}`, r.Host)
			return
		}
		fmt.Fprintf(w, `{"keys": [{"kty": "oct"}, {"kty": "RSA", "n": %q, "e": "AQAB"}, {"kty": "EC", "crv": "P-256", "x": %q, "y": %q}, {"kty": "OKP", "crv": "Ed25519", "x": %q}]}`,
			pack(rsaKey.N.Bytes()), pack(point[1:33]), pack(point[33:]), pack(edKey[32:]))
	}))
	m := method(t, "jwt", `{"OIDCDiscoveryURL": %q, "OIDCDiscoveryCACert": %q}`, issuer.URL, caOf(issuer))
	for alg, key := range map[string]crypto.Signer{"RS256": rsaKey, "PS256": rsaKey, "ES256": ecKey, "EdDSA": edKey} {
		if _, err := m.Verify(t.Context(), sign(key, alg, `{"exp":2000100,"iss":"`+issuer.URL+`"}`), now); err != nil {
			t.Errorf("%s: %v", alg, err)
		}
		issuer.Close()
	}
}

func TestKubernetesReviewsAToken(t *testing.T) {
	cluster := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, `{"status": {"authenticated": %v, "user": {"username": "system:serviceaccount:shop:web", "uid": "7"}}}`,
			r.Header.Get("Authorization") == "Bearer reviewer" && strings.Contains(string(body), `"token":"pod"`))
	}))
	defer cluster.Close()
	m := method(t, "kubernetes", `{"Host": %q, "CACert": %q, "ServiceAccountJWT": "reviewer"}`, cluster.URL, caOf(cluster))
	if c, err := m.Verify(t.Context(), "pod", now); err != nil || c.Values["serviceaccount.namespace"] != "shop" || c.Values["serviceaccount.name"] != "web" {
		t.Error(c, err)
	}
	if _, err := m.Verify(t.Context(), "guess", now); !errors.Is(err, ErrRefused) {
		t.Error(err)
	}
}

func FuzzVerify(f *testing.F) {
	m := withFixedKey(f)
	f.Add("e30.e30.", good)
	f.Fuzz(func(t *testing.T, bearer, claims string) {
		if _, err := m.Verify(t.Context(), bearer, now); err == nil {
			t.Fatal("a token that nobody has signed is taken")
		}
		if _, err := m.Verify(t.Context(), sign(edKey, "EdDSA", claims), now); err != nil && !errors.Is(err, ErrRefused) {
			t.Fatal(err)
		}
	})
}
