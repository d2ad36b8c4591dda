package api

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"unicode"

	"praetor/catalog"
	"praetor/internal/lib/textfile"
)

// maxJSON limits the length of a JSON body, in bytes.
const maxJSON = 1 << 20

// decode reads the request's body into v, which is one of the types that
// implement UnmarshalJSON with apitypes.DecodeFields.
func (c *call) decode(v json.Unmarshaler) error {
	b, err := c.body(maxJSON)
	if err != nil {
		return err
	}
	return unmarshal(b, v)
}

// decodeOptional is like decode, but the body may be empty. Then v stays as it is.
// An empty body is fine even without Content-Length: 0.
func (c *call) decodeOptional(v json.Unmarshaler) error {
	b, err := c.body(maxJSON)
	if err != nil || len(b) == 0 {
		return err
	}
	return unmarshal(b, v)
}

func unmarshal(b []byte, v json.Unmarshaler) error {
	if text, err := textfile.UTF8(b); err == nil { // a body is often a file that an editor has saved
		b = text
	}
	if err := json.Unmarshal(b, v); err != nil {
		var syntax *json.SyntaxError
		if errors.As(err, &syntax) {
			return Invalidf("Request decode failed at byte %d: %v", syntax.Offset, err)
		}
		return Invalidf("Request decode failed: %v", err)
	}
	return nil
}

// Notes and outputs are shown on terminals, and DNS answers with addresses. So
// nothing that is registered may contain control characters. The check is here
// and not in the stores, because they may hold values that earlier releases
// accepted.

// checkLine refuses control characters.
func checkLine(field, text string) error {
	if strings.ContainsFunc(text, unicode.IsControl) {
		return Invalidf("%s %.100q has a control character", field, text)
	}
	return nil
}

// checkLines refuses control characters other than line ends and tabs.
func checkLines(field, text string) error {
	return checkLine(field, strings.NewReplacer("\r", "", "\n", "", "\t", "").Replace(text))
}

// checkMeta refuses control characters in the values of metadata. The stores
// check the keys.
func checkMeta(meta map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(meta)) {
		if err := checkLines("Value of metadata", meta[key]); err != nil {
			return err
		}
	}
	return nil
}

// checkAddresses refuses control characters in the addresses of a service.
func checkAddresses(address string, tagged map[string]catalog.ServiceAddress) error {
	for _, tag := range slices.Sorted(maps.Keys(tagged)) {
		address += tagged[tag].Address
	}
	return checkLine("Address", address)
}
