package catalog

import (
	"cmp"
	"slices"
	"strings"

	"praetor/internal/lib/radix"
)

// Only the functions in this file write to the tables. Each one also updates the views
// and marks the results that change.

// putNode stores n, replacing any node with the same name.
func (t *Txn) putNode(n *Node) {
	node := foldName(n.Node)
	old, ok := t.nodes.Get(node)
	if ok {
		t.unindexNode(node, old)
	}
	t.nodes.Insert(node, n)
	t.report(node, Row{Node: old}, Row{Node: n})
	if n.ID != "" {
		t.ids.Insert(foldName(n.ID), node)
	}
	if a := canonicalIP(n.Address); a != "" {
		t.addresses.Insert(radix.Key(a, node), node)
	}
	for _, a := range n.reverseKeys() {
		t.reverseNodes.Insert(radix.Key(a, node), node)
	}
	for _, key := range sortedKeys(n.Meta) {
		t.nodeMeta.Insert(metaPrefix(key, n.Meta[key])+node, node)
	}
	t.markNode(node, n)
	t.staleInstances = append(t.staleInstances, instanceRef{node: node})
}

// removeNode removes a node along with its services, checks and coordinate.
func (t *Txn) removeNode(node string) {
	n, ok := t.nodes.Get(node)
	if !ok {
		return
	}
	for _, c := range values(t.checks.Tree(), radix.KeyPrefix(node)) {
		t.removeCheck(node, c.CheckID)
	}
	for _, s := range values(t.services.Tree(), radix.KeyPrefix(node)) {
		t.removeService(node, s.ID)
	}
	t.report(node, Row{Node: n}, Row{})
	t.removeCoordinate(node)
	t.nodes.Delete(node)
	t.unindexNode(node, n)
	t.losses = append(t.losses, Loss{Node: node})
}

// unindexNode removes n, which is no longer stored, from the views.
func (t *Txn) unindexNode(node string, n *Node) {
	if n.ID != "" {
		t.ids.Delete(foldName(n.ID))
	}
	if a := canonicalIP(n.Address); a != "" {
		t.addresses.Delete(radix.Key(a, node))
	}
	for _, a := range n.reverseKeys() {
		t.reverseNodes.Delete(radix.Key(a, node))
	}
	for _, key := range sortedKeys(n.Meta) {
		t.nodeMeta.Delete(metaPrefix(key, n.Meta[key]) + node)
	}
	t.markNode(node, n)
}

func (t *Txn) markNode(node string, n *Node) {
	t.marks.mark(topicNodes, "")
	t.marks.mark(topicNode, node)
	t.marks.mark(topicNodeServices, node)
	if n.ID != "" {
		t.marks.mark(topicNodeID, foldName(n.ID))
	}
	if a := canonicalIP(n.Address); a != "" {
		t.marks.mark(topicAddress, a)
	}
}

// putService stores s, replacing any service with the same ID on the node.
func (t *Txn) putService(node string, s *Service) {
	old, existed := t.services.Insert(radix.Key(node, s.ID), s)
	t.report(node, Row{Service: old}, Row{Service: s})
	t.recordTagCounts(s, +1)
	if existed {
		t.unindexService(node, old)
		replacesService.Hit()
	}
	for _, a := range s.reverseKeys() {
		t.reverseServices.Insert(radix.Key(a, node, s.ID), s.Service)
	}
	t.marks.mark(topicNodeServices, node)
	t.staleInstances = append(t.staleInstances, instanceRef{node, s.ID})
}

// removeService removes a service and its checks.
func (t *Txn) removeService(node, id string) {
	s, ok := t.services.Delete(radix.Key(node, id))
	if !ok {
		return
	}
	for _, c := range t.checksOf(node, id) {
		removesCheck.Hit()
		t.removeCheck(node, c.CheckID)
	}
	t.report(node, Row{Service: s}, Row{})
	t.unindexService(node, s)
	t.marks.mark(topicNodeServices, node)
}

// unindexService removes s, which is no longer stored, from the views.
func (t *Txn) unindexService(node string, s *Service) {
	t.recordTagCounts(s, -1)
	t.setInstance(radix.Key(foldName(s.Service), node, s.ID), nil)
	for _, a := range s.reverseKeys() {
		t.reverseServices.Delete(radix.Key(a, node, s.ID))
	}
	t.marks.mark(topicInstances, foldName(s.Service))
}

// recordTagCounts records a change of delta in the instance counts for the name of s
// and for each of its tags.
func (t *Txn) recordTagCounts(s *Service, delta int) {
	t.tagDeltas = append(t.tagDeltas, tagCountDelta{radix.Key(s.Service, ""), delta})
	for _, tag := range s.Tags {
		t.tagDeltas = append(t.tagDeltas, tagCountDelta{tagKey(s.Service, tag), delta})
	}
}

// A tagCountDelta is a pending change to one row of the tags view.
type tagCountDelta struct {
	row   string
	delta int
}

// flushTagCounts applies the count changes recorded during the command. One instance
// may replace another, so whether a name or tag has appeared or disappeared is known
// only when the command finishes.
func (t *Txn) flushTagCounts() {
	slices.SortFunc(t.tagDeltas, func(a, b tagCountDelta) int { return strings.Compare(a.row, b.row) })
	for i := 0; i < len(t.tagDeltas); {
		row, delta := t.tagDeltas[i].row, 0
		for ; i < len(t.tagDeltas) && t.tagDeltas[i].row == row; i++ {
			delta += t.tagDeltas[i].delta
		}
		before, _ := t.tags.Get(row)
		after := before + delta
		if after > 0 {
			t.tags.Insert(row, after)
		} else {
			t.tags.Delete(row)
		}
		if (before > 0) != (after > 0) {
			t.marks.mark(topicServices, "")
		}
	}
	t.tagDeltas = t.tagDeltas[:0]
}

// In the tags view, a service has one row for its name, which also counts untagged
// instances, and one row per tag. tagPrefix precedes each tag to distinguish the empty
// tag from no tag.
const tagPrefix = "\x01"

func tagKey(service, tag string) string { return radix.Key(service, tagPrefix+tag) }

// splitTagKey splits a key of the tags view. ok is false for the row that counts the
// service itself.
func splitTagKey(row string) (service, tag string, ok bool) {
	service, rest, _ := strings.Cut(row, radix.Separator)
	tag, ok = strings.CutPrefix(rest, tagPrefix)
	return service, tag, ok
}

// putCheck stores c, replacing any check with the same ID on the node.
func (t *Txn) putCheck(node string, c *Check) {
	old, existed := t.checks.Insert(radix.Key(node, c.CheckID), c)
	t.report(node, Row{Check: old}, Row{Check: c})
	if existed {
		t.unindexCheck(node, old)
	}
	if c.Status == Critical {
		t.losses = append(t.losses, Loss{node, c.CheckID})
	}
	t.statuses.Insert(radix.Key(c.Status, node, c.CheckID), c)
	t.checksByService.Insert(radix.Key(node, c.ServiceID, c.CheckID), c)
	t.markCheck(node, c)
}

func (t *Txn) removeCheck(node, id string) {
	if c, ok := t.checks.Delete(radix.Key(node, id)); ok {
		t.report(node, Row{Check: c}, Row{})
		t.unindexCheck(node, c)
		t.losses = append(t.losses, Loss{node, id})
	}
}

// unindexCheck removes c, which is no longer stored, from the views.
func (t *Txn) unindexCheck(node string, c *Check) {
	t.statuses.Delete(radix.Key(c.Status, node, c.CheckID))
	t.checksByService.Delete(radix.Key(node, c.ServiceID, c.CheckID))
	t.markCheck(node, c)
}

func (t *Txn) markCheck(node string, c *Check) {
	t.marks.mark(topicNodeChecks, node)
	t.marks.mark(topicStatus, c.Status)
	t.marks.mark(topicStatus, AnyState)
	if c.ServiceID != "" {
		t.marks.mark(topicServiceChecks, foldName(c.ServiceName))
	}
	t.staleInstances = append(t.staleInstances, instanceRef{node, c.ServiceID})
}

// checksOf returns the checks of a service, sorted by ID. If the service's ID
// is "", it returns the checks of the node itself.
func (t *Txn) checksOf(node, service string) []*Check {
	return values(t.checksByService.Tree(), radix.Key(node, service, ""))
}

// rebuildInstances rebuilds the rows of the instances view that ref identifies, and
// marks the results that contain them.
func (t *Txn) rebuildInstances(ref instanceRef) {
	n, ok := t.nodes.Get(ref.node)
	if !ok {
		return // the node was removed together with its rows
	}
	nodeChecks := t.checksOf(ref.node, "")
	build := func(s *Service) {
		i := &Instance{Node: n, Service: s, Checks: slices.Concat(nodeChecks, t.checksOf(ref.node, s.ID))}
		t.setInstance(radix.Key(foldName(s.Service), ref.node, s.ID), i)
		t.marks.mark(topicInstances, foldName(s.Service))
	}
	if ref.service != "" {
		if s, ok := t.services.Get(radix.Key(ref.node, ref.service)); ok {
			build(s)
		}
		return
	}
	for _, s := range t.services.All(radix.KeyPrefix(ref.node)) {
		build(s)
	}
}

func compareRefs(a, b instanceRef) int {
	return cmp.Or(strings.Compare(a.node, b.node), strings.Compare(a.service, b.service))
}

// wanPrefix identifies WAN addresses in the reverse lookup views.
const wanPrefix = "wan "

func (n *Node) reverseKeys() []string {
	return reverseKeys(n.Address, func(tag string) string { return n.TaggedAddresses[tag] })
}

func (s *Service) reverseKeys() []string {
	return reverseKeys(s.Address, func(tag string) string { return s.TaggedAddresses[tag].Address })
}

// reverseKeys returns the keys of a node or service in a reverse lookup view: its LAN IP
// addresses, followed by each other WAN address, prefixed with wanPrefix.
func reverseKeys(address string, tagged func(tag string) string) []string {
	lan := canonicalIPs(address, tagged("lan_ipv4"), tagged("lan_ipv6"))
	keys := lan
	for _, a := range canonicalIPs(tagged("wan"), tagged("wan_ipv4"), tagged("wan_ipv6")) {
		if !slices.Contains(lan, a) {
			keys = append(keys, wanPrefix+a)
		}
	}
	return keys
}

// canonicalIPs returns the distinct IP addresses of a list, in canonical form.
func canonicalIPs(addresses ...string) (ips []string) {
	for _, a := range addresses {
		if a == "" || slices.Contains(ips, a) {
			continue
		}
		if a = canonicalIP(a); a != "" && !slices.Contains(ips, a) {
			ips = append(ips, a)
		}
	}
	return ips
}
