package transport

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/wire"
)

// serviceHandler serves the instances of a service. With the parameters written by
// encodeSampleParams, it returns a sample, followed by partialMarker if the sample is
// partial. Older servers ignore the parameters and return the whole service, which is a
// valid sample. Older agents send no parameters and so never see the marker.
func serviceHandler(cluster Cluster, datacenter string, random entropy.Source) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var s catalog.Sample
		var err error
		if f, limit := decodeSampleParams(r.URL.Query()); limit > 0 {
			s, err = dns.SampleFrom(r.Context(), cluster, random.NewRand(), datacenter, r.PathValue("arg"), f, limit)
		} else {
			s.Instances, err = cluster.Service(r.Context(), datacenter, r.PathValue("arg"))
		}
		if err != nil {
			writeError(w, err)
			return
		}
		b := appendInstances(nil, s.Instances)
		if s.Partial {
			b = append(b, partialMarker)
		}
		w.Write(b)
	}
}

const partialMarker = 1

func encodeSampleParams(f catalog.Filter, limit int) string {
	query := "limit=" + strconv.Itoa(limit) + "&health=" + strconv.Itoa(int(f.Health))
	for _, tag := range f.Tags {
		query += "&tag=" + url.QueryEscape(tag)
	}
	if f.IPv6 {
		query += "&ipv6"
	}
	return query
}

// decodeSampleParams is the inverse of encodeSampleParams. A missing or malformed number
// is 0, which asks for everything.
func decodeSampleParams(v url.Values) (f catalog.Filter, limit int) {
	limit, _ = strconv.Atoi(v.Get("limit"))
	health, _ := strconv.Atoi(v.Get("health"))
	return catalog.Filter{Health: catalog.Health(health), Tags: v["tag"], IPv6: v.Has("ipv6")}, limit
}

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
	s, err := decodeSample(b)
	if s.Partial {
		return nil, fmt.Errorf("decode instances: %w: got only a sample", wire.ErrValue)
	}
	return s.Instances, err
}

// decodeSample decodes a response from serviceHandler.
func decodeSample(b []byte) (catalog.Sample, error) {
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
		return catalog.Sample{}, fmt.Errorf("decode instances: %w", err)
	}
	return catalog.Sample{Instances: instances, Partial: partial}, nil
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
