package api

import (
	"net/http"
	"strings"

	"praetor/internal/address"
	"praetor/internal/header"
)

// TranslateAddresses wraps h, the user-facing handler of an agent in the given
// datacenter. In its responses, nodes and services in other datacenters have their WAN
// address and port, if they have one, as in DNS. TaggedAddresses is left unchanged.
func TranslateAddresses(datacenter string, h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r = r.WithContext(r.Context())
		r.Header = r.Header.Clone()
		r.Header.Set(header.Translate, datacenter)
		w.Header().Set("X-Consul-Translate-Addresses", "true")
		h.ServeHTTP(w, r)
	})
}

// translateResult translates the addresses in a handler's result if the client
// requested it. It may modify value. The decision is based on the datacenter whose
// catalog produced the result, not on each node's Datacenter field, which is stale
// after a rename.
func (c *call) translateResult(value any, datacenter string) any {
	if e, ok := value.(QueryExecution); ok {
		datacenter = e.Datacenter // the query may have failed over
	}
	if clientDC := c.r.Header.Get(header.Translate); clientDC == "" || strings.EqualFold(clientDC, datacenter) {
		return value
	}
	switch v := value.(type) {
	case []Node:
		for i := range v {
			translateNode(&v[i])
		}
	case *NodeServices:
		if v == nil {
			break
		}
		translateNode(v.Node)
		for id, s := range v.Services {
			translateService(&s)
			v.Services[id] = s
		}
	case NodeServiceList:
		if v.Node != nil {
			translateNode(v.Node)
		}
		for i := range v.Services {
			translateService(&v.Services[i])
		}
	case []CatalogService:
		for i := range v {
			translateCatalogService(&v[i])
		}
	case entryList:
		for i := range v {
			n, s := *v[i].Node, *v[i].Service // the originals belong to the store
			translateNode((*Node)(&n))
			wan := address.OfService(s.Address, s.Port, s.TaggedAddresses, true).Main
			s.Address, s.Port = wan.Address, wan.Port
			v[i].Node, v[i].Service = &n, &s
		}
	case QueryExecution:
		for i := range v.Nodes {
			translateNode(&v.Nodes[i].Node)
			translateService(&v.Nodes[i].Service)
		}
	}
	return value
}

// translateNode translates the address of a node in another datacenter.
func translateNode(n *Node) {
	n.Address = address.OfNode(n.Address, n.TaggedAddresses, true).Main.Address
}

// translateService translates the address of a service in another datacenter.
func translateService(s *Service) {
	wan := address.OfService(s.Address, s.Port, s.TaggedAddresses, true).Main
	s.Address, s.Port = wan.Address, wan.Port
}

func translateCatalogService(s *CatalogService) {
	wan := address.OfService(s.ServiceAddress, s.ServicePort, s.ServiceTaggedAddresses, true).Main
	s.Address = address.OfNode(s.Address, s.TaggedAddresses, true).Main.Address
	s.ServiceAddress, s.ServicePort = wan.Address, wan.Port
}
