package api

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/apitypes"
)

func toAPINode(node *catalog.Node) Node {
	n := Node(*node)
	n.TaggedAddresses, n.Meta = orEmptyMap(n.TaggedAddresses), orEmptyMap(n.Meta)
	return n
}

func toAPIService(svc *catalog.Service) Service {
	meta, kept := apitypes.FromMeta(svc.Meta)
	return Service{
		Kind: svc.Kind, ID: svc.ID, Service: svc.Service, Tags: orEmpty(svc.Tags), Address: svc.Address,
		TaggedAddresses: svc.TaggedAddresses, Meta: orEmptyMap(meta), Port: svc.Port, Weights: svc.Weights,
		EnableTagOverride: svc.EnableTagOverride, KeptFields: withMeshDefaults(kept),
		CreateIndex: svc.CreateIndex, ModifyIndex: svc.ModifyIndex,
	}
}

func toCatalogService(i catalog.Instance) CatalogService {
	n, s := i.Node, i.Service
	meta, kept := apitypes.FromMeta(s.Meta)
	return CatalogService{
		ID: n.ID, Node: n.Node, Address: n.Address, Datacenter: n.Datacenter,
		TaggedAddresses: orEmptyMap(n.TaggedAddresses), NodeMeta: orEmptyMap(n.Meta),
		ServiceKind: s.Kind, ServiceID: s.ID, ServiceName: s.Service, ServiceTags: orEmpty(s.Tags),
		ServiceAddress: s.Address, ServiceTaggedAddresses: s.TaggedAddresses,
		ServiceWeights: s.Weights, ServiceMeta: orEmptyMap(meta), ServicePort: s.Port,
		ServiceEnableTagOverride: s.EnableTagOverride,
		ServiceProxy:             kept.Proxy, ServiceConnect: kept.Connect,
		ServiceSocketPath: kept.SocketPath, ServiceLocality: kept.Locality,
		CreateIndex: s.CreateIndex, ModifyIndex: s.ModifyIndex,
	}
}

func toAgentService(s *catalog.Service, datacenter string) AgentService {
	meta, kept := apitypes.FromMeta(s.Meta)
	return AgentService{
		Kind: s.Kind, ID: s.ID, Service: s.Service, Tags: orEmpty(s.Tags), Meta: orEmptyMap(meta), KeptFields: kept,
		Port: s.Port, Address: s.Address, TaggedAddresses: s.TaggedAddresses, Weights: s.Weights,
		EnableTagOverride: s.EnableTagOverride, Datacenter: datacenter,
	}
}

func toAPICheck(c *catalog.Check) Check {
	return Check{
		Node: c.Node, CheckID: c.CheckID, Name: c.Name, Status: c.Status,
		Notes: c.Notes, Output: c.Output,
		ServiceID: c.ServiceID, ServiceName: c.ServiceName, ServiceTags: orEmpty(c.ServiceTags),
		Type: c.Type, Interval: c.Interval, Timeout: c.Timeout, Definition: json.RawMessage(cmp.Or(c.Definition, "{}")),
		CreateIndex: c.CreateIndex, ModifyIndex: c.ModifyIndex,
	}
}

func toServiceEntry(i catalog.Instance) ServiceEntry {
	return ServiceEntry{
		Node: toAPINode(i.Node), Service: toAPIService(i.Service), Checks: mapSlice(i.Checks, toAPICheck),
	}
}

// mapSlice applies f to every element of in. The result is never nil, so an empty list
// is encoded as [] rather than null.
func mapSlice[A, B any](in []A, f func(A) B) []B {
	out := make([]B, len(in))
	for i, a := range in {
		out[i] = f(a)
	}
	return out
}

// filterSlice returns a new slice of the elements for which f returns true. The result
// is never nil.
func filterSlice[A any](in []A, f func(A) bool) []A {
	out := make([]A, 0, len(in))
	for _, a := range in {
		if f(a) {
			out = append(out, a)
		}
	}
	return out
}

func orEmpty(list []string) []string {
	if list == nil {
		return []string{}
	}
	return list
}

func orEmptyMap[V any](m map[string]V) map[string]V {
	if m == nil {
		return map[string]V{}
	}
	return m
}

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
