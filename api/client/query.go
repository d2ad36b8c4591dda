package client

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"
)

// Consistency is the consistency mode of a read, which determines how stale the result
// may be.
type Consistency string

// The consistency modes.
const (
	Default    Consistency = ""           // linearizable as long as clock drift is bounded
	Consistent Consistency = "consistent" // linearizable: the leader checks with a quorum first
	Stale      Consistency = "stale"      // served by any server; may be arbitrarily stale
)

// QueryOptions configures a read. The zero value is a non-blocking read in the default
// consistency mode.
type QueryOptions struct {
	Index       uint64        // block until the result's index exceeds this value
	Wait        time.Duration // maximum time to block; 0 means the agent's default of 5 minutes
	Consistency Consistency
	Near        string            // sort by the distance from this node; "_agent" means the agent's node
	Filter      string            // an expression that each element of the list must match
	NodeMeta    map[string]string // only nodes with this metadata
}

// QueryMeta describes the freshness of a result.
type QueryMeta struct {
	Index       uint64        // pass as QueryOptions.Index in the next read
	KnownLeader bool          // whether the server knows of a leader
	LastContact time.Duration // how long ago the server's state was current
	Consistency string        // the mode that was used: "leader", "consistent" or "stale"
	Filtered    bool          // ACLs hid some results; never reported to a request without a token
}

// values returns the options as query parameters.
func (o QueryOptions) values() url.Values {
	v := url.Values{}
	if o.Index > 0 {
		v.Set("index", strconv.FormatUint(o.Index, 10))
	}
	if o.Wait > 0 {
		v.Set("wait", o.Wait.String())
	}
	if o.Consistency != Default {
		v.Set(string(o.Consistency), "")
	}
	if o.Near != "" {
		v.Set("near", o.Near)
	}
	if o.Filter != "" {
		v.Set("filter", o.Filter)
	}
	for _, k := range slices.Sorted(maps.Keys(o.NodeMeta)) {
		v.Add("node-meta", k+":"+o.NodeMeta[k])
	}
	return v
}

// parseQueryMeta extracts a QueryMeta from response headers. Missing or malformed
// headers yield zero values.
func parseQueryMeta(h http.Header) QueryMeta {
	index, _ := strconv.ParseUint(h.Get("X-Consul-Index"), 10, 64)
	age, _ := strconv.ParseInt(h.Get("X-Consul-LastContact"), 10, 64)
	return QueryMeta{
		Index:       index,
		KnownLeader: h.Get("X-Consul-KnownLeader") == "true",
		LastContact: time.Duration(age) * time.Millisecond,
		Consistency: h.Get("X-Consul-Effective-Consistency"),
		Filtered:    h.Get("X-Consul-Results-Filtered-By-Acls") == "true",
	}
}
