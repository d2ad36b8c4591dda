package filter

import (
	"fmt"
	"reflect"
	"slices"
)

// Of builds the schema for a struct type or a pointer to one. The schema contains every
// field under its Go name, except those listed in omit. Of panics if a field has a type
// that filters do not support.
func Of[T any](omit ...string) Schema[T] {
	t := reflect.TypeFor[T]()
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	schema := Schema[T]{}
	for name, field := range structSchema(t, omit...) {
		schema[name] = nested(func(v T) reflect.Value { return reflect.Indirect(reflect.ValueOf(v)) }, field)
	}
	return schema
}

// structSchema is like Of for a struct type that is known only at run time.
func structSchema(t reflect.Type, omit ...string) Schema[reflect.Value] {
	schema := Schema[reflect.Value]{}
	for i := range t.NumField() {
		if f := t.Field(i); !slices.Contains(omit, f.Name) {
			schema[f.Name] = fieldOfType(f.Type, func(v reflect.Value) reflect.Value { return v.Field(i) })
		}
	}
	return schema
}

// fieldOfType returns a Field for a value of type t that is read by get.
func fieldOfType(t reflect.Type, get func(reflect.Value) reflect.Value) Field[reflect.Value] {
	switch t.Kind() {
	case reflect.String:
		return Text(func(v reflect.Value) string { return get(v).String() })
	case reflect.Int:
		return Number(func(v reflect.Value) int { return int(get(v).Int()) })
	case reflect.Uint8, reflect.Uint16:
		return Number(func(v reflect.Value) int { return int(get(v).Uint()) })
	case reflect.Bool:
		return Bool(func(v reflect.Value) bool { return get(v).Bool() })
	case reflect.Struct:
		return Struct(get, structSchema(t))
	case reflect.Slice:
		return Texts(func(v reflect.Value) []string { list, _ := reflect.TypeAssert[[]string](get(v)); return list })
	case reflect.Map:
		if t == reflect.TypeFor[map[string]string]() {
			return Map(func(v reflect.Value) map[string]string {
				return get(v).Interface().(map[string]string)
			}, Text(Itself))
		}
		identity := func(v reflect.Value) reflect.Value { return v }
		return Map(func(v reflect.Value) map[string]reflect.Value {
			return mapValues(get(v))
		}, fieldOfType(t.Elem(), identity))
	}
	panic(fmt.Sprintf("filter: a field of type %v cannot be selected", t))
}

// mapValues returns the entries of m, which must be a map with string keys.
func mapValues(m reflect.Value) map[string]reflect.Value {
	values := make(map[string]reflect.Value, m.Len())
	for i := m.MapRange(); i.Next(); {
		values[i.Key().String()] = i.Value()
	}
	return values
}
