package transport

import (
	"fmt"

	"praetor/catalog"
	"praetor/internal/lib/wire"
)

// appendInstances encodes a service's instances for DNS lookups, where JSON encoding
// would dominate the cost. The encoding is the number of instances followed by, for
// each instance, its node, its service, its number of checks, and the checks (see
// catalog.AppendRow).
func appendInstances(b []byte, instances []catalog.Instance) []byte {
	b = wire.AppendUvarint(b, uint64(len(instances)))
	for _, i := range instances {
		b = catalog.AppendRow(b, catalog.Row{Node: i.Node})
		b = catalog.AppendRow(b, catalog.Row{Service: i.Service})
		b = wire.AppendUvarint(b, uint64(len(i.Checks)))
		for _, c := range i.Checks {
			b = catalog.AppendRow(b, catalog.Row{Check: c})
		}
	}
	return b
}

const (
	minRowSize      = 9                // bytes in the shortest row
	minInstanceSize = 2*minRowSize + 1 // bytes in the shortest instance
)

// decodeInstances is the inverse of appendInstances.
func decodeInstances(b []byte) ([]catalog.Instance, error) {
	r := wire.NewReader(b)
	n := r.Count(minInstanceSize)
	instances := make([]catalog.Instance, 0, n)
	for range n {
		instances = append(instances, decodeInstance(r))
	}
	if err := r.Close(); err != nil {
		return nil, fmt.Errorf("decode instances: %w", err)
	}
	return instances, nil
}

func decodeInstance(r *wire.Reader) catalog.Instance {
	i := catalog.Instance{Node: catalog.DecodeRow(r).Node, Service: catalog.DecodeRow(r).Service}
	valid := i.Node != nil && i.Service != nil
	n := r.Count(minRowSize)
	i.Checks = make([]*catalog.Check, 0, n)
	for range n {
		c := catalog.DecodeRow(r).Check
		i.Checks, valid = append(i.Checks, c), valid && c != nil
	}
	if !valid {
		r.Fail(fmt.Errorf("%w: unexpected row type", wire.ErrValue))
	}
	return i
}
