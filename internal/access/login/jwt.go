package login

import (
	"bytes"
	"cmp"
	"context"
	"crypto"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/network"
)

// jwt checks signed tokens.
type jwt struct {
	keySource
	JWTSupportedAlgs                 []string // none: all of algorithms
	BoundIssuer                      string
	BoundAudiences                   []string
	ClaimMappings, ListClaimMappings map[string]string // from a claim, or a JSON pointer, to its name in binding rules

	ExpirationLeeway, NotBeforeLeeway, ClockSkewLeeway leeway
}

// leeway is by how much clocks may differ: a duration, or seconds. Below zero it is none.
type leeway time.Duration

const defaultSkew = leeway(time.Minute)

func (l *leeway) UnmarshalJSON(b []byte) error {
	text := strings.Trim(string(b), `"`)
	d, err := time.ParseDuration(text)
	if err != nil {
		d, err = time.ParseDuration(text + "s")
	}
	*l = leeway(d)
	return err
}

func (l leeway) seconds() float64 { return max(0, time.Duration(l).Seconds()) }

func (j *jwt) prepare(n network.Network) error {
	for _, alg := range j.JWTSupportedAlgs {
		if !slices.Contains(algorithms, alg) {
			return fmt.Errorf("Config.JWTSupportedAlgs: %.20q is none of %s", alg, strings.Join(algorithms, ", "))
		}
	}
	if len(j.JWTSupportedAlgs) == 0 {
		j.JWTSupportedAlgs = algorithms
	}
	j.BoundIssuer = cmp.Or(j.BoundIssuer, j.OIDCDiscoveryURL)
	return j.keySource.prepare(n)
}

func (j *jwt) Example() Claims {
	c := j.mapped(nil)
	for name := range c.Values {
		c.Values[name] = "x"
	}
	return c
}

func (j *jwt) Verify(ctx context.Context, bearer string, now time.Time) (Claims, error) {
	var header struct {
		Alg  string
		Crit []string
	}
	parts := strings.Split(bearer, ".")
	if len(parts) != 3 || !decodePart(parts[0], &header) || len(header.Crit) > 0 {
		return Claims{}, refused("it is no signed JWT")
	}
	if !slices.Contains(j.JWTSupportedAlgs, header.Alg) {
		return Claims{}, refused(fmt.Sprintf("the algorithm %.20q is not allowed", header.Alg))
	}
	keys, err := j.keys(ctx, now)
	if err != nil {
		return Claims{}, fmt.Errorf("get the issuer's keys: %w", err)
	}
	signed, signature := []byte(parts[0]+"."+parts[1]), unpack(parts[2])
	if !slices.ContainsFunc(keys, func(k crypto.PublicKey) bool { return verifies(k, header.Alg, signed, signature) }) {
		return Claims{}, refused("none of the keys has signed it")
	}
	var claims map[string]any
	if !decodePart(parts[1], &claims) {
		return Claims{}, refused("its claims are no JSON object")
	}
	if err := j.check(claims, float64(now.Unix())); err != nil {
		return Claims{}, err
	}
	return j.mapped(claims), nil
}

// check verifies the times, the issuer and the audience of the token.
func (j *jwt) check(claims map[string]any, now float64) error {
	second := func(name string) float64 {
		n, _ := claims[name].(json.Number)
		f, _ := n.Float64()
		return f
	}
	skew, audiences := cmp.Or(j.ClockSkewLeeway, defaultSkew).seconds(), texts(claims["aud"])
	begins := max(second("nbf"), second("iat"))
	ends := cmp.Or(second("exp"), begins) // without an end it is good only right after its beginning
	switch {
	case now > ends+skew+j.ExpirationLeeway.seconds():
		return refused("it has expired, or does not say when it does")
	case now < begins-skew-j.NotBeforeLeeway.seconds():
		return refused("its time has not come yet")
	case j.BoundIssuer != "" && claims["iss"] != j.BoundIssuer:
		return refused("its issuer is not the BoundIssuer")
	case len(audiences)+len(j.BoundAudiences) > 0 && !slices.ContainsFunc(audiences, func(a string) bool { return slices.Contains(j.BoundAudiences, a) }):
		return refused("its audience is none of the BoundAudiences")
	}
	return nil
}

func (j *jwt) mapped(claims map[string]any) Claims {
	c := Claims{map[string]string{}, map[string][]string{}}
	for from, to := range j.ClaimMappings {
		c.Values["value."+to] = strings.Join(texts(claim(claims, from)), ",")
	}
	for from, to := range j.ListClaimMappings {
		c.Lists["list."+to] = texts(claim(claims, from))
	}
	return c
}

// claim returns the claim with a name, or at a JSON pointer such as /kubernetes.io/namespace.
func claim(claims map[string]any, name string) any {
	if !strings.HasPrefix(name, "/") {
		return claims[name]
	}
	var v any = claims
	for step := range strings.SplitSeq(name[1:], "/") {
		object, _ := v.(map[string]any)
		v = object[strings.NewReplacer("~1", "/", "~0", "~").Replace(step)]
	}
	return v
}

// texts returns a value, or the values in a list, as text.
func texts(v any) (all []string) {
	switch v := v.(type) {
	case string, bool, json.Number:
		return []string{fmt.Sprint(v)}
	case []any:
		for _, item := range v {
			all = append(all, texts(item)...)
		}
	}
	return all
}

// unpack decodes base64url. It returns nil for anything else.
func unpack(text string) []byte {
	b, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		return nil
	}
	return b
}

func decodePart(text string, v any) bool {
	d := json.NewDecoder(bytes.NewReader(unpack(text)))
	d.UseNumber()
	return d.Decode(v) == nil
}
