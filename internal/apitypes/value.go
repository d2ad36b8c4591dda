package apitypes

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strconv"
)

// decodeValue decodes valid JSON into v, which must be addressable. Unlike
// json.Unmarshal, it rejects unknown fields, counts elements before it allocates them
// and stops at the first error. It also accepts the forms that templates and HCL
// converters produce: 80.0 for 80, and a one-element list in place of an object.
func decodeValue(b []byte, v reflect.Value) error {
	target, kind := v.Addr().Interface(), v.Kind()
	if u, ok := target.(json.Unmarshaler); ok {
		return u.UnmarshalJSON(b)
	}
	if b[0] == '[' && (kind == reflect.Struct || kind == reflect.Map) {
		inner := bytes.Trim(b[1:len(b)-1], space)
		if n, _ := Count(b, 1); n == 1 && inner[0] == '{' {
			b = inner
		}
	}
	switch {
	case b[0] == 'n':
		return nil
	case kind == reflect.Pointer:
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		return decodeValue(b, v.Elem())
	case kind == reflect.Struct && b[0] == '{':
		return DecodeFields(b, target)
	case kind == reflect.Map && b[0] == '{':
		return decodeMap(b, v)
	case kind == reflect.Slice && b[0] == '[' && !isPlainStruct(v.Type().Elem()):
		return decodeList(b, v)
	case kind == reflect.String && b[0] == '"':
		v.SetString(unquote(b))
		return nil
	case kind == reflect.Int || kind == reflect.Uint8:
		if f, err := strconv.ParseFloat(string(b), 64); err == nil && f == float64(int32(f)) {
			if kind == reflect.Int {
				v.SetInt(int64(f))
				return nil
			} else if f == float64(uint8(f)) {
				v.SetUint(uint64(f))
				return nil
			}
		}
	}
	return json.Unmarshal(b, target)
}

// isPlainStruct reports whether t is a struct without its own decoder. In a list, it may
// have unknown fields, because clients send whole policies where a token links to them.
func isPlainStruct(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && !reflect.PointerTo(t).Implements(reflect.TypeFor[json.Unmarshaler]())
}

// decodeList replaces the slice v with the list b.
func decodeList(b []byte, v reflect.Value) error {
	n, err := Count(b, MaxElements)
	if err != nil && v.Type().Elem().Kind() != reflect.Uint8 {
		return err
	}
	v.Set(reflect.MakeSlice(v.Type(), n, n))
	i := 0
	for _, value := range Elements(b) {
		if err := decodeValue(value, v.Index(i)); err != nil {
			return err
		}
		i++
	}
	return nil
}

// decodeMap adds the members of the object b to the map v.
func decodeMap(b []byte, v reflect.Value) error {
	n, err := Count(b, MaxElements)
	if err != nil {
		return err
	}
	if v.IsNil() {
		v.Set(reflect.MakeMapWithSize(v.Type(), n))
	}
	key, elem := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
	for name, value := range Elements(b) {
		elem.SetZero()
		if err := decodeValue(value, elem); err != nil {
			return err
		}
		key.SetString(unquote(name))
		v.SetMapIndex(key, elem)
	}
	return nil
}
