package catalog

import (
	"fmt"
	"maps"
	"slices"

	"praetor/internal/lib/radix"
	"praetor/internal/lib/wire"
)

// This file encodes nodes, services, checks and queries for both commands and
// snapshots. The encodings omit the indexes, because a command does not have any yet.

// appendFields appends a fixed sequence of strings. It omits their count, which is
// implied by the format.
func appendFields(dst []byte, fields ...string) []byte {
	for _, s := range fields {
		dst = wire.AppendString(dst, s)
	}
	return dst
}

func appendNode(dst []byte, n *Node) []byte {
	dst = appendFields(dst, n.ID, n.Node, n.Address, n.Datacenter)
	return appendStringMap(appendStringMap(dst, n.TaggedAddresses), n.Meta)
}

func decodeNode(r *wire.Reader) Node {
	return Node{
		ID:              r.String(MaxName),
		Node:            r.String(MaxName),
		Address:         r.String(MaxName),
		Datacenter:      r.String(MaxName),
		TaggedAddresses: decodeStringMap(r),
		Meta:            decodeStringMap(r),
	}
}

func appendService(dst []byte, s *Service) []byte {
	dst = appendFields(dst, s.Kind, s.ID, s.Service, s.Address)
	dst = appendStrings(dst, s.Tags)
	dst = wire.AppendUvarint(dst, uint64(len(s.TaggedAddresses)))
	for _, k := range sortedKeys(s.TaggedAddresses) {
		dst = wire.AppendString(dst, k)
		dst = wire.AppendString(dst, s.TaggedAddresses[k].Address)
		dst = wire.AppendVarint(dst, int64(s.TaggedAddresses[k].Port))
	}
	dst = appendStringMap(dst, s.Meta)
	for _, n := range []int{s.Port, s.Weights.Passing, s.Weights.Warning} {
		dst = wire.AppendVarint(dst, int64(n))
	}
	return wire.AppendBool(dst, s.EnableTagOverride)
}

func decodeService(r *wire.Reader) Service {
	return Service{
		Kind:              r.String(MaxName),
		ID:                r.String(MaxName),
		Service:           r.String(MaxName),
		Address:           r.String(MaxName),
		Tags:              decodeStrings(r),
		TaggedAddresses:   decodeAddresses(r),
		Meta:              decodeStringMap(r),
		Port:              int(r.Varint()),
		Weights:           Weights{Passing: int(r.Varint()), Warning: int(r.Varint())},
		EnableTagOverride: r.Bool(),
	}
}

// appendCheck omits the fields that are copied from the check's service.
func appendCheck(dst []byte, c *Check) []byte {
	return appendFields(dst, c.Node, c.CheckID, c.Name, c.Status, c.Notes,
		c.Output, c.ServiceID, c.Type, c.Interval, c.Timeout)
}

func decodeCheck(r *wire.Reader) Check {
	return Check{
		Node:      r.String(MaxName),
		CheckID:   r.String(MaxName),
		Name:      r.String(MaxName),
		Status:    r.String(MaxName),
		Notes:     r.String(MaxText),
		Output:    r.String(MaxOutput),
		ServiceID: r.String(MaxName),
		Type:      r.String(MaxName),
		Interval:  r.String(MaxName),
		Timeout:   r.String(MaxName),
	}
}

func appendQuery(dst []byte, q *Query) []byte {
	dst = appendFields(dst, q.ID, q.Name, q.Session, q.Token, q.Template.Type, q.Template.Regexp)
	dst = wire.AppendBool(dst, q.Template.RemoveEmptyTags)
	s := &q.Service
	dst = wire.AppendString(dst, s.Service)
	dst = wire.AppendVarint(dst, int64(s.Failover.NearestN))
	dst = appendStrings(dst, s.Failover.Datacenters)
	dst = wire.AppendUvarint(dst, uint64(len(s.Failover.Targets)))
	for _, t := range s.Failover.Targets {
		dst = appendFields(dst, t.Peer, t.Datacenter)
	}
	dst = wire.AppendBool(dst, s.OnlyPassing)
	dst = appendStrings(dst, s.IgnoreCheckIDs)
	dst = wire.AppendString(dst, s.Near)
	dst = appendStrings(dst, s.Tags)
	dst = appendStringMap(appendStringMap(dst, s.NodeMeta), s.ServiceMeta)
	return wire.AppendString(dst, q.DNS.TTL)
}

func decodeQuery(r *wire.Reader) Query {
	return Query{
		ID:       r.String(MaxName),
		Name:     r.String(MaxName),
		Session:  r.String(MaxName),
		Token:    r.String(MaxName),
		Template: QueryTemplate{Type: r.String(MaxName), Regexp: r.String(MaxRegexp), RemoveEmptyTags: r.Bool()},
		Service: ServiceQuery{
			Service: r.String(MaxName),
			Failover: QueryFailover{
				NearestN: int(r.Varint()), Datacenters: decodeStrings(r), Targets: decodeTargets(r),
			},
			OnlyPassing:    r.Bool(),
			IgnoreCheckIDs: decodeStrings(r),
			Near:           r.String(MaxName),
			Tags:           decodeStrings(r),
			NodeMeta:       decodeStringMap(r),
			ServiceMeta:    decodeStringMap(r),
		},
		DNS: QueryDNS{TTL: r.String(MaxName)},
	}
}

func decodeTargets(r *wire.Reader) []QueryTarget {
	var list []QueryTarget
	for range readCount(r, MaxTags) {
		list = append(list, QueryTarget{Peer: r.String(MaxName), Datacenter: r.String(MaxName)})
	}
	return list
}

// readCount reads the number of elements that follow, each at least one byte long.
func readCount(r *wire.Reader, limit int) int { return r.CountUpTo(1, limit, "elements") }

func appendStrings(dst []byte, list []string) []byte {
	return appendFields(wire.AppendUvarint(dst, uint64(len(list))), list...)
}

func decodeStrings(r *wire.Reader) []string {
	var list []string
	for range readCount(r, MaxTags) {
		list = append(list, r.String(MaxName))
	}
	return list
}

// Maps are encoded in key order, so that equal values have equal encodings. Decoders
// reject any other order.

func appendStringMap(dst []byte, m map[string]string) []byte {
	dst = wire.AppendUvarint(dst, uint64(len(m)))
	for _, k := range sortedKeys(m) {
		dst = wire.AppendString(dst, k)
		dst = wire.AppendString(dst, m[k])
	}
	return dst
}

func decodeStringMap(r *wire.Reader) map[string]string {
	return decodeMap(r, func() string { return r.String(MaxText) })
}

func decodeAddresses(r *wire.Reader) map[string]ServiceAddress {
	return decodeMap(r, func() ServiceAddress {
		return ServiceAddress{Address: r.String(MaxName), Port: int(r.Varint())}
	})
}

func decodeMap[V any](r *wire.Reader, value func() V) map[string]V {
	n := readCount(r, MaxMeta)
	if n == 0 {
		return nil
	}
	m, last := make(map[string]V, n), ""
	for i := range n {
		k := r.String(MaxName)
		if i > 0 && k <= last {
			r.Fail(fmt.Errorf("%w: key %q after %q", wire.ErrValue, abbreviate(k), abbreviate(last)))
		}
		m[k], last = value(), k
		if r.Err() != nil {
			return nil
		}
	}
	return m
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// A Row is a registered node, service or check. Exactly one field is set.
type Row struct {
	Node    *Node
	Service *Service
	Check   *Check
}

// ModifyIndex returns the index at which the row last changed.
func (r Row) ModifyIndex() uint64 {
	switch {
	case r.Node != nil:
		return r.Node.ModifyIndex
	case r.Service != nil:
		return r.Service.ModifyIndex
	}
	return r.Check.ModifyIndex
}

// Node returns the node with the given ID or, if id is empty, with the given name. It
// returns nil if there is no such node. It sees uncommitted changes.
func (t *Txn) Node(name, id string) *Node {
	name = foldName(name)
	if id != "" {
		name, _ = t.ids.Get(foldName(id))
	}
	n, _ := t.nodes.Get(name)
	return n
}

// Service returns a node's service, or nil if it does not exist. It sees uncommitted
// changes.
func (t *Txn) Service(node, id string) *Service {
	s, _ := t.services.Get(radix.Key(foldName(node), id))
	return s
}

// Check returns a node's check, or nil if it does not exist. It sees uncommitted
// changes.
func (t *Txn) Check(node, id string) *Check {
	c, _ := t.checks.Get(radix.Key(foldName(node), id))
	return c
}

// The first byte of an encoded Row.
const (
	rowNode    = 1
	rowService = 2
	rowCheck   = 3
)

// AppendRow appends the encoded form of a row, including its indexes.
func AppendRow(dst []byte, row Row) []byte {
	switch {
	case row.Node != nil:
		dst = appendNode(append(dst, rowNode), row.Node)
		return wire.AppendUvarints(dst, row.Node.CreateIndex, row.Node.ModifyIndex)
	case row.Service != nil:
		dst = appendService(append(dst, rowService), row.Service)
		return wire.AppendUvarints(dst, row.Service.CreateIndex, row.Service.ModifyIndex)
	}
	dst = appendFullCheck(append(dst, rowCheck), row.Check)
	return wire.AppendUvarints(dst, row.Check.CreateIndex, row.Check.ModifyIndex)
}

// appendFullCheck is like appendCheck but includes the fields that appendCheck omits.
func appendFullCheck(dst []byte, c *Check) []byte {
	dst = appendCheck(dst, c)
	dst = appendStrings(wire.AppendString(dst, c.ServiceName), c.ServiceTags)
	return wire.AppendString(dst, c.Definition)
}

// DecodeRow reads a row written by AppendRow. On failure, r holds the error and the row
// must not be used.
func DecodeRow(r *wire.Reader) Row {
	switch kind := r.Byte(); kind {
	case rowNode:
		n := decodeNode(r)
		n.CreateIndex, n.ModifyIndex = r.Uvarint(), r.Uvarint()
		return Row{Node: &n}
	case rowService:
		s := decodeService(r)
		s.CreateIndex, s.ModifyIndex = r.Uvarint(), r.Uvarint()
		return Row{Service: &s}
	case rowCheck:
		c := decodeCheck(r)
		c.ServiceName, c.ServiceTags, c.Definition = r.String(MaxName), decodeStrings(r), r.String(MaxText)
		c.CreateIndex, c.ModifyIndex = r.Uvarint(), r.Uvarint()
		return Row{Check: &c}
	default:
		r.Fail(fmt.Errorf("%w: unknown row kind %d", wire.ErrValue, kind))
		return Row{}
	}
}
