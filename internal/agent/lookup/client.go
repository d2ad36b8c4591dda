package lookup

import (
	"context"
	"encoding/json"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/header"
	"praetor/internal/lib/entropy"
)

// Paths of the lookups on the server port. All but pathService respond with JSON.
const (
	pathService = "/internal/service/" // NAME?limit=&health=&tag=&ipv6; see appendInstances
	pathNode    = "/internal/node/"    // NAME
	pathAddress = "/internal/address/" // IP
	pathQuery   = "/internal/query"    // ?name=&agent=&client=&limit=&ipv6
)

// A Client is the Finder of a client agent. It sends each lookup to a server.
type Client struct {
	Datacenter string            // in lower case
	Servers    http.RoundTripper // uses only the path and query of a URL
}

// Lookup implements Finder.
func (c Client) Lookup(ctx context.Context, r Request) (Answer, error) {
	if r.Datacenter != c.Datacenter || r.Kind == Datacenters || r.Watch {
		return lookupInAPI(ctx, c.Servers.RoundTrip, r, url.Values{})
	}
	resp, err := c.Servers.RoundTrip(encodeRequest(ctx, r))
	if err != nil {
		return Answer{}, err
	}
	body, err := access.ReadResponse(resp, access.MaxResponse)
	if err != nil {
		return Answer{}, err
	}
	var a Answer
	if r.Kind == Service {
		a, err = decodeInstances(body)
	} else {
		err = json.Unmarshal(body, a.field(r.Kind))
	}
	if age := resp.Header[header.Staleness]; age != nil {
		a.Age, _ = time.ParseDuration(age[0])
	}
	return a, err
}

// field returns a pointer to the field that is sent as JSON.
func (a *Answer) field(kind Kind) any {
	switch kind {
	case Node:
		return &a.Node
	case Address:
		return &a.Owners
	}
	return &a.Query
}

// encodeRequest returns the request for a server's Handler. Servers of older releases ignore
// the parameters for sampling and return all instances, which is a valid sample.
func encodeRequest(ctx context.Context, r Request) *http.Request {
	path, name, params := pathService, r.Name, url.Values(nil)
	switch {
	case r.Kind == Node:
		path = pathNode
	case r.Kind == Address:
		path, name = pathAddress, r.Address.String()
	case r.Kind == Query:
		path, name = pathQuery, ""
		params = url.Values{"name": {r.Name}, "agent": {r.Client.Node}, "client": {r.Client.Addr.String()}}
	case r.Limit > 0:
		params = url.Values{"health": {strconv.Itoa(int(r.Filter.Health))}, "tag": r.Filter.Tags}
	}
	if params != nil {
		params.Set("limit", strconv.Itoa(r.Limit))
		if r.Filter.IPv6 || r.Client.IPv6 {
			params.Set("ipv6", "")
		}
	}
	req := newGet(ctx, path, name, params.Encode(), r.Token)
	req.Header[header.MaxStale] = []string{r.MaxStale.String()}
	return req
}

// decodeRequest is the inverse of encodeRequest. A missing or malformed parameter asks for
// everything, as the agents of older releases do.
func decodeRequest(req *http.Request) (r Request, ok bool) {
	if r.Name, ok = strings.CutPrefix(req.URL.Path, pathService); ok {
		r.Kind = Service
	} else if r.Name, ok = strings.CutPrefix(req.URL.Path, pathNode); ok {
		r.Kind = Node
	} else if r.Name, ok = strings.CutPrefix(req.URL.Path, pathAddress); ok {
		r.Address, _ = netip.ParseAddr(r.Name)
		r.Kind, r.Name, ok = Address, "", r.Address.IsValid()
	} else {
		r.Kind, r.Name, ok = Query, "", req.URL.Path == pathQuery
	}
	if req.URL.RawQuery != "" {
		r.decodeParams(req.URL.Query())
	}
	var err error
	if r.MaxStale, err = time.ParseDuration(req.Header.Get(header.MaxStale)); err != nil {
		r.MaxStale = anyAge
	}
	r.Token = access.CredentialOf(req)
	return r, ok && req.Method == http.MethodGet
}

func (r *Request) decodeParams(params url.Values) {
	limit, _ := strconv.ParseUint(params.Get("limit"), 10, 24)
	if r.Limit = int(limit); r.Kind == Query {
		client, _ := netip.ParseAddr(params.Get("client")) // the zero Addr means that the address is unknown
		r.Name, r.Client = params.Get("name"), catalog.QuerySource{
			Node: params.Get("agent"), Addr: client, Limit: r.Limit, IPv6: params.Has("ipv6"),
		}
		return
	}
	health, _ := strconv.Atoi(params.Get("health"))
	r.Filter = catalog.Filter{Health: catalog.Health(health), Tags: params["tag"], IPv6: params.Has("ipv6")}
}

// Handler returns a handler that serves the lookups of client agents from f, in the given
// datacenter.
func Handler(f Finder, datacenter string, random entropy.Source) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		r, ok := decodeRequest(req)
		if !ok {
			http.NotFound(w, req)
			return
		}
		if r.Datacenter = datacenter; r.Limit > 0 || r.Kind == Query {
			r.Rand = random.NewRand()
		}
		a, err := f.Lookup(req.Context(), r)
		if a.Age > 0 {
			w.Header()[header.Staleness] = []string{a.Age.String()}
		}
		if err == nil && r.Kind == Service {
			w.Write(appendInstances(nil, a))
		} else {
			access.WriteResponse(w, a.field(r.Kind), err)
		}
	})
}
