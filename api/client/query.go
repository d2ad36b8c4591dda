package client

import (
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"
)

// Consistency is how new the answer of a read must be.
type Consistency string

// The consistency modes.
const (
	Default    Consistency = ""           // linearizable while all clocks run at nearly the same speed
	Consistent Consistency = "consistent" // linearizable: the leader asks a quorum first
	Stale      Consistency = "stale"      // the state of any server, however old
)

// QueryOptions are the options of a read. The zero value means a read that does
// not block, in the default consistency mode.
type QueryOptions struct {
	Index       uint64        // block until the answer's index is past this one
	Wait        time.Duration // the longest time to block; 0 means the agent's default, 5 minutes
	Consistency Consistency
	Near        string            // sort by the distance from this node; "_agent" means the agent's node
	Filter      string            // an expression that each element of the list must match
	NodeMeta    map[string]string // only nodes with this metadata
}

// QueryMeta describes how new an answer is.
type QueryMeta struct {
	Index       uint64        // for the next QueryOptions.Index
	KnownLeader bool          // whether the server knows a leader
	LastContact time.Duration // how long ago the server's state was current
	Consistency string        // the mode that was used: "leader", "consistent" or "stale"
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

// parseQueryMeta reads the headers of an answer. Missing or malformed ones become 0.
func parseQueryMeta(h http.Header) QueryMeta {
	index, _ := strconv.ParseUint(h.Get("X-Consul-Index"), 10, 64)
	age, _ := strconv.ParseInt(h.Get("X-Consul-LastContact"), 10, 64)
	return QueryMeta{
		Index:       index,
		KnownLeader: h.Get("X-Consul-KnownLeader") == "true",
		LastContact: time.Duration(age) * time.Millisecond,
		Consistency: h.Get("X-Consul-Effective-Consistency"),
	}
}
