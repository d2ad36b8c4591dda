package apitypes

import (
	"bytes"
	"encoding/json"
	"maps"
	"strings"

	"praetor/catalog"
)

// KeptFields are the fields of a service that belong to features which are not
// here, above all the service mesh. They have no effect, but they are data:
// whoever registers them gets them back. A field is "" or compact JSON.
type KeptFields struct {
	Proxy      json.RawMessage `json:",omitempty"`
	Connect    json.RawMessage `json:",omitempty"`
	SocketPath json.RawMessage `json:",omitempty"`
	Locality   json.RawMessage `json:",omitempty"`
	Ports      json.RawMessage `json:",omitempty"`
}

// meshNames are the fields' names, in the order of an answer.
var meshNames = []string{"Proxy", "Connect", "SocketPath", "Locality", "Ports"}

// field returns the field with one of meshNames.
func (m *KeptFields) field(name string) *json.RawMessage {
	switch name {
	case "Proxy":
		return &m.Proxy
	case "Connect":
		return &m.Connect
	case "SocketPath":
		return &m.SocketPath
	case "Locality":
		return &m.Locality
	}
	return &m.Ports
}

// The catalog keeps these fields in the service's metadata, under keys of their
// own. So every release can store them and pass them on.

// intoMeta returns the fields that a body may have. Their values go into the
// metadata.
func intoMeta(meta *map[string]string) Fields {
	f := Fields{"AI": Absent}
	for _, name := range meshNames {
		f[name] = &metaField{meta, catalog.KeptField + name}
	}
	return f
}

// metaField is where the value of one field goes.
type metaField struct {
	meta *map[string]string
	key  string
}

// UnmarshalJSON keeps a value that means something.
func (f *metaField) UnmarshalJSON(b []byte) error {
	var v any
	var compact bytes.Buffer
	if err := json.Unmarshal(b, &v); err != nil || empty(v) {
		return err
	}
	if err := json.Compact(&compact, b); err != nil {
		return err
	}
	if *f.meta == nil {
		*f.meta = map[string]string{}
	}
	(*f.meta)[f.key] = strings.ToValidUTF8(compact.String(), "\ufffd")
	return nil
}

// FromMeta separates the fields from the metadata.
func FromMeta(meta map[string]string) (own map[string]string, mesh KeptFields) {
	own = meta
	for _, name := range meshNames {
		value, ok := meta[catalog.KeptField+name]
		if !ok || !json.Valid([]byte(value)) {
			continue
		}
		if len(own) == len(meta) {
			own = maps.Clone(meta) // others read it
		}
		delete(own, catalog.KeptField+name)
		*mesh.field(name) = json.RawMessage(value)
	}
	return own, mesh
}
