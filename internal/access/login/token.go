package login

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// object is a JSON object. Unlike a struct, it matches member names case-sensitively
// (RFC 7515, 5.3). Numbers are decoded as json.Number.
type object = map[string]any

// signedToken is a JWS in compact serialization whose signature is not verified yet.
type signedToken struct {
	alg, kid                         string
	signingInput, payload, signature []byte
}

// parseToken follows RFC 7515, 5.2. It ignores keys and key URLs in the header,
// because the sender chooses them.
func parseToken(bearer string) (t signedToken, err error) {
	parts := strings.Split(bearer, ".")
	if len(parts) != 3 {
		return t, invalidToken("it is not a signed JWT")
	}
	header := parseObject(decodeBase64(parts[0]))
	if header == nil {
		return t, invalidToken("it is not a signed JWT: its header is not a JSON object with unique names")
	}
	if err := checkTypes(header, "header", headerTypes); err != nil {
		return t, err
	}
	if _, ok := header["crit"]; ok {
		return t, invalidToken("it requires an extension (crit), but extensions are not supported")
	}
	t.alg, _ = header["alg"].(string)
	t.kid, _ = header["kid"].(string)
	t.signingInput = []byte(parts[0] + "." + parts[1])
	t.payload = decodeBase64(parts[1])
	t.signature = decodeBase64(parts[2])
	return t, nil
}

// A member is a JSON member name that an RFC defines, with a check for the type of its
// value.
type member struct {
	name  string
	valid func(any) bool
}

var (
	// RFC 7515, 4.1.
	headerTypes = []member{
		{"alg", is[string]}, {"jku", is[string]}, {"jwk", is[object]}, {"kid", is[string]}, {"x5u", is[string]},
		{"x5c", isStrings}, {"x5t", is[string]}, {"x5t#S256", is[string]}, {"typ", is[string]}, {"cty", is[string]},
	}
	// RFC 7519, 4.1.
	claimTypes = []member{
		{"iss", is[string]}, {"sub", is[string]}, {"aud", func(v any) bool { return is[string](v) || isStrings(v) }},
		{"exp", isDate}, {"nbf", isDate}, {"iat", isDate}, {"jti", is[string]},
	}
	// RFC 7517, 4.
	keyTypes = []member{{"use", is[string]}, {"key_ops", isStrings}, {"alg", is[string]}, {"kid", is[string]}}
)

func checkTypes(o object, kind string, members []member) error {
	for _, m := range members {
		if v, ok := o[m.name]; ok && !m.valid(v) {
			return wrongType(kind, m.name)
		}
	}
	return nil
}

func wrongType(kind, name string) error {
	return invalidToken(fmt.Sprintf("the %s %q has the wrong type", kind, name))
}

func is[T any](v any) bool {
	_, ok := v.(T)
	return ok
}

func isStrings(v any) bool {
	list, ok := v.([]any)
	return ok && !slices.ContainsFunc(list, func(item any) bool { return !is[string](item) })
}

func isDate(v any) bool {
	_, ok := numericDate(v)
	return ok
}

// numericDate parses a NumericDate: seconds since the Unix epoch, possibly fractional.
func numericDate(v any) (float64, bool) {
	n, _ := v.(json.Number)
	f, err := n.Float64()
	return f, err == nil
}

// decodeBase64 decodes base64url without padding or line breaks. It returns nil for any
// other input.
func decodeBase64(text string) []byte {
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	if err != nil || strings.ContainsAny(text, "\r\n") {
		return nil
	}
	return b
}

// parseObject parses data as a single UTF-8 JSON object. It returns nil if data is
// invalid or any object in it repeats a name. With a repeated name, the issuer may have
// checked a different value than the one used here.
func parseObject(data []byte) (o object) {
	newDecoder := func() *json.Decoder {
		d := json.NewDecoder(bytes.NewReader(data))
		d.UseNumber()
		return d
	}
	if !utf8.Valid(data) || !json.Valid(data) || !uniqueNames(newDecoder()) || newDecoder().Decode(&o) != nil {
		return nil
	}
	return o
}

// uniqueNames consumes one valid JSON value and reports whether no object in it repeats
// a name.
func uniqueNames(d *json.Decoder) bool {
	open, err := d.Token()
	if !is[json.Delim](open) {
		return err == nil
	}
	for seen := map[json.Token]bool{}; d.More(); {
		if open == json.Delim('{') {
			name, err := d.Token()
			if err != nil || seen[name] {
				return false
			}
			seen[name] = true
		}
		if !uniqueNames(d) {
			return false
		}
	}
	_, err = d.Token()
	return err == nil
}
