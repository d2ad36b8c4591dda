package login

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// fakeIssuer is an http.RoundTripper for a Method. It serves the bodies stored by path
// and fails for all other paths.
type fakeIssuer struct {
	bodies   sync.Map
	hangs    bool
	requests int
	t        *testing.T
	method   Method
}

const discoveryPath = "/.well-known/openid-configuration"

func (f *fakeIssuer) RoundTrip(r *http.Request) (*http.Response, error) {
	if f.requests++; f.hangs {
		<-r.Context().Done()
	}
	body, ok := f.bodies.Load(r.URL.Path)
	if !ok || f.hangs {
		return nil, errors.New("down")
	}
	w := httptest.NewRecorder()
	fmt.Fprint(w, body)
	return w.Result(), nil
}

func keyOf(kid string) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte(kid), 32))
}

func jwkOf(kid, extra string) string {
	return fmt.Sprintf(`{"kty":"OKP","crv":"Ed25519","kid":%q,"x":%q%s}`, kid, encodeBase64(keyOf(kid)[32:]), extra)
}

func (f *fakeIssuer) publish(keys ...string) {
	f.bodies.Store("/keys", `{"keys":[`+strings.Join(keys, ",")+`]}`)
}

func (f *fakeIssuer) login(kid string) error {
	bearer := signWithHeader(keyOf(kid), `{"alg":"EdDSA","kid":"`+kid+`"}`, `{"exp":4102444800,"iss":"https://issuer.test"}`)
	_, err := f.method.Verify(f.t.Context(), bearer, time.Now())
	return err
}

// checkLoginAfter advances virtual time by d and checks whether a JWT signed with key
// kid is accepted.
func (f *fakeIssuer) checkLoginAfter(d time.Duration, kid string, want bool) {
	f.t.Helper()
	<-time.After(d)
	if err := f.login(kid); (err == nil) != want {
		f.t.Errorf("key %s: want success = %v, got error %v", kid, want, err)
	}
}

const (
	jwksConfig      = `{"JWKSURL": "https://issuer.test/keys?token=SECRET"}`
	discoveryConfig = `{"OIDCDiscoveryURL": "https://issuer.test"}`
)

func withIssuer(t *testing.T, config string, test func(*fakeIssuer)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeIssuer{t: t, method: newMethod(t, "jwt", "%s", config)}
		f.method.(*jwt).issuer.client.Transport = f
		f.bodies.Store(discoveryPath, `{"issuer": "https://issuer.test", "jwks_uri": "https://issuer.test/keys"}`)
		f.publish(jwkOf("1", ""))
		test(f)
		<-time.After(2 * fetchTimeout)
	})
}

func TestCachedKeysSurviveOneHourOutage(t *testing.T) {
	for _, broken := range []string{"", "<html>", `{"error": "x"}`, `{"keys": null}`} {
		withIssuer(t, jwksConfig, func(f *fakeIssuer) {
			f.checkLoginAfter(0, "1", true)
			if f.bodies.Store("/keys", broken); broken == "" {
				f.bodies.Clear()
			}
			f.checkLoginAfter(time.Hour-time.Second, "1", true)
			f.checkLoginAfter(time.Second, "1", false)
			if err := f.login("1"); errors.Is(err, ErrInvalidToken) || strings.Contains(fmt.Sprint(err), "SECRET") {
				f.t.Error(err)
			}
			f.publish(jwkOf("1", ""))
			f.checkLoginAfter(time.Second, "1", true)
		})
	}
}

func TestCachedDiscoveryDocumentSurvivesOneHourOutage(t *testing.T) {
	withIssuer(t, discoveryConfig, func(f *fakeIssuer) {
		f.checkLoginAfter(0, "1", true)
		f.bodies.Delete(discoveryPath)
		f.publish(jwkOf("2", ""))
		f.checkLoginAfter(time.Hour-time.Second, "2", true)
		f.publish(jwkOf("3", ""))
		f.checkLoginAfter(time.Second, "3", false)
	})
}

func TestDiscoveryRejectsOtherIssuerAndPlainHTTP(t *testing.T) {
	for _, doc := range []string{
		`{"jwks_uri": "http://issuer.test/keys"}`, `{"issuer": "https://other.test", "jwks_uri": "https://issuer.test/keys"}`,
	} {
		withIssuer(t, discoveryConfig, func(f *fakeIssuer) {
			f.bodies.Store(discoveryPath, doc)
			f.checkLoginAfter(0, "1", false)
		})
	}
}

func TestWithdrawnKeyStopsWorkingWithinTenSeconds(t *testing.T) {
	for _, remaining := range []string{"", jwkOf("2", "")} {
		withIssuer(t, jwksConfig, func(f *fakeIssuer) {
			f.checkLoginAfter(0, "1", true)
			f.publish(remaining)
			f.checkLoginAfter(10*time.Second, "1", false)
		})
	}
}

func TestUnknownKeyTriggersAtMostOneFetchPerSecond(t *testing.T) {
	withIssuer(t, jwksConfig, func(f *fakeIssuer) {
		f.checkLoginAfter(0, "1", true)
		f.publish(jwkOf("1", ""), jwkOf("2", ""))
		f.checkLoginAfter(time.Second, "2", true)
		var wg sync.WaitGroup
		for i := range 50 {
			wg.Go(func() { f.checkLoginAfter(time.Duration(i)*50*time.Millisecond, "3", false) })
		}
		if wg.Wait(); f.requests != 4 {
			f.t.Errorf("got %d requests in 3.5 seconds, want 4", f.requests)
		}
	})
}

func TestHangingIssuerDelaysKnownKeyForThreeSeconds(t *testing.T) {
	withIssuer(t, jwksConfig, func(f *fakeIssuer) {
		f.checkLoginAfter(0, "1", true)
		f.hangs = true
		start := <-time.After(time.Minute)
		f.checkLoginAfter(0, "1", true)
		if f.checkLoginAfter(0, "1", true); time.Since(start) != 3*time.Second {
			f.t.Errorf("two logins took %v, want 3s", time.Since(start))
		}
	})
}

// Reference: RFC 7517, sections 4 and 5.
func TestJWKUsageRestrictionsAreEnforced(t *testing.T) {
	for extra, want := range map[string]bool{
		`,"use":"sig","key_ops":["verify"],"alg":"EdDSA","other":1`: true,
		`,"use":"enc"`: false, `,"use":"other"`: false, `,"key_ops":["sign"]`: false, `,"key_ops":[]`: false, `,"key_ops":"verify"`: false,
		`,"alg":"ES256"`: false, `,"kid":"2"`: false, `,"kty":"EC"`: false, `,"d":"AA"`: false,
	} {
		withIssuer(t, jwksConfig, func(f *fakeIssuer) {
			f.publish(`7`, `null`, `{"kty":"RSA","n":5,"e":"AQAB"}`,
				`{"kty":"oct","k":"AA"}`, `{"kty":"EC","crv":"P-256"}`, jwkOf("1", extra), jwkOf("2", ""))
			if err := f.login("1"); (err == nil) != want {
				f.t.Errorf("JWK with %s: unexpected login result: %v", extra, err)
			}
			f.checkLoginAfter(0, "2", true)
		})
	}
}

func TestAnnotationOverridesServiceAccountName(t *testing.T) {
	for status, want := range map[int]string{200: "billing", 403: "web", 404: "", 500: ""} {
		cluster := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/api/v1/namespaces/shop/serviceaccounts/web" {
				w.WriteHeader(status)
				fmt.Fprint(w, `{"metadata": {"annotations": {"consul.hashicorp.com/service-name": "billing"}}}`)
				return
			}
			fmt.Fprint(w, `{"status": {"authenticated": true, "user": {"username": "system:serviceaccount:shop:web"}}}`)
		}))
		c, err := newMethod(t, "kubernetes", `{"Host": %q, "ServiceAccountJWT": "reviewer"}`, cluster.URL).Verify(t.Context(), "pod", now)
		if cluster.Close(); c.Values["serviceaccount.name"] != want || (err != nil) != (want == "") {
			t.Errorf("status %d: Verify() = %v, %v", status, c, err)
		}
	}
}
