package client

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"reflect"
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

// params holds the query parameters of a request. Its methods modify and return it.
type params map[string][]string

// with sets a parameter, unless value is the zero value of its type.
func (p params) with(name string, value any) params {
	if !reflect.ValueOf(value).IsZero() {
		p[name] = []string{fmt.Sprint(value)}
	}
	return p
}

// flag sets a parameter without a value if on is true.
func (p params) flag(name string, on bool) params {
	if on {
		p[name] = []string{""}
	}
	return p
}

func (o QueryOptions) params() params {
	p := params{}.with("index", o.Index).with("wait", max(o.Wait, 0)).with("near", o.Near).with("filter", o.Filter)
	for _, k := range slices.Sorted(maps.Keys(o.NodeMeta)) {
		p["node-meta"] = append(p["node-meta"], k+":"+o.NodeMeta[k])
	}
	return p.flag(string(o.Consistency), o.Consistency != Default)
}

// getWithMeta is like get, but also returns the freshness of the result.
func getWithMeta[T any](ctx context.Context, c *Client, path string, query params) (result T, _ QueryMeta, _ error) {
	h, err := c.send(ctx, "GET", path, query, nil, &result)
	return result, parseQueryMeta(h), err
}

// getOne is like getWithMeta for an endpoint that responds with a list of one element,
// or with status 404 if there is none.
func getOne[T any](ctx context.Context, c *Client, path string, query params) (*T, QueryMeta, error) {
	list, meta, err := getWithMeta[[]T](ctx, c, path, query)
	if IsNotFound(err) {
		err = nil
	}
	if err != nil || len(list) == 0 {
		return nil, meta, err
	}
	return &list[0], meta, nil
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
