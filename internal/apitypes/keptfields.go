package apitypes

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"strings"

	"praetor/catalog"
)

// KeptFields are pass-through service fields: Praetor stores and returns them but does
// not interpret them. Each is stored as JSON in the service's metadata, under the key
// catalog.PassthroughMetaPrefix plus its name. The log, snapshots and anti-entropy already handle
// metadata, so a new field changes no format, and older servers preserve it.
//
// To add a field, declare it here with the tag `json:",omitempty"`, and follow
// "Add a service field" in CONTRIBUTING.md.
type KeptFields struct {
	meshFields
}

// meshFields holds the service fields of features that Praetor does not implement,
// mainly the service mesh. They have no effect, but are stored and returned as
// registered. Each field is either empty or compact JSON.
type meshFields struct {
	Proxy      json.RawMessage `json:",omitempty"`
	Connect    json.RawMessage `json:",omitempty"`
	SocketPath json.RawMessage `json:",omitempty"`
	Locality   json.RawMessage `json:",omitempty"`
	Ports      json.RawMessage `json:",omitempty"`
}

// IsMeshField reports whether the kept field with this name belongs to the service mesh.
func IsMeshField(name string) bool {
	_, ok := fieldsOf(reflect.TypeFor[meshFields]())[name]
	return ok
}

// keptFieldTargets returns decoding targets that store a request's kept fields in meta.
func keptFieldTargets(meta *map[string]string) Fields {
	f := metaFields[KeptFields](meta)
	f["AI"] = Unsupported
	return f
}

// metaFields returns a decoding target in meta for each field of the struct T.
func metaFields[T any](meta *map[string]string) Fields {
	t, f := reflect.TypeFor[T](), Fields{}
	for name, index := range fieldsOf(t) {
		f[name] = &metaField{meta, name, t.FieldByIndex(index).Type}
	}
	return f
}

// metaField decodes one field into the service's metadata.
type metaField struct {
	meta *map[string]string
	name string
	typ  reflect.Type
}

// UnmarshalJSON checks the value against the field's type, and stores it unless it is empty.
func (f *metaField) UnmarshalJSON(b []byte) error {
	if IsMeshField(f.name) {
		if isEmpty(b) {
			return nil
		}
	} else {
		v := reflect.New(f.typ)
		if err := decodeValue(b, v.Elem()); err != nil || v.Elem().IsZero() {
			return err
		}
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, b); err != nil {
		return err
	}
	if *f.meta == nil {
		*f.meta = map[string]string{}
	}
	(*f.meta)[catalog.PassthroughMetaPrefix+f.name] = strings.ToValidUTF8(compact.String(), "\ufffd")
	return nil
}

// FromMeta splits stored metadata into the user's own entries and the kept fields. An
// entry for a kept field stays in userMeta if its name is unknown or its value has the
// wrong type. FromMeta does not modify meta, and allocates only if it finds a kept
// field.
func FromMeta(meta map[string]string) (userMeta map[string]string, kept KeptFields) {
	return splitMeta[KeptFields](meta)
}

// splitMeta is FromMeta for the fields of any struct T.
func splitMeta[T any](meta map[string]string) (userMeta map[string]string, kept T) {
	var found *T
	for key, value := range meta {
		name, ok := strings.CutPrefix(key, catalog.PassthroughMetaPrefix)
		if !ok {
			continue
		}
		index, ok := fieldsOf(reflect.TypeFor[T]())[name]
		if !ok {
			continue
		}
		if found == nil {
			found, userMeta = new(T), maps.Clone(meta)
		}
		field := reflect.ValueOf(found).Elem().FieldByIndex(index)
		if json.Unmarshal([]byte(value), field.Addr().Interface()) != nil {
			field.SetZero()
			continue
		}
		delete(userMeta, key)
	}
	if found == nil {
		return meta, kept
	}
	return userMeta, *found
}
