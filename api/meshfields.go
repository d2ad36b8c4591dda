package api

import (
	"encoding/json"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/apitypes"
)

var emptyObject = json.RawMessage("{}")

// withMeshDefaults replaces a missing Proxy or Connect with an empty object. Both are
// pointers in Consul's Go client, and programs dereference them without a nil check.
func withMeshDefaults(kept apitypes.KeptFields) apitypes.KeptFields {
	if kept.Proxy == nil {
		kept.Proxy = emptyObject
	}
	if kept.Connect == nil {
		kept.Connect = emptyObject
	}
	return kept
}

// appendKeptFields appends the fields of kept that are set, each preceded by a comma.
// It is the slow path of appendService.
func appendKeptFields(b []byte, kept apitypes.KeptFields) []byte {
	object, _ := json.Marshal(withMeshDefaults(kept)) // cannot fail: the fields were decoded from JSON
	return append(append(b, ','), object[1:len(object)-1]...)
}

// warnAboutMeshFields warns the client about service mesh fields, which are stored but
// have no effect.
func (c *call) warnAboutMeshFields(meta map[string]string) {
	var names []string
	for key := range meta {
		if name, ok := strings.CutPrefix(key, catalog.PassthroughMetaPrefix); ok && apitypes.IsMeshField(name) {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		slices.Sort(names)
		c.warn("fields stored but not used, because Praetor has no service mesh: " + strings.Join(names, ", "))
	}
}
