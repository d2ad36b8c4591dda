package acl

import (
	"maps"

	"praetor/catalog"
)

// Requests to read every node and every service, whatever their names.
var (
	AllNodes    = Request{Resource: Node, Access: Read, Tree: true}
	AllServices = Request{Resource: Service, Access: Read, Tree: true}
)

// MayReadNode reports whether the caller may read a node.
func (c *Caller) MayReadNode(n *catalog.Node) bool { return c.May(Node.Read(n.Node)) }

// MayReadService reports whether the caller may read a service.
func (c *Caller) MayReadService(s *catalog.Service) bool { return c.May(Service.Read(s.Service)) }

// MayReadInstance reports whether the caller may read both a service instance and its
// node.
func (c *Caller) MayReadInstance(i catalog.Instance) bool {
	return c.MayReadNode(i.Node) && c.MayReadService(i.Service)
}

// MayReadCheck reports whether the caller may read a check in the catalog.
func (c *Caller) MayReadCheck(check *catalog.Check) bool {
	return c.May(Node.Read(check.Node)) && (check.ServiceID == "" || c.May(Service.Read(check.ServiceName)))
}

// CheckOwnerRequest returns a request for access a to the service or node that owns a check.
func CheckOwnerRequest(check *catalog.Check, a Access) Request {
	if check.ServiceID == "" {
		return Request{Resource: Node, Access: a, Name: check.Node}
	}
	return Request{Resource: Service, Access: a, Name: check.ServiceName}
}

// RequireRegister returns an error unless the caller may write everything that a
// registration adds to or replaces in the catalog.
func (c *Caller) RequireRegister(cat *catalog.State, r catalog.Registration) error {
	if c == nil {
		return nil
	}
	r = r.Normalize()
	node, rows := r.Node.Node, cat.Txn()
	var required []Request
	if changesNode(rows.Node(node, ""), r) {
		required = append(required, Node.Write(node))
		if renamed, _ := cat.NodeByID(r.Node.ID, nil); renamed != nil {
			required = append(required, Node.Write(renamed.Node))
		}
	}
	if r.Service != nil {
		required = append(required, Service.Write(r.Service.Service))
		if old := rows.Service(node, r.Service.ID); old != nil {
			required = append(required, Service.Write(old.Service))
		}
	}
	for _, check := range r.Checks {
		if old := rows.Check(node, check.CheckID); old != nil {
			required = append(required, CheckOwnerRequest(old, Write))
		}
		switch s := rows.Service(node, check.ServiceID); {
		case check.CheckID == catalog.SerfHealth: // affects the whole node, whichever service it names
			required = append(required, Node.Write(node))
		case s != nil:
			required = append(required, Service.Write(s.Service))
		case r.Service == nil || r.Service.ID != check.ServiceID:
			required = append(required, Node.Write(node))
		}
	}
	if len(required) == 0 { // a no-op registration would still grow the log
		required = append(required, Node.Write(node))
	}
	return c.Require(required...)
}

// changesNode reports whether a registration adds or changes its node.
func changesNode(old *catalog.Node, r catalog.Registration) bool {
	if old == nil || r.SkipNodeUpdate {
		return old == nil
	}
	n := r.Node
	changesID := n.ID != "" && n.ID != old.ID
	return changesID || n.Address != old.Address || n.Datacenter != old.Datacenter ||
		!maps.Equal(n.TaggedAddresses, old.TaggedAddresses) || !maps.Equal(n.Meta, old.Meta)
}

// RequireDeregister returns an error unless the caller may write the node, the service
// being removed, or the service that owns the check being removed.
func (c *Caller) RequireDeregister(cat *catalog.State, d catalog.Deregistration) error {
	required := Node.Write(d.Node)
	if c.May(required) {
		return nil
	}
	if s := cat.Txn().Service(d.Node, d.ServiceID); s != nil {
		required = Service.Write(s.Service)
	} else if check := cat.Check(d.Node, d.CheckID); check != nil && d.ServiceID == "" {
		required = CheckOwnerRequest(check, Write)
	}
	return c.Require(required)
}
