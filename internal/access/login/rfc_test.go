package login

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha512"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

func signWithHeader(key ed25519.PrivateKey, header, claims string) string {
	input := encodeBase64([]byte(header)) + "." + encodeBase64([]byte(claims))
	return input + "." + encodeBase64(ed25519.Sign(key, []byte(input)))
}

// configOf returns a Config with one fixed key, followed by the JSON members in extra.
func configOf(key crypto.PublicKey, extra string) string {
	der, _ := x509.MarshalPKIXPublicKey(key)
	return fmt.Sprintf(`{"JWTValidationPubKeys": [%q]%s}`, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), extra)
}

func wantInvalid(t *testing.T, m Method, bearer, description string) {
	t.Helper()
	if c, err := m.Verify(t.Context(), bearer, now); !errors.Is(err, ErrInvalidToken) {
		t.Errorf("%s: Verify() = %v, %v, want ErrInvalidToken", description, c, err)
	}
}

// Reference: RFC 7515, sections 4 and 5.2.
func TestMalformedJWSIsRejected(t *testing.T) {
	m := newFixedKeyMethod(t)
	for _, header := range []string{
		`{"ALG":"EdDSA"}`, `{"alg":"none","alg":"EdDSA"}`, `{"alg":["EdDSA"]}`, `{"alg":"EdDSA"}{}`, `null`, `[]`,
		`{"alg":"EdDSA","crit":[]}`, `{"alg":"EdDSA","crit":null}`, `{"alg":"EdDSA","crit":["b64"],"b64":false}`,
		`{"alg":"EdDSA","kid":1}`, `{"alg":"EdDSA","typ":{}}`, `{"alg":"EdDSA","x5c":"x"}`, "{\"alg\":\"EdDSA\",\"x\":\"\xff\"}",
	} {
		wantInvalid(t, m, signWithHeader(edKey, header, validClaims), header)
	}
	valid := signWithHeader(edKey, `{"alg":"EdDSA","typ":"JWT","kid":"any","other":1e999}`, validClaims)
	if _, err := m.Verify(t.Context(), valid, now); err != nil {
		t.Fatal(err)
	}
	last := len(valid) - 1
	for _, bearer := range []string{valid + "==", valid[:last] + "\n" + valid[last:], valid[:last] + string(valid[last]+1), valid + ".."} {
		wantInvalid(t, m, bearer, bearer)
	}
}

// Reference: RFC 7519, section 4.
func TestClaimOfWrongTypeIsRejected(t *testing.T) {
	m := newMethod(t, "jwt", "%s",
		configOf(edKey.Public(), `, "ClaimMappings": {"env": "env", "/a/0/b": "b"}, "ListClaimMappings": {"groups": "g"}`))
	for _, member := range []string{
		`"nbf":"9999999"`, `"nbf":null`, `"iat":true`, `"exp":"2000100"`, `"exp":0`,
		`"exp":1e999`, `"exp":-1`, `"sub":1`, `"jti":[]`, `"iss":1`,
		`"aud":{}`, `"aud":[]`, `"aud":null`, `"env":["prod","eu"]`, `"env":{}`, `"groups":{}`, `"groups":[["a"]]`, `"groups":[null]`,
		`"a":"x"`, `"a":[[]]`, `"env":"prod","\u0065nv":"dev"`, `"x":[{"y":1,"y":2}]`, `"x":1}{"y":1`,
	} {
		prefix := `{"iat":2000000,`
		if strings.HasPrefix(member, `"iat"`) {
			prefix = `{"exp":2000100,`
		}
		wantInvalid(t, m, sign(edKey, "EdDSA", prefix+member+"}"), member)
	}
	for claims, want := range map[string]string{
		`{"exp":2000100.5,"env":true,"a":[{"b":7}],"groups":"one"}`: "{map[value.b:7 value.env:true] map[list.g:[one]]}",
		`{"iat":2000000,"env":null,"a":[],"groups":["","x"]}`:       "{map[] map[list.g:[x]]}",
	} {
		if c, err := m.Verify(t.Context(), sign(edKey, "EdDSA", claims), now); err != nil || fmt.Sprint(c) != want {
			t.Errorf("Verify(%s) = %v, %v", claims, c, err)
		}
	}
}

func TestLeewayUnitsAndLimit(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		value       string
		want        time.Duration
		passesCheck bool
	}{
		{`5000000000`, 5 * time.Second, true}, {`"5000000000"`, 5 * time.Second, true}, {`1.5e11`, 150 * time.Second, true},
		{`30`, 30 * time.Second, true}, {`"30"`, 30 * time.Second, true}, {`"2m"`, 2 * time.Minute, true}, {`86400`, day, true},
		{`0`, 0, true}, {`null`, 0, true}, {`""`, 0, true}, {`-1`, -1, true}, {`-5000000000000`, -1, true}, {`"-1s"`, -1, true},
		{`"8760h"`, day, false}, {`604800`, day, false}, {`1e300`, day, false},
	} {
		for _, name := range []string{"ClockSkewLeeway", "ExpirationLeeway", "NotBeforeLeeway"} {
			config := configOf(edKey.Public(), fmt.Sprintf(`, %q: %s`, name, c.value))
			if err := Check("jwt", []byte(config)); (err == nil) != c.passesCheck {
				t.Errorf("%s %s: unexpected Check result: %v", name, c.value, err)
			}
			total, claims, direction := max(c.want, 0), `{"exp":2000000}`, time.Duration(1)
			// The default clock skew of one minute applies unless ClockSkewLeeway is
			// nonzero.
			if name != "ClockSkewLeeway" || c.want == 0 {
				total += time.Minute
			}
			if name == "NotBeforeLeeway" {
				claims, direction = `{"nbf":2000000}`, -1
			}
			m, bearer := newMethod(t, "jwt", "%s", config), sign(edKey, "EdDSA", claims)
			_, errWithin := m.Verify(t.Context(), bearer, now.Add(direction*(total-time.Second/2)))
			_, errBeyond := m.Verify(t.Context(), bearer, now.Add(direction*(total+time.Second/2)))
			if errWithin != nil || errBeyond == nil {
				t.Errorf("%s %s: just within %v: got %v, want nil; just beyond: got %v, want an error",
					name, c.value, total, errWithin, errBeyond)
			}
		}
	}
}

func TestUnusableConfigIsRejected(t *testing.T) {
	ed := edKey.Public()
	weak, _ := rsa.GenerateKey(rand.Reader, 1024)
	for _, config := range []string{
		configOf(ed, `, "ClockSkewLeeway": "NaN"`), configOf(ed, `, "ClockSkewLeeway": true`),
		configOf(ed, `, "JWTSupportedAlgs": ["RS256"]`),
		configOf(ed, `, "ClaimMappings": {"a": "x", "b": "x"}`), configOf(weak.Public(), ""), `{"JWKSURL": "issuer/keys"}`,
	} {
		if Check("jwt", []byte(config)) == nil {
			t.Error(config)
		}
	}
	wantInvalid(t, newMethod(t, "jwt", "%s", configOf(weak.Public(), "")),
		sign(weak, "RS256", `{"exp":2000100}`), "a stored key of 1024 bits")
}

// Reference: RFC 7518, section 3.4.
func TestAlgorithmMustMatchCurve(t *testing.T) {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	input := encodeBase64([]byte(`{"alg":"ES384"}`)) + "." + encodeBase64([]byte(`{"exp":2000100}`))
	digest := sha512.Sum384([]byte(input))
	r, s, _ := ecdsa.Sign(rand.Reader, key, digest[:])
	bearer := input + "." + encodeBase64(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
	wantInvalid(t, newMethod(t, "jwt", "%s", configOf(key.Public(), "")), bearer, "ES384 with P-256")
}
