package lookup

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"praetor/api"
	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/access"
	"praetor/internal/header"
	"praetor/internal/lib/cache"
	"praetor/internal/lib/inprocess"
	"praetor/internal/wan"
)

// newGet returns a request for the path that consists of prefix and name.
func newGet(ctx context.Context, prefix, name, query string, token access.Credential) *http.Request {
	u := &url.URL{Path: prefix + name, RawQuery: query}
	if strings.Contains(name, "/") {
		u.RawPath = prefix + url.PathEscape(name)
	}
	r := http.Request{
		Method: http.MethodGet, URL: u, Proto: "HTTP/1.1", ProtoMajor: 1,
		ProtoMinor: 1, Header: http.Header{}, Body: http.NoBody,
	}
	token.AddTo(r.Header)
	return r.WithContext(ctx)
}

// lookupInAPI serves r from a server's HTTP API. params are added to the request.
func lookupInAPI(
	ctx context.Context, send func(*http.Request) (*http.Response, error), r Request, params url.Values,
) (a Answer, err error) {
	var h http.Header
	get := func(prefix, name string, dst any) error {
		resp, err := send(newGet(ctx, prefix, name, params.Encode(), r.Token))
		if err != nil {
			return err
		}
		h = resp.Header
		body, err := access.ReadResponse(resp, access.MaxResponse)
		return cmp.Or(err, json.Unmarshal(body, dst))
	}
	if r.Kind != Datacenters {
		r.addReadParams(params)
	}
	switch r.Kind {
	case Datacenters:
		err = get("/v1/catalog/datacenters", "", &a.Datacenters)
	case Service:
		var found []api.ServiceEntry
		err = get("/v1/health/service/", r.Name, &found)
		a.Instances = toInstances(found)
	case Node:
		var found api.NodeServices
		err = get("/v1/catalog/node/", r.Name, &found)
		if found.Node != nil && strings.EqualFold(found.Node.Node, r.Name) { // the API also matches node ID prefixes
			a.Node = (*catalog.Node)(found.Node)
		}
	case Query:
		var found api.QueryExecution
		if err = get("/v1/query/"+r.Name+"/execute", "", &found); access.StatusOf(err) == http.StatusNotFound {
			return a, nil
		}
		a.Query = &dns.QueryAnswer{Service: found.Service, DNS: found.DNS, Execution: catalog.Execution{
			Instances: toInstances(found.Nodes), Sorted: true, Datacenter: found.Datacenter, Failovers: found.Failovers,
		}}
		if h.Get(header.Incomplete) != "" {
			a.Query.Execution.Silent = 1
		}
	default:
		err = errors.New("addresses can be looked up only in the local datacenter")
	}
	if errors.As(err, new(*wan.NoPathError)) || h.Get(header.NoPath) != "" {
		err = dns.ErrUnknownDatacenter
	}
	if err != nil {
		return Answer{}, fmt.Errorf("query datacenter %s: %w", r.Datacenter, err)
	}
	meta := inprocess.Response{Header: h}
	if a.Age = meta.Staleness(); r.Kind != Query { // a query's index does not cover its instances
		a.Index = meta.Index()
	}
	return a, nil
}

// addReadParams adds the parameters for r's datacenter, staleness and blocking.
func (r Request) addReadParams(params url.Values) {
	if params.Set("dc", r.Datacenter); r.MaxStale == 0 {
		params.Set("leader", "") // overrides the server's discovery_max_stale
	} else {
		params.Set("max_stale", r.MaxStale.String())
	}
	if r.After > 0 {
		params.Set("index", strconv.FormatUint(r.After, 10))
		params.Set("wait", cache.Wait.String())
	}
}

// toInstances converts the entries in an HTTP API response to catalog instances.
func toInstances(entries []api.ServiceEntry) []catalog.Instance {
	all := make([]catalog.Instance, len(entries))
	for i, e := range entries {
		node, s := catalog.Node(e.Node), e.Service
		all[i] = catalog.Instance{Node: &node, Service: &catalog.Service{
			Kind: s.Kind, ID: s.ID, Service: s.Service, Tags: s.Tags, Address: s.Address,
			TaggedAddresses: s.TaggedAddresses,
			Meta:            s.Meta, Port: s.Port, Weights: s.Weights, EnableTagOverride: s.EnableTagOverride,
			CreateIndex: s.CreateIndex, ModifyIndex: s.ModifyIndex,
		}}
		for _, c := range e.Checks {
			all[i].Checks = append(all[i].Checks, &catalog.Check{
				Node: c.Node, CheckID: c.CheckID, Name: c.Name, Status: c.Status, Notes: c.Notes, Output: c.Output,
				ServiceID: c.ServiceID, ServiceName: c.ServiceName, ServiceTags: c.ServiceTags,
				Type: c.Type, Interval: c.Interval, Timeout: c.Timeout, Definition: string(c.Definition),
				CreateIndex: c.CreateIndex, ModifyIndex: c.ModifyIndex,
			})
		}
	}
	return all
}
