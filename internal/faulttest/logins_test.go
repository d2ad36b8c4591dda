package faulttest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"testing"
	"time"
)

var loginLayout = layout{Servers: []int{1}, Encryption: "key", DownPolicy: "deny"}

// bindServices creates an auth method that gives each login the identity of the service bindName.
func (u *user) bindServices(kind string, config object, selector, bindName string) (logIn func(string) *response) {
	u.put("acl/auth-method", object{"Name": kind, "Type": kind, "Config": config})
	u.put("acl/binding-rule", object{"AuthMethod": kind, "Selector": selector, "BindType": "service", "BindName": bindName})
	return func(bearer string) *response {
		return u.withToken("").asserting(authorized).send("POST", "acl/login", object{"AuthMethod": kind, "BearerToken": bearer})
	}
}

func (h *externalHost) setJSON(path string, body object) string {
	return h.setPage(path, http.StatusOK, string(must(json.Marshal(body))))
}

func TestKubernetesLogin(t *testing.T) {
	runScript(t, loginLayout, func(in *incident) {
		in.operator.setUp()
		config := object{"Host": "http://" + in.external.addr.String(), "ServiceAccountJWT": "reviewer"}
		logIn := in.bindServices("kubernetes", config, "serviceaccount.namespace == prod", "${serviceaccount.name}")
		const account = "system:serviceaccount:prod:web"
		const renamed = `{"metadata":{"annotations":{"consul.hashicorp.com/service-name":"www"}}}`
		for _, c := range []struct {
			authenticated bool
			user          string
			account       page
			status        int
			service       string
		}{
			{true, account, page{200, "{}"}, 200, "web"},
			{true, account, page{200, renamed}, 200, "www"},
			{true, account, page{403, ""}, 200, "web"},
			{true, account, page{500, ""}, 500, ""},
			{false, account, page{200, "{}"}, 403, ""},
			{true, "prod:web", page{200, "{}"}, 403, ""},
			{true, "system:serviceaccount:test:web", page{200, "{}"}, 403, ""},
		} {
			in.external.setJSON("apis/authentication.k8s.io/v1/tokenreviews",
				object{"status": object{"authenticated": c.authenticated, "user": object{"username": c.user}}})
			for _, namespace := range []string{"prod", "test"} {
				in.external.setPage("api/v1/namespaces/"+namespace+"/serviceaccounts/web", c.account.status, c.account.body)
			}
			if r := logIn("bearer").wantText(c.status); c.status == 200 {
				r.wantField("ServiceIdentities.*.ServiceName", c.service)
			}
		}
	})
}

// A signingKey is one of an identity provider's keys.
type signingKey struct{ *ecdsa.PrivateKey }

var encodeURL = base64.RawURLEncoding.EncodeToString

func newSigningKey() signingKey {
	return signingKey{must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))}
}

func (k signingKey) keySet() object {
	point := must(k.PublicKey.Bytes())
	return object{"keys": []object{{"kty": "EC", "crv": "P-256", "x": encodeURL(point[1:33]), "y": encodeURL(point[33:])}}}
}

func (k signingKey) sign(claims object) string {
	signed := encodeURL([]byte(`{"alg":"ES256"}`)) + "." + encodeURL(must(json.Marshal(claims)))
	digest := sha256.Sum256([]byte(signed))
	r, s, err := ecdsa.Sign(rand.Reader, k.PrivateKey, digest[:])
	panicOnError(err)
	return signed + "." + encodeURL(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
}

// TestOIDCLogin finds an issuer's keys through discovery, and follows their rotation.
func TestOIDCLogin(t *testing.T) {
	runScript(t, loginLayout, func(in *incident) {
		in.operator.setUp()
		issuer, old, current := "http://"+in.external.addr.String()+"/idp", newSigningKey(), newSigningKey()
		in.external.setJSON("idp/.well-known/openid-configuration",
			object{"issuer": issuer, "jwks_uri": in.external.setJSON("idp/keys", old.keySet())})
		logIn := in.bindServices("jwt", object{
			"OIDCDiscoveryURL": issuer, "JWTSupportedAlgs": []string{"ES256"}, "BoundAudiences": []string{"praetor"},
			"ClaimMappings": object{"sub": "name"}, "ListClaimMappings": object{"groups": "groups"}, "ClockSkewLeeway": "10s",
		}, "ops in list.groups", "${value.name}")
		now := time.Now().Unix()
		valid := object{"iss": issuer, "aud": "praetor", "sub": "web", "groups": []string{"dev", "ops"}, "exp": now + 3600}
		logIn(old.sign(valid)).wantField("ServiceIdentities.*.ServiceName", "web")
		logIn(current.sign(valid)).wantText(403)
		for _, change := range []object{
			{"iss": issuer + "2"}, {"aud": "other"}, {"aud": nil}, {"groups": []string{"dev"}}, {"exp": now - 600}, {"nbf": now + 600},
		} {
			claims := maps.Clone(valid)
			maps.Copy(claims, change)
			logIn(old.sign(claims)).wantText(403)
		}

		in.external.setJSON("idp/keys", current.keySet())
		in.sleep(11 * time.Second)
		logIn(old.sign(valid)).wantText(403)
		logIn(current.sign(valid)).wantText(200)
		in.external.setPage("idp/keys", http.StatusBadGateway, "")
		in.sleep(11 * time.Second)
		logIn(current.sign(valid)).wantText(200) // with the cached key
		logIn(old.sign(valid)).wantText(500)
	})
}
