package api

import (
	"encoding/json"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/apitypes"
)

var emptyObject = json.RawMessage("{}")

// withMeshDefaults returns the fields with an empty Proxy and Connect in the place of
// none. They are pointers in Consul's Go client, which programs follow unchecked.
func withMeshDefaults(m apitypes.KeptFields) apitypes.KeptFields {
	if m.Proxy == nil {
		m.Proxy = emptyObject
	}
	if m.Connect == nil {
		m.Connect = emptyObject
	}
	return m
}

// appendKeptFields appends the kept fields that are set, each after a comma. It is the
// slow path of appendService, for a service that has such fields.
func appendKeptFields(b []byte, m apitypes.KeptFields) []byte {
	object, _ := json.Marshal(withMeshDefaults(m)) // cannot fail: the fields were decoded from JSON
	return append(append(b, ','), object[1:len(object)-1]...)
}

// warnAboutMeshFields tells the client which fields of its service have no effect.
func (c *call) warnAboutMeshFields(meta map[string]string) {
	var names []string
	for key := range meta {
		if name, ok := strings.CutPrefix(key, catalog.KeptField); ok && apitypes.IsMeshField(name) {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		slices.Sort(names)
		c.warn("kept without effect, as there is no service mesh here: " + strings.Join(names, ", "))
	}
}
