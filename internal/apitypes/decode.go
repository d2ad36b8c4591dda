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
	"strconv"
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
//
// Memory use is proportional to len(b), except that each of up to MaxElements objects
// in a list takes the size of its struct.
func DecodeFields(b []byte, v any, extra ...Fields) error {
	if b = bytes.Trim(b, space); string(b) == "null" { // Go and other languages encode a nil map or pointer as null
		return nil
	}
	if !json.Valid(b) || b[0] != '{' {
		return fmt.Errorf("expected an object, got %.20s", excerpt(b))
	}
	if _, depth := scanValue(b); depth > MaxDepth {
		return fmt.Errorf("objects and lists are nested more than %d levels deep", MaxDepth)
	}
	if _, err := Count(b, MaxElements); err != nil {
		return err
	}
	// Decode only the last value of each field. Otherwise, repeating a field would
	// multiply the limits.
	dst, members := decodeTarget{reflect.ValueOf(v).Elem(), extra}, make([]member, 0, 32)
	for quoted, value := range Elements(b) {
		name := unquote(quoted)
		key, target := dst.find(name)
		switch ignored := dst.ignoredFields(); {
		case key == "" && ignored == nil:
			return dst.unknownFieldError(name)
		case key == "" || target == Unsupported && ignored != nil && !isEmpty(value):
			ignored.add(dst, name, key != "")
		case target != nil && string(value) != "null": // null is the same as omitting the field
			members = append(slices.DeleteFunc(members, func(m member) bool { return m.key == key }),
				member{name, key, value, target})
		}
	}
	for _, m := range members {
		if err := decodeValue(m.value, reflect.ValueOf(m.target).Elem()); err != nil {
			return wrapFieldError(m.name, err)
		}
	}
	return nil
}

// A member is a field of a JSON object that is yet to be decoded.
type member struct {
	name, key string // as spelled in the object, and as declared
	value     []byte
	target    any
}

// excerpt returns the start of an invalid value for an error message, without secrets.
func excerpt(b []byte) string { return redact.Strict(string(b[:min(len(b), 4<<10)])) }

// Fields describes JSON fields that the target struct lacks or that need custom
// decoding. Each value is a pointer to decode the field into, or nil to ignore the
// field. For example, indexes are ignored because clients send them back with objects
// that they have read.
type Fields map[string]any

// IgnoredFields collects descriptions of the first few unknown or unsupported fields. If
// a Fields map has the key "*" with an *IgnoredFields value, DecodeFields records such
// fields there instead of rejecting them.
type IgnoredFields []string

func (f *IgnoredFields) add(dst decodeTarget, name string, known bool) {
	switch {
	case len(*f) == 8:
	case known:
		*f = append(*f, fmt.Sprintf("unsupported field %.40q", name))
	default:
		*f = append(*f, dst.unknownFieldError(name).Error())
	}
}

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

// find returns the declared name and the decoding target of a field name in any accepted
// spelling. The key is "" if the field is unknown.
func (d decodeTarget) find(name string) (key string, target any) {
	folded := strings.ReplaceAll(name, "_", "")
	for _, f := range d.extra {
		if key := matchKey(f, folded); key != "" && key != "*" {
			return key, f[key]
		}
	}
	fields := fieldsOf(d.v.Type())
	if key := matchKey(fields, folded); key != "" {
		return key, d.v.FieldByIndex(fields[key]).Addr().Interface()
	}
	key = matchKey(commonFields, folded)
	return key, commonFields[key]
}

// matchKey returns the key of m that equals name, ignoring case, or "".
func matchKey[V any](m map[string]V, name string) string {
	if _, ok := m[name]; ok {
		return name
	}
	for key := range m {
		if strings.EqualFold(key, name) {
			return key
		}
	}
	return ""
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
	return fmt.Errorf("unknown field %.40q%s", name, cmp.Or(hint, ": expected "+strings.Join(names, ", ")))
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
	if inner, ok := errors.AsType[*fieldError](err); ok {
		return &fieldError{name + "." + inner.path, inner.reason}
	}
	if typeErr, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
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
	if string(b) == `""` || string(b) == "null" {
		return nil
	}
	if json.Valid(b) && b[0] == '"' {
		if parsed, err := time.ParseDuration(unquote(b)); err == nil {
			*d = Duration(parsed)
			return nil
		}
	} else if n, err := strconv.ParseInt(string(b), 10, 64); err == nil {
		*d = Duration(n)
		return nil
	} else if f, err := strconv.ParseFloat(string(b), 64); err == nil && math.Abs(f) < math.MaxInt64 {
		// for example, 1e9
		*d = Duration(f)
		return nil
	}
	return fmt.Errorf(`invalid duration %.40s, expected a value such as "10s"`, excerpt(b))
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
	if !isEmpty(b) {
		return errors.New("is not supported by this version")
	}
	return nil
}

// isEmpty reports whether a JSON value is equivalent to an omitted field. An object is
// empty if all of its values are. This matters because clients send back services that
// they have read, and Consul returns {"Proxy": {"Mode": ""}} and {"Connect": {"Native":
// false}} for a service outside the mesh. The one exception is an empty sidecar object,
// which requests a sidecar.
func isEmpty(b []byte) bool {
	switch b[0] {
	case '{', '[':
		for name, value := range Elements(b) {
			if name == nil || !isEmpty(value) || value[0] != 'n' && FoldName(unquote(name)) == "sidecarservice" {
				return false
			}
		}
		return true
	case '"':
		return len(b) == 2 || string(b) == `"default"`
	}
	return b[0] == 'n' || b[0] == 'f' || len(bytes.Trim(b, "-0.")) == 0
}
