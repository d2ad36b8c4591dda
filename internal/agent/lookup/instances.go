package lookup

import (
	"fmt"

	"praetor/catalog"
	"praetor/internal/lib/wire"
)

const partialMarker = 1

// appendInstances encodes a service's instances for DNS lookups, where JSON encoding
// would dominate the cost. The encoding is the number of instances followed by, for
// each instance, its node, its service, its number of checks, and the checks (see
// catalog.AppendRow). partialMarker follows a partial sample, which agents of older
// releases never request.
func appendInstances(b []byte, a Answer) []byte {
	b = wire.AppendUvarint(b, uint64(len(a.Instances)))
	for _, i := range a.Instances {
		b = catalog.AppendRow(b, catalog.Row{Node: i.Node})
		b = catalog.AppendRow(b, catalog.Row{Service: i.Service})
		b = wire.AppendUvarint(b, uint64(len(i.Checks)))
		for _, c := range i.Checks {
			b = catalog.AppendRow(b, catalog.Row{Check: c})
		}
	}
	if a.Partial {
		b = append(b, partialMarker)
	}
	return b
}

const (
	minRowSize      = 9                // bytes in the shortest row
	minInstanceSize = 2*minRowSize + 1 // bytes in the shortest instance
)

// decodeInstances is the inverse of appendInstances.
func decodeInstances(b []byte) (Answer, error) {
	r := wire.NewReader(b)
	n := r.Count(minInstanceSize)
	instances := make([]catalog.Instance, 0, n)
	for range n {
		instances = append(instances, decodeInstance(r))
	}
	partial := r.Len() > 0
	if partial && r.Byte() != partialMarker {
		r.Fail(fmt.Errorf("%w: unexpected byte after the last instance", wire.ErrValue))
	}
	if err := r.Close(); err != nil {
		return Answer{}, fmt.Errorf("decode instances: %w", err)
	}
	return Answer{Instances: instances, Partial: partial}, nil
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
