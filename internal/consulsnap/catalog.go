package consulsnap

import (
	"encoding/json"
	"maps"
	"strings"
	"time"
	"unicode/utf8"

	"praetor/catalog"
)

// node is what is known of a node beside the catalog.
type node struct {
	name  string // as it was registered first
	agent bool   // it was a member of the old cluster
}

// readCatalog takes the nodes over, then their services, then the checks of both.
func (r *reader) readCatalog() {
	var all []fields
	for _, record := range r.records[registerKind] {
		f := decode(record)
		name := f.text("Node")
		if r.elsewhere(f, name) {
			continue
		}
		all = append(all, f)
		n := r.nodes[strings.ToLower(name)]
		if n == nil {
			n = &node{name: name}
			r.nodes[strings.ToLower(name)] = n
		}
		n.agent = n.agent || f.inner("Check").text("CheckID") == catalog.SerfHealth
	}
	for _, take := range []func(*node, fields){r.readNode, r.readService, r.readCheck} {
		for _, f := range all {
			take(r.nodes[strings.ToLower(f.text("Node"))], f)
		}
	}
}

// register writes into the catalog, and notes what that refuses.
func (r *reader) register(what, name string, reg catalog.Registration) {
	err := r.catalog.Apply(r.index, catalog.Command{Op: catalog.OpRegister, Registration: reg})
	if err != nil {
		r.note(name, "%s left out: %v", what, err)
	}
}

func (r *reader) readNode(n *node, f fields) {
	if f.inner("Service") != nil || f.inner("Check") != nil {
		return // the node is there: it has a record of its own
	}
	meta := f.pairs("NodeMeta")
	if n.agent {
		meta = maps.Clone(meta)
		if meta == nil {
			meta = map[string]string{}
		}
		meta[Imported] = "consul"
		r.note(n.name, "node of an agent that has yet to move: until then its services keep their last state")
	}
	r.register("node", n.name, catalog.Registration{Node: catalog.Node{
		ID: f.text("ID"), Node: n.name, Address: f.text("Address"), Datacenter: f.text("Datacenter"),
		TaggedAddresses: f.pairs("TaggedAddresses"), Meta: meta,
	}})
}

func (r *reader) readService(n *node, f fields) {
	s := f.inner("Service")
	if s == nil || n.agent && s.text("ID") == "consul" { // an old server
		return
	}
	id := s.text("ID")
	if s.text("Kind") != "" || s.inner("Connect").flag("Native") {
		r.note(id, "service of a mesh taken over as a plain one")
	}
	service := catalog.Service{
		Kind: s.text("Kind"), ID: id, Service: s.text("Service"), Tags: s.texts("Tags"), Address: s.text("Address"),
		Port: s.int("Port"), Meta: s.pairs("Meta"), EnableTagOverride: s.flag("EnableTagOverride"),
		Weights: catalog.Weights{Passing: 1, Warning: 1},
	}
	if w := s.inner("Weights"); w != nil {
		service.Weights = catalog.Weights{Passing: w.int("Passing"), Warning: w.int("Warning")}
	}
	for name := range s.inner("TaggedAddresses") { // unordered: fills a map
		if name == "consul-virtual" { // leads into the mesh
			continue
		}
		if service.TaggedAddresses == nil {
			service.TaggedAddresses = map[string]catalog.ServiceAddress{}
		}
		a := s.inner("TaggedAddresses").inner(name)
		service.TaggedAddresses[name] = catalog.ServiceAddress{Address: a.text("Address"), Port: a.int("Port")}
	}
	r.register("service", id, catalog.Registration{Node: catalog.Node{Node: n.name}, SkipNodeUpdate: true, Service: &service})
}

func (r *reader) readCheck(n *node, f fields) {
	c := f.inner("Check")
	id := c.text("CheckID")
	switch {
	case c == nil, id == catalog.SerfHealth && c.text("Status") == catalog.Passing:
		return
	case id == catalog.SerfHealth:
		id = FailedCheck
		r.note(n.name, "node had failed: it stays unhealthy until its agent joins")
	}
	r.register("check", id, catalog.Registration{Node: catalog.Node{Node: n.name}, SkipNodeUpdate: true, Checks: []catalog.Check{{
		Node: n.name, CheckID: id, Name: c.text("Name"), Status: c.text("Status"), Notes: c.text("Notes"),
		Output: cut(c.text("Output"), catalog.MaxOutput), ServiceID: c.text("ServiceID"), Type: c.text("Type"),
		Interval: c.text("Interval"), Timeout: c.text("Timeout"), Definition: definition(c.inner("Definition")),
	}}})
}

// cut shortens a text to so many bytes, at the end of a character.
func cut(s string, most int) string {
	if len(s) <= most {
		return s
	}
	for most > 0 && !utf8.RuneStart(s[most]) {
		most--
	}
	return s[:most]
}

// definition returns what a monitor outside of the cluster is to do, as the HTTP API
// shows it: what is zero is left out, and times are texts, but for the TTL.
func definition(f fields) string {
	shown := map[string]any{}
	for name, v := range f { // unordered: fills a map
		switch {
		case !f.any(name):
		case name == "Interval", name == "Timeout", name == "DeregisterCriticalServiceAfter":
			shown[name] = time.Duration(f.count(name)).String()
		default:
			shown[name] = v
		}
	}
	if len(shown) == 0 {
		return ""
	}
	b, _ := json.Marshal(shown) // of texts, numbers, booleans, lists and maps
	return string(b)
}
