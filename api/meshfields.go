package api

import (
	"encoding/json"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/apitypes"
)

var emptyObject = json.RawMessage("{}")

// withObjects returns the fields with an empty Proxy and Connect in the place of
// none. They are pointers in Consul's Go client, which programs follow unchecked.
func withObjects(m apitypes.KeptFields) apitypes.KeptFields {
	if m.Proxy == nil {
		m.Proxy = emptyObject
	}
	if m.Connect == nil {
		m.Connect = emptyObject
	}
	return m
}

// appendKept appends the kept fields that are set, each after a comma. It is the
// slow path of appendService, for a service that has such fields.
func appendKept(b []byte, m apitypes.KeptFields) []byte {
	object, _ := json.Marshal(withObjects(m)) // cannot fail: the fields were decoded from JSON
	return append(append(b, ','), object[1:len(object)-1]...)
}

// warnOfMesh tells the client which fields of its service have no effect.
func (c *call) warnOfMesh(meta map[string]string) {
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
