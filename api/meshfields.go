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

// appendKept appends the fields that are set, each after a comma.
func appendKept(b []byte, m apitypes.KeptFields) []byte {
	object, _ := json.Marshal(withObjects(m)) // FromMeta returns only valid JSON
	return append(append(b, ','), object[1:len(object)-1]...)
}

// warnOfMesh tells the client which fields of its service have no effect.
func (c *call) warnOfMesh(meta map[string]string) {
	var names []string
	for key := range meta {
		if name, ok := strings.CutPrefix(key, catalog.KeptField); ok {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		slices.Sort(names)
		c.warn("kept without effect, as there is no service mesh here: " + strings.Join(names, ", "))
	}
}
