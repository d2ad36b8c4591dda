package apitypes

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"praetor/internal/lib/redact"
	"praetor/internal/lib/spelling"
)

// DecodeFields decodes a JSON object into v, which must point to a struct. The object
// may contain the struct's fields, under their JSON names, and the fields in extra.
// Every spelling that Consul has ever accepted is recognized, such as ServiceID,
// serviceId and service_id.
//
// An unknown field is an error, because ignoring a misspelled field could make a
// request delete or replace more than intended. If a field appears twice, the last
// value wins. null is treated as an empty object.
func DecodeFields(b []byte, v any, extra ...Fields) error {
	if string(b) == "null" { // Go and other languages encode a nil map or pointer as null
		return nil
	}
	dec := json.NewDecoder(bytes.NewReader(b))
	if t, err := dec.Token(); err != nil || t != json.Delim('{') {
		return fmt.Errorf("expected an object, got %.20s", redact.Strict(string(b)))
	}
	dst := decodeTarget{reflect.ValueOf(v).Elem(), extra}
	for dec.More() {
		token, err := dec.Token()
		if err != nil {
			return err
		}
		var value json.RawMessage
		if err := dec.Decode(&value); err != nil {
			return err
		}
		name := token.(string) // the tokenizer returns names as strings
		target, known := dst.find(name)
		switch ignored := dst.ignoredFields(); {
		case !known && ignored != nil:
			*ignored = append(*ignored, dst.unknownFieldError(name).Error())
			continue
		case !known:
			return dst.unknownFieldError(name)
		case target == Unsupported && ignored != nil && Unsupported.UnmarshalJSON(value) != nil:
			*ignored = append(*ignored, fmt.Sprintf("unsupported field %.40q", name))
			continue
		case target == nil || string(value) == "null": // null is the same as omitting the field
			continue
		}
		if err := decodeValue(value, target); err != nil {
			return wrapFieldError(name, err)
		}
	}
	return nil
}

// Fields describes JSON fields that the target struct lacks or that need custom
// decoding. Each value is a pointer to decode the field into, or nil to ignore the
// field. For example, indexes are ignored because clients send them back with objects
// that they have read.
type Fields map[string]any

// IgnoredFields collects a description of each unknown or unsupported field. If a
// Fields map has the key "*" with an *IgnoredFields value, DecodeFields records such
// fields there instead of rejecting them.
type IgnoredFields []string

func (d decodeTarget) ignoredFields() *IgnoredFields {
	for _, f := range d.extra {
		if ignored, ok := f["*"].(*IgnoredFields); ok {
			return ignored
		}
	}
	return nil
}

// commonFields lists the fields that every object may have.
var commonFields = Fields{
	"Namespace": Unsupported, "Partition": Unsupported, "PeerName": Unsupported,
	"Token": nil, "WriteRequest": nil, // accepted but ignored
}

// decodeTarget is the destination of a decoded JSON object.
type decodeTarget struct {
	v     reflect.Value
	extra []Fields // take precedence over the struct's own fields
}

// find returns the decoding target for a field name in any accepted spelling.
func (d decodeTarget) find(name string) (target any, known bool) {
	for _, f := range d.extra {
		if n, ok := matchKey(f, name); ok && n != "*" {
			return f[n], true
		}
	}
	fields := fieldsOf(d.v.Type())
	if n, ok := matchKey(fields, name); ok {
		return d.v.FieldByIndex(fields[n]).Addr().Interface(), true
	}
	n, ok := matchKey(commonFields, name)
	return commonFields[n], ok
}

// matchKey returns the key of m that name is a spelling of.
func matchKey[V any](m map[string]V, name string) (key string, ok bool) {
	if _, ok := m[name]; ok {
		return name, true
	}
	name = strings.ReplaceAll(name, "_", "")
	for key := range m {
		if strings.EqualFold(key, name) {
			return key, true
		}
	}
	return "", false
}

// structFields caches the results of fieldsOf, by type.
var structFields sync.Map

// fieldsOf maps the JSON names of a struct's fields, including those of embedded
// structs, to their reflect index sequences.
func fieldsOf(t reflect.Type) map[string][]int {
	if m, ok := structFields.Load(t); ok {
		return m.(map[string][]int)
	}
	m := map[string][]int{}
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); f.IsExported() && !f.Anonymous {
			m[cmp.Or(name, f.Name)] = f.Index
		}
	}
	structFields.Store(t, m)
	return m
}

// unknownFieldError returns the error for an unknown field. It suggests the most
// similar field name or, if none is close, lists all supported fields.
func (d decodeTarget) unknownFieldError(name string) error {
	known := map[string]bool{}
	for n := range fieldsOf(d.v.Type()) {
		known[n] = true
	}
	for _, f := range d.extra {
		for n, target := range f {
			known[n] = target != nil && target != Unsupported && n != "*"
		}
	}
	maps.DeleteFunc(known, func(_ string, supported bool) bool { return !supported })
	names := slices.Sorted(maps.Keys(known))
	hint := spelling.DidYouMean(FoldName(name), names, FoldName)
	if hint == "" {
		hint = ": expected " + strings.Join(names, ", ")
	}
	return fmt.Errorf("unknown field %.40q%s", name, hint)
}

// decodeValue is like json.Unmarshal, but rejects unknown fields.
func decodeValue(b []byte, target any) error {
	if _, isUnmarshaler := target.(json.Unmarshaler); isUnmarshaler || b[0] != '{' {
		return json.Unmarshal(b, target)
	}
	dec := json.NewDecoder(bytes.NewReader(b))
	dec.DisallowUnknownFields()
	err := dec.Decode(target)
	if err != nil {
		if name, ok := strings.CutPrefix(err.Error(), "json: unknown field "); ok {
			return fmt.Errorf("unknown field %.40s", name)
		}
	}
	return err
}

// FoldName returns the case-folded form of a field name, without underscores. It is the
// same for all spellings of the name.
func FoldName(name string) string {
	return strings.ToLower(strings.ReplaceAll(name, "_", ""))
}

// fieldError identifies an invalid field of a JSON object.
type fieldError struct {
	path   string // such as "Check.Interval"
	reason string
}

func (e *fieldError) Error() string { return e.path + ": " + e.reason }

// wrapFieldError prepends a field name to err's path.
func wrapFieldError(name string, err error) error {
	var inner *fieldError
	var typeErr *json.UnmarshalTypeError
	switch {
	case errors.As(err, &inner):
		return &fieldError{name + "." + inner.path, inner.reason}
	case errors.As(err, &typeErr):
		if typeErr.Field != "" {
			name += "." + typeErr.Field
		}
		return &fieldError{name, "expected " + jsonTypeName(typeErr.Type) + ", got " + typeErr.Value}
	}
	return &fieldError{name, err.Error()}
}

// jsonTypeName describes t in JSON terms, for error messages.
func jsonTypeName(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Int, reflect.Int64, reflect.Uint64:
		return "a whole number"
	case reflect.Slice:
		return "a list"
	}
	return "an object"
}

// Duration is a time.Duration that is encoded in JSON as a string such as "10s". When
// decoding, a number of nanoseconds is also accepted.
type Duration time.Duration

func (d Duration) String() string { return time.Duration(d).String() }

// MarshalJSON encodes the duration as a string.
func (d Duration) MarshalJSON() ([]byte, error) { return json.Marshal(d.String()) }

// UnmarshalJSON decodes a duration from a string or a number.
func (d *Duration) UnmarshalJSON(b []byte) error {
	var s string
	var n int64
	var f float64
	switch {
	case json.Unmarshal(b, &n) == nil:
		*d = Duration(n)
		return nil
	case json.Unmarshal(b, &f) == nil && math.Abs(f) < math.MaxInt64: // for example, 1e9
		*d = Duration(f)
		return nil
	case json.Unmarshal(b, &s) == nil && s == "":
		return nil
	}
	parsed, err := time.ParseDuration(s)
	if err != nil {
		return fmt.Errorf(`invalid duration %.40s, expected a value such as "10s"`, redact.Strict(string(b)))
	}
	*d = Duration(parsed)
	return nil
}

// unsupportedField is the decoding target for a field of a feature that Praetor does
// not implement. An empty value is accepted, since ignoring it loses nothing. Any other
// value is an error, so that the client learns that the field has no effect.
type unsupportedField struct{ _ byte }

// Unsupported is the decoding target for all unsupported fields. Such a field must be absent
// or empty.
var Unsupported = new(unsupportedField)

// UnmarshalJSON accepts only empty values, as defined by isEmpty.
func (*unsupportedField) UnmarshalJSON(b []byte) error {
	var v any
	if err := json.Unmarshal(b, &v); err != nil {
		return err
	}
	if !isEmpty(v) {
		return errors.New("is not supported by this version")
	}
	return nil
}

// isEmpty reports whether a JSON value is equivalent to an omitted field. An object is
// empty if all of its values are. This matters because clients send back services that
// they have read, and Consul returns {"Proxy": {"Mode": ""}} and {"Connect": {"Native":
// false}} for a service outside the mesh. The one exception is an empty sidecar object,
// which requests a sidecar.
func isEmpty(v any) bool {
	switch v := v.(type) {
	case map[string]any:
		for name, value := range v {
			if !isEmpty(value) || value != nil && FoldName(name) == "sidecarservice" {
				return false
			}
		}
		return true
	case []any:
		return len(v) == 0
	}
	return v == nil || v == "" || v == false || v == 0.0 || v == "default"
}
