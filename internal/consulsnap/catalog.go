package consulsnap

import (
	"encoding/json"
	"strings"
	"time"
	"unicode/utf8"

	"praetor/catalog"
)

// node holds what the import needs to know about a node beyond its catalog row.
type node struct {
	name     string // spelled as in its first registration
	wasAgent bool   // it was a gossip member of the old cluster
}

// readCatalog imports the nodes, then their services, then the checks of both.
func (r *reader) readCatalog() {
	var all []fields
	for _, record := range r.records[registerKind] {
		f := decode(record)
		name := f.str("Node")
		if r.skipForeign(f, name) {
			continue
		}
		all = append(all, f)
		n := r.nodes[strings.ToLower(name)]
		if n == nil {
			n = &node{name: name}
			r.nodes[strings.ToLower(name)] = n
		}
		n.wasAgent = n.wasAgent || f.nested("Check").str("CheckID") == catalog.SerfHealth
	}
	for _, read := range []func(*node, fields){r.readNode, r.readService, r.readCheck} {
		for _, f := range all {
			read(r.nodes[strings.ToLower(f.str("Node"))], f)
		}
	}
}

// register applies a registration to the catalog, and records a note if it is rejected.
func (r *reader) register(what, name string, reg catalog.Registration) {
	err := r.catalog.Apply(r.index, catalog.Command{Op: catalog.OpRegister, Registration: reg})
	if err != nil {
		r.note(name, "%s left out: %v", what, err)
	}
}

func (r *reader) readNode(n *node, f fields) {
	if f.nested("Service") != nil || f.nested("Check") != nil {
		return // a service or check record; the node has a record of its own
	}
	meta := f.stringMap("NodeMeta")
	if n.wasAgent {
		if meta == nil {
			meta = map[string]string{}
		}
		meta[ImportedMetaKey] = "consul"
		r.note(n.name, "node of an agent that has not migrated yet: its services keep their last state until it does")
	}
	r.register("node", n.name, catalog.Registration{Node: catalog.Node{
		ID: f.str("ID"), Node: n.name, Address: f.str("Address"), Datacenter: f.str("Datacenter"),
		TaggedAddresses: f.stringMap("TaggedAddresses"), Meta: meta,
	}})
}

func (r *reader) readService(n *node, f fields) {
	s := f.nested("Service")
	if s == nil || n.wasAgent && s.str("ID") == "consul" { // the consul service of an old server
		return
	}
	id := s.str("ID")
	if s.str("Kind") != "" || s.nested("Connect").boolean("Native") {
		r.note(id, "service of a mesh imported as a plain service")
	}
	service := catalog.Service{
		Kind: s.str("Kind"), ID: id, Service: s.str("Service"), Tags: s.strs("Tags"), Address: s.str("Address"),
		Port: s.int("Port"), Meta: s.stringMap("Meta"), EnableTagOverride: s.boolean("EnableTagOverride"),
		Weights: catalog.Weights{Passing: 1, Warning: 1},
	}
	if w := s.nested("Weights"); w != nil {
		service.Weights = catalog.Weights{Passing: w.int("Passing"), Warning: w.int("Warning")}
	}
	for name := range s.nested("TaggedAddresses") { // unordered: fills a map
		if name == "consul-virtual" { // a service mesh address
			continue
		}
		if service.TaggedAddresses == nil {
			service.TaggedAddresses = map[string]catalog.ServiceAddress{}
		}
		a := s.nested("TaggedAddresses").nested(name)
		service.TaggedAddresses[name] = catalog.ServiceAddress{Address: a.str("Address"), Port: a.int("Port")}
	}
	r.register("service", id, catalog.Registration{
		Node: catalog.Node{Node: n.name}, SkipNodeUpdate: true, Service: &service,
	})
}

func (r *reader) readCheck(n *node, f fields) {
	c := f.nested("Check")
	id := c.str("CheckID")
	switch {
	case c == nil, id == catalog.SerfHealth && c.str("Status") == catalog.Passing:
		return
	case id == catalog.SerfHealth:
		id = FailedCheckID
		r.note(n.name, "node had failed: it stays unhealthy until its agent joins")
	}
	r.register("check", id, catalog.Registration{Node: catalog.Node{Node: n.name},
		SkipNodeUpdate: true, Checks: []catalog.Check{{
			Node: n.name, CheckID: id, Name: c.str("Name"), Status: c.str("Status"), Notes: c.str("Notes"),
			Output: truncate(c.str("Output"), catalog.MaxOutput), ServiceID: c.str("ServiceID"), Type: c.str("Type"),
			Interval: c.str("Interval"), Timeout: c.str("Timeout"),
			Definition: checkDefinitionJSON(c.nested("Definition")),
		}}})
}

// truncate shortens s to at most limit bytes without splitting a character.
func truncate(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}
	return s[:limit]
}

// checkDefinitionJSON returns the check definition used by external monitors, in the
// form that the HTTP API returns. Zero fields are omitted, and durations other than the
// TTL are formatted as strings.
func checkDefinitionJSON(f fields) string {
	out := map[string]any{}
	for name, v := range f { // unordered: fills a map
		switch {
		case !f.anySet(name):
		case name == "Interval", name == "Timeout", name == "DeregisterCriticalServiceAfter":
			out[name] = time.Duration(f.uint(name)).String()
		default:
			out[name] = v
		}
	}
	if len(out) == 0 {
		return ""
	}
	b, _ := json.Marshal(out) // cannot fail for strings, numbers, booleans, lists and maps
	return string(b)
}
