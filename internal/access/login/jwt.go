package login

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/internal/lib/network"
)

// jwt is the Method that verifies signed JSON Web Tokens.
type jwt struct {
	JWTValidationPubKeys                  []string
	JWKSURL, JWKSCACert                   string
	OIDCDiscoveryURL, OIDCDiscoveryCACert string

	JWTSupportedAlgs                 []string // empty means all supported algorithms
	BoundIssuer                      string
	BoundAudiences                   []string
	ClaimMappings, ListClaimMappings map[string]string // claim name or JSON pointer -> name in binding rules

	ExpirationLeeway, NotBeforeLeeway, ClockSkewLeeway leeway

	keys   keySet  // parsed from JWTValidationPubKeys
	issuer *issuer // nil if the keys are configured
}

func (j *jwt) prepare(n network.Network) error {
	for _, alg := range j.JWTSupportedAlgs {
		if !slices.Contains(algorithms, alg) {
			return fmt.Errorf("Config.JWTSupportedAlgs: %.20q is not one of %s", alg, strings.Join(algorithms, ", "))
		}
	}
	if len(j.JWTSupportedAlgs) == 0 {
		j.JWTSupportedAlgs = algorithms
	}
	j.BoundIssuer = cmp.Or(j.BoundIssuer, j.OIDCDiscoveryURL)
	// min(len(x), 1) is 1 if x is set, so the sum counts the key sources.
	if min(len(j.JWTValidationPubKeys), 1)+min(len(j.JWKSURL), 1)+min(len(j.OIDCDiscoveryURL), 1) != 1 {
		return errors.New("Config needs exactly one of JWTValidationPubKeys, JWKSURL and OIDCDiscoveryURL")
	}
	for i, text := range j.JWTValidationPubKeys {
		public := parsePEM(text)
		if public == nil {
			return fmt.Errorf("Config.JWTValidationPubKeys: entry %d is not a PEM-encoded public key or certificate", i+1)
		}
		j.keys = append(j.keys, key{public: public})
	}
	if j.keys != nil {
		return nil
	}
	client, err := newClient(n, j.JWKSCACert+j.OIDCDiscoveryCACert)
	j.issuer = &issuer{client: client, name: j.BoundIssuer, discoveryURL: j.OIDCDiscoveryURL, keysURL: j.JWKSURL}
	return err
}

func (j *jwt) validate() error {
	if max(j.ClockSkewLeeway, j.ExpirationLeeway, j.NotBeforeLeeway) > maxLeeway {
		return errors.New(`Config: a leeway must be at most 24h; write it with a unit, such as "30s"`)
	}
	for _, m := range []map[string]string{j.ClaimMappings, j.ListClaimMappings} {
		if len(slices.Compact(slices.Sorted(maps.Values(m)))) < len(m) {
			return errors.New("Config: two claims are mapped to the same name")
		}
	}
	for i, k := range j.keys {
		if !slices.ContainsFunc(algorithms, k.supports) {
			return fmt.Errorf("Config.JWTValidationPubKeys: entry %d must be an RSA key of %d to %d bits, or a P-256, P-384, P-521 or Ed25519 key",
				i+1, minRSABits, maxRSABits)
		}
	}
	if j.issuer != nil {
		return checkURL("JWKSURL or OIDCDiscoveryURL", j.JWKSURL+j.OIDCDiscoveryURL)
	}
	if !slices.ContainsFunc(j.keys, func(k key) bool { return slices.ContainsFunc(j.JWTSupportedAlgs, k.supports) }) {
		return errors.New("Config: none of JWTValidationPubKeys works with any of JWTSupportedAlgs")
	}
	return nil
}

func (j *jwt) Example() Claims {
	c := Claims{map[string]string{}, map[string][]string{}}
	for _, name := range j.ClaimMappings {
		c.Values["value."+name] = "x"
	}
	for _, name := range j.ListClaimMappings {
		c.Lists["list."+name] = nil
	}
	return c
}

func (j *jwt) Verify(ctx context.Context, bearer string, now time.Time) (Claims, error) {
	t, err := parseToken(bearer)
	switch {
	case err != nil:
	case !slices.Contains(j.JWTSupportedAlgs, t.alg):
		err = invalidToken(fmt.Sprintf("the algorithm %.20q is not allowed", t.alg))
	case j.issuer != nil:
		err = j.issuer.verify(ctx, t, now)
	case !j.keys.verifies(t):
		err = errSignature
	}
	if err != nil {
		return Claims{}, err
	}
	claims := parseObject(t.payload)
	if claims == nil {
		return Claims{}, invalidToken("its claims are not a JSON object with unique names")
	}
	if err := cmp.Or(checkTypes(claims, "claim", claimTypes),
		j.checkClaims(claims, float64(now.UnixMilli())/1000)); err != nil {
		return Claims{}, err
	}
	return j.mapClaims(claims)
}

// checkClaims verifies the times, the issuer and the audience of the token.
func (j *jwt) checkClaims(claims object, now float64) error {
	notBefore, _ := numericDate(claims["nbf"])
	issued, _ := numericDate(claims["iat"])
	validFrom := max(notBefore, issued)
	validUntil, ok := numericDate(claims["exp"])
	if !ok {
		validUntil = validFrom // without exp, the token is valid only for the leeway
	}
	skew := cmp.Or(j.ClockSkewLeeway, defaultSkew).seconds()
	audiences, _ := toStrings(claims["aud"])
	switch {
	case now >= validUntil+skew+j.ExpirationLeeway.seconds():
		return invalidToken("it has expired or has no expiration time")
	case now < validFrom-skew-j.NotBeforeLeeway.seconds():
		return invalidToken("it is not valid yet")
	case j.BoundIssuer != "" && claims["iss"] != j.BoundIssuer:
		return invalidToken("its issuer does not match BoundIssuer")
	case (claims["aud"] != nil || len(j.BoundAudiences) > 0) && !slices.ContainsFunc(audiences, func(a string) bool {
		return slices.Contains(j.BoundAudiences, a)
	}):
		return invalidToken("its audience is not in BoundAudiences")
	}
	return nil
}

// mapClaims returns the claims under the names that binding rules use. Missing and null
// claims are omitted. A claim of the wrong type is an error, because omitting it would
// satisfy a selector with !=.
func (j *jwt) mapClaims(claims object) (Claims, error) {
	c := Claims{map[string]string{}, map[string][]string{}}
	for _, from := range slices.Sorted(maps.Keys(j.ClaimMappings)) {
		v, found := lookupClaim(claims, from)
		value, ok := scalarString(v)
		if !found || !ok && v != nil {
			return Claims{}, wrongType("claim", from)
		}
		if to := "value." + j.ClaimMappings[from]; v != nil {
			c.Values[to] = cmp.Or(c.Values[to], value)
		}
	}
	for _, from := range slices.Sorted(maps.Keys(j.ListClaimMappings)) {
		v, found := lookupClaim(claims, from)
		list, ok := toStrings(v)
		if !found || !ok && v != nil {
			return Claims{}, wrongType("claim", from)
		}
		if to := "list." + j.ListClaimMappings[from]; v != nil {
			c.Lists[to] = append(c.Lists[to], list...)
		}
	}
	return c, nil
}

// lookupClaim returns the claim with the given name or at a JSON pointer (RFC 6901)
// such as /kubernetes.io/namespace, or nil if there is none. It returns false if the
// pointer passes through a value that cannot contain the next segment.
func lookupClaim(claims object, name string) (any, bool) {
	if !strings.HasPrefix(name, "/") {
		return claims[name], true
	}
	var v any = claims
	for segment := range strings.SplitSeq(name[1:], "/") {
		switch parent := v.(type) {
		case nil:
		case object:
			v = parent[strings.NewReplacer("~1", "/", "~0", "~").Replace(segment)]
		case []any:
			i, err := strconv.ParseUint(segment, 10, 31)
			if err != nil || int(i) >= len(parent) {
				return nil, err == nil
			}
			v = parent[i]
		default:
			return nil, false
		}
	}
	return v, true
}

// scalarString formats a string, number or boolean as a string.
func scalarString(v any) (string, bool) {
	switch v.(type) {
	case string, bool, json.Number:
		return fmt.Sprint(v), true
	}
	return "", false
}

// toStrings converts a scalar or a list of scalars to strings. Like Consul, it drops
// empty strings.
func toStrings(v any) (all []string, ok bool) {
	list, ok := v.([]any)
	if !ok {
		list = []any{v}
	}
	for _, item := range list {
		text, ok := scalarString(item)
		if !ok {
			return nil, false
		}
		if text != "" {
			all = append(all, text)
		}
	}
	return all, true
}
