package catalog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"praetor/internal/lib/radix"
)

// Reasons for rejecting a command. Every error from Apply and Validate wraps one of
// them.
var (
	ErrInvalid  = errors.New("invalid registration")    // invalid regardless of the state
	ErrConflict = errors.New("registration conflicts")  // another live node has this name or ID
	ErrUnknown  = errors.New("unknown node or service") // a check's node or service is not registered
)

// register adds or updates a node, a service and checks. It validates everything before
// the first write.
func (t *Txn) register(r Registration) error {
	r = r.Normalize()
	if err := r.Validate(); err != nil {
		return err
	}
	change, err := t.planNodeChange(r)
	if err != nil {
		return fmt.Errorf("register node %q: %w", r.Node.Node, err)
	}
	if err := t.requireCheckServices(r); err != nil {
		return err
	}
	node := foldName(r.Node.Node)
	if change.oldName != "" {
		renamesNode.Hit()
		t.removeNode(change.oldName)
	}
	if change.node != nil {
		t.putNode(change.node)
	}
	n, _ := t.nodes.Get(node)
	if r.Service != nil {
		t.registerService(node, *r.Service)
	}
	for _, c := range r.Checks {
		t.registerCheck(n, c)
	}
	if r.Service != nil {
		t.relabelChecks(n, r.Service.ID)
	}
	return nil
}

// A nodeChange describes how a registration changes the nodes table.
type nodeChange struct {
	node    *Node  // node to store; nil if unchanged
	oldName string // previous name of a renamed node, to remove first; otherwise ""
}

// planNodeChange determines how a registration changes its node. The node may already
// be registered under its name, its ID, both or neither.
func (t *Txn) planNodeChange(r Registration) (nodeChange, error) {
	n, node := r.Node, foldName(r.Node.Node)
	existing, exists := t.nodes.Get(node)
	if exists && r.SkipNodeUpdate {
		keepsNode.Hit()
		return nodeChange{}, nil
	}
	if n.Address == "" {
		return nodeChange{}, fmt.Errorf("%w: the node has no address", ErrInvalid)
	}
	if exists {
		n.Node = existing.Node // keep the spelling of the first registration
		n.CreateIndex = existing.CreateIndex
		if n.ID == "" {
			n.ID = existing.ID // external registrations have no IDs
		}
	}
	oldName, err := t.resolveID(n, existing)
	if err != nil {
		return nodeChange{}, err
	}
	if oldName != "" {
		holder, _ := t.nodes.Get(oldName)
		n.CreateIndex = holder.CreateIndex
	} else if exists && sameNode(existing, &n) {
		return nodeChange{}, nil
	}
	n.CreateIndex = cmp.Or(n.CreateIndex, t.index)
	n.ModifyIndex = t.index
	return nodeChange{node: &n, oldName: oldName}, nil
}

// resolveID checks whether n may use its name and ID. existing is the node that
// currently has the name, or nil. If n is a registered node with a new name, resolveID
// returns the old name.
//
// A name belongs to the node that registered it until that node's serfHealth check
// fails. Another node may then take the name, as happens when a machine is replaced. A
// node without an ID may be given one. An ID belongs to a machine: if the machine is
// renamed, everything under the old name is removed. However, if the ID belongs to a
// live node at another address, n is a clone of that machine. It is rejected, because
// the two would otherwise keep replacing each other.
func (t *Txn) resolveID(n Node, existing *Node) (oldName string, err error) {
	if n.ID == "" {
		return "", nil
	}
	holder, idTaken := t.ids.Get(foldName(n.ID))
	idTaken = idTaken && holder != foldName(n.Node)
	otherNode := existing != nil && foldName(existing.ID) != foldName(n.ID) && (existing.ID != "" || idTaken)
	if otherNode && t.alive(foldName(n.Node)) {
		return "", fmt.Errorf("%w: the name is taken by the live node with ID %q at %s",
			ErrConflict, existing.ID, existing.Address)
	}
	if !idTaken {
		return "", nil
	}
	if h, _ := t.nodes.Get(holder); t.alive(holder) && h.Address != n.Address {
		return "", fmt.Errorf("%w: the ID %q is in use by the live node %q at %s",
			ErrConflict, n.ID, h.Node, h.Address)
	}
	return holder, nil
}

// alive reports whether gossip considers the node alive. A node outside the gossip pool
// has no serfHealth check and does not count as alive.
func (t *Txn) alive(node string) bool {
	c, ok := t.checks.Get(radix.Key(node, SerfHealth))
	return ok && c.Status != Critical
}

// requireCheckServices returns an error if a check belongs to a service that is neither
// registered nor part of r.
func (t *Txn) requireCheckServices(r Registration) error {
	for _, c := range r.Checks {
		if c.ServiceID == "" || r.Service != nil && r.Service.ID == c.ServiceID {
			continue
		}
		if _, ok := t.services.Get(radix.Key(foldName(r.Node.Node), c.ServiceID)); !ok {
			return fmt.Errorf("register check %q: %w: no service with ID %q on node %q",
				c.CheckID, ErrUnknown, c.ServiceID, r.Node.Node)
		}
	}
	return nil
}

// registerService stores s, unless the same service is already stored.
func (t *Txn) registerService(node string, s Service) {
	s.CreateIndex, s.ModifyIndex = t.index, t.index
	if old, ok := t.services.Get(radix.Key(node, s.ID)); ok {
		if sameService(old, &s) {
			keepsService.Hit()
			return
		}
		s.CreateIndex = old.CreateIndex
	}
	t.putService(node, &s)
}

// relabelChecks copies a service's name and tags, which may have changed, to the
// service's checks. It must run after the checks are registered, because a registration
// may also move a check to another service.
func (t *Txn) relabelChecks(n *Node, service string) {
	for _, c := range t.checksOf(foldName(n.Node), service) {
		t.registerCheck(n, *c)
	}
}

// registerCheck stores c, unless the same check is already stored.
func (t *Txn) registerCheck(n *Node, c Check) {
	node := foldName(n.Node)
	c.Node, c.ServiceName, c.ServiceTags = n.Node, "", nil
	if c.ServiceID != "" {
		s, _ := t.services.Get(radix.Key(node, c.ServiceID))
		c.ServiceName, c.ServiceTags = s.Service, s.Tags
	}
	c.CreateIndex, c.ModifyIndex = t.index, t.index
	if old, ok := t.checks.Get(radix.Key(node, c.CheckID)); ok {
		if sameCheck(old, &c) {
			keepsCheck.Hit()
			return
		}
		c.CreateIndex = old.CreateIndex
	}
	t.putCheck(node, &c)
}

// deregister removes the service, check or node that d identifies, if it exists.
func (t *Txn) deregister(d Deregistration) {
	node := foldName(d.Node)
	switch {
	case d.ServiceID != "":
		t.removeService(node, d.ServiceID)
	case d.CheckID != "":
		t.removeCheck(node, d.CheckID)
	default:
		t.removeNode(node)
	}
}

// These functions compare everything except the indexes. Two values are equal if their
// encodings are equal, so nil and empty slices and maps compare equal.

func sameNode(a, b *Node) bool { return bytes.Equal(appendNode(nil, a), appendNode(nil, b)) }

func sameService(a, b *Service) bool {
	return bytes.Equal(appendService(nil, a), appendService(nil, b))
}

func sameCheck(a, b *Check) bool {
	return bytes.Equal(appendFullCheck(nil, a), appendFullCheck(nil, b))
}
