package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"unicode"

	"praetor/catalog"
	"praetor/internal/apitypes"
	"praetor/internal/lib/textfile"
)

// maxJSONBytes limits the length of a JSON request body.
const maxJSONBytes = 1 << 20

// decode decodes the request body into v, whose UnmarshalJSON method uses
// apitypes.DecodeFields. For a struct without such a method, see into.
func (c *call) decode(v json.Unmarshaler) error {
	b, err := c.body(maxJSONBytes)
	if err != nil {
		return err
	}
	return unmarshal(b, v)
}

// decodeOptional is like decode, but leaves v unchanged if the body is empty. An empty
// body is accepted even without Content-Length: 0.
func (c *call) decodeOptional(v json.Unmarshaler) error {
	b, err := c.body(maxJSONBytes)
	if err != nil || len(b) == 0 {
		return err
	}
	return unmarshal(b, v)
}

func unmarshal(b []byte, v json.Unmarshaler) error {
	if text, err := textfile.ToUTF8(b); err == nil { // bodies are often files saved by a text editor
		b = text
	}
	if err := json.Unmarshal(b, v); err != nil {
		if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
			return Invalidf("Request decode failed at byte %d: %v", syntax.Offset, err)
		}
		return Invalidf("Request decode failed: %v", err)
	}
	return nil
}

// An object decodes a JSON object into dst with apitypes.DecodeFields.
type object struct {
	dst   any
	extra []apitypes.Fields
}

// into returns the decoder for an object that may have the fields of the struct that dst
// points to, and those in extra.
func into(dst any, extra ...apitypes.Fields) *object { return &object{dst, extra} }

// UnmarshalJSON accepts the same field spellings as Consul.
func (o *object) UnmarshalJSON(b []byte) error { return apitypes.DecodeFields(b, o.dst, o.extra...) }

// strictList decodes a list of at most limit objects, which may have the fields of T and
// those in extra.
type strictList[T any] struct {
	dst   *[]T
	limit int
	extra apitypes.Fields
}

// UnmarshalJSON decodes each element with apitypes.DecodeFields.
func (l *strictList[T]) UnmarshalJSON(b []byte) error {
	if b[0] != '[' {
		*l.dst = []T{}
		return json.Unmarshal(b, &[]T{}) // accepts only null
	}
	n, err := apitypes.Count(b, l.limit)
	if err != nil {
		return err
	}
	list := make([]T, 0, n)
	for _, item := range apitypes.Elements(b) {
		list = list[:len(list)+1]
		if err := apitypes.DecodeFields(item, &list[len(list)-1], l.extra); err != nil {
			return err
		}
	}
	*l.dst = list
	return nil
}

// Registered data must not contain control characters, because notes and outputs are
// displayed on terminals and addresses appear in DNS responses. The check is here
// rather than in the catalog, which may hold values that earlier releases accepted.

// checkSingleLine rejects text that contains control characters.
func checkSingleLine(field, text string) error {
	if strings.ContainsFunc(text, unicode.IsControl) {
		return Invalidf("%s %.100q contains a control character", field, text)
	}
	return nil
}

// checkMultiline is like checkSingleLine, but allows line breaks and tabs.
func checkMultiline(field, text string) error {
	return checkSingleLine(field, removeLayout.Replace(text))
}

var removeLayout = strings.NewReplacer("\r", "", "\n", "", "\t", "")

// checkMeta rejects control characters in metadata values. The catalog validates the
// keys.
func checkMeta(meta map[string]string) error {
	for _, key := range slices.Sorted(maps.Keys(meta)) {
		if err := checkMultiline("Metadata value", meta[key]); err != nil {
			return err
		}
	}
	return nil
}

// checkAddresses rejects control characters in a service's addresses.
func checkAddresses(address string, tagged map[string]catalog.ServiceAddress) error {
	err := checkSingleLine("Address", address)
	for _, tag := range slices.Sorted(maps.Keys(tagged)) {
		err = cmp.Or(err, checkSingleLine("Address", tagged[tag].Address))
	}
	return err
}
