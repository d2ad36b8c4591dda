package api

import (
	"cmp"
	"errors"
	"math"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"strings"

	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/internal/header"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// queryPath is the path prefix for individual prepared queries.
const queryPath = "/v1/query/"

// queryRoutes returns the routes for prepared queries. /v1/query/ is followed either by
// an ID, or by an ID or name and then /execute or /explain.
func (a *API) queryRoutes() []route {
	return []route{
		{
			path: "/v1/query", audience: anyone,
			methods: []method{{"GET", "", perQueryRead, a.queryList}, {"POST", "", newQueryWrite, a.queryCreate}},
		},
		{path: queryPath, audience: anyone, missing: noQueryID, methods: []method{
			{"GET", "near limit", queryRead, a.queryGet}, {"PUT", "", existingQueryWrite, a.queryUpdate},
			{"DELETE", "", existingQueryWrite, a.queryDelete},
		}},
	}
}

func (a *API) queryList(c *call) (any, error) {
	return a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		list, index := v.Catalog.Queries(w)
		return mapSlice(filterByACL(c, list, c.canReadQuery), c.redactQuery), index
	})
}

func (a *API) queryCreate(c *call) (any, error) {
	q, err := a.decodeQuery(c)
	if err != nil {
		return nil, err
	}
	if q.ID != "" {
		return nil, Invalidf("ID must be empty when creating a new prepared query")
	}
	q.ID = a.newID()
	if err := checkQuery(q); err != nil {
		return nil, err
	}
	_, err = a.write(c, state.CatalogCommand(catalog.Command{Op: catalog.OpCreateQuery, Query: q}))
	return struct{ ID string }{q.ID}, err
}

func (a *API) queryUpdate(c *call) (any, error) {
	if err := a.checkQueryIDForWrite(c); err != nil {
		return nil, err
	}
	q, err := a.decodeQuery(c)
	if err != nil {
		return nil, err
	}
	q.ID = c.pathArg // an ID in the body is ignored
	if err := checkQuery(q); err != nil {
		return nil, err
	}
	return nil, queryWriteError(a.write(c, state.CatalogCommand(catalog.Command{Op: catalog.OpUpdateQuery, Query: q})))
}

func (a *API) queryDelete(c *call) (any, error) {
	if err := a.checkQueryIDForWrite(c); err != nil {
		return nil, err
	}
	return nil, queryWriteError(a.write(c,
		state.CatalogCommand(catalog.Command{Op: catalog.OpDeleteQuery, QueryID: c.pathArg})))
}

// checkQueryIDForWrite rejects an oversized query ID in the path and, with ACLs enabled,
// that of a nonexistent query. No permission was checked for such a query, so the request
// must not reach the Raft log.
func (a *API) checkQueryIDForWrite(c *call) error {
	q, _ := a.cfg.Store.View().Catalog.Query(c.pathArg, nil)
	if len(c.pathArg) > catalog.MaxName || q == nil && c.caller != nil {
		return errNoQuery
	}
	return nil
}

var errNoQuery = NotFoundf("%v", catalog.ErrNoQuery)

// queryWriteError converts the result of a write to an error, which is errNoQuery if
// the query did not exist.
func queryWriteError(ok bool, err error) error {
	if err == nil && !ok {
		return errNoQuery
	}
	return err
}

// queryGet returns the query with the given ID as a one-element list. It also
// dispatches the paths that end in /execute and /explain.
func (a *API) queryGet(c *call) (any, error) {
	if name, ok := strings.CutSuffix(c.pathArg, "/execute"); ok {
		return a.queryExecute(c, name)
	}
	if name, ok := strings.CutSuffix(c.pathArg, "/explain"); ok {
		return a.queryExplain(c, name)
	}
	if len(c.pathArg) > catalog.MaxName {
		return nil, errNoQuery
	}
	value, err := a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		q, index := v.Catalog.Query(c.pathArg, w)
		if q == nil {
			return nil, index
		}
		if err := c.caller.Require(queryRequests(q, acl.Read)...); err != nil {
			return abortRead{err}, index
		}
		return []*catalog.Query{c.redactQuery(q)}, index
	})
	if value == nil && err == nil {
		err = errNoQuery
	}
	return value, err
}

// queryExplain returns the query that name resolves to.
func (a *API) queryExplain(c *call, name string) (any, error) {
	q, _, err := a.resolveQuery(c, name)
	if err != nil {
		return nil, err
	}
	return QueryExplanation{Query: c.redactQuery(q)}, c.caller.Require(queryRequests(q, acl.Read)...)
}

// HeaderIncomplete is set when a prepared query returns no results and could not reach
// all of its failover datacenters.
const HeaderIncomplete = header.Incomplete

// queryExecute executes a query and returns its result. As in Consul, it does not
// support blocking: the order changes on every call, and there is no way to wait for
// changes in another datacenter.
func (a *API) queryExecute(c *call, name string) (any, error) {
	q, v, err := a.resolveQuery(c, name)
	if err != nil {
		return nil, err
	}
	token, caller := access.CredentialOf(c.r).ForQuery(q), c.caller
	if caller != nil && q.Token != "" {
		if caller, err = a.cfg.Access.Caller(c.r.Context(), token, nil); err != nil {
			return nil, err
		}
	}
	seed, origin := a.cfg.Seed(), queryOrigin(c)
	if caller.May(acl.AllNodes) { // otherwise the ACLs may remove some of the instances drawn
		origin.Limit = int(min(c.params.number("limit"), math.MaxInt32))
	}
	result := v.Catalog.Execute(q, origin, a.cfg.Elsewhere(token.NewContext(c.r.Context())),
		rand.New(rand.NewChaCha8(seed)))
	if result.Datacenter == "" { // a remote datacenter has already applied its own ACLs
		result.Instances = filterByACL(c, result.Instances, caller.MayReadInstance)
	}
	if limit := c.params.number("limit"); limit > 0 && limit < uint64(len(result.Instances)) {
		result.Instances = result.Instances[:limit]
	}
	// A server that has not caught up since its restart cannot report an empty result.
	if err := state.ConfirmAbsence(a.cfg.Store); len(result.Instances) == 0 && err != nil {
		return nil, err
	}
	if len(result.Instances) == 0 && result.Silent > 0 { // the status stays 200, as in Consul
		c.w.Header().Set(HeaderIncomplete, "true")
		c.warn("a failover datacenter did not respond, so the result may be incomplete")
	}
	return QueryExecution{Service: q.Service.Service, Nodes: mapSlice(result.Instances, toServiceEntry),
		DNS: q.DNS, Datacenter: cmp.Or(result.Datacenter, a.cfg.Datacenter), Failovers: result.Failovers}, nil
}

// resolveQuery looks up a query by name or ID using the request's consistency mode, and
// sets the read headers. It also returns the view in which it found the query.
func (a *API) resolveQuery(c *call, name string) (*catalog.Query, *state.View, error) {
	v, err := a.viewForRead(c)
	if err != nil {
		return nil, nil, err
	}
	q, index, err := v.Catalog.Resolve(name, nil)
	switch {
	case errors.Is(err, catalog.ErrNoQuery):
		a.setReadHeaders(c, index) // some clients need the headers even on a 404
		return nil, nil, cmp.Or(state.ConfirmAbsence(a.cfg.Store), errNoQuery)
	case err != nil:
		return nil, nil, invalid(err)
	}
	a.setReadHeaders(c, index)
	return q, v, nil
}

// addOriginHeaders returns r with header.Agent and header.Client set, unless another
// agent has already set them. A request from another datacenter is left unchanged,
// because its originating agent is not a node in this datacenter and the receiving
// server must not be mistaken for that agent.
func (a *API) addOriginHeaders(r *http.Request) *http.Request {
	if fromOtherDatacenter(r) || r.Header.Get(header.Agent) != "" {
		return r
	}
	r = r.Clone(r.Context())
	r.Header.Set(header.Agent, a.cfg.Agent.Self().Config.NodeName)
	client, _, _ := strings.Cut(r.Header.Get("X-Forwarded-For"), ",")
	if client = strings.TrimSpace(client); client == "" {
		if addr, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
			client = addr.Addr().String()
		}
	}
	r.Header.Set(header.Client, client)
	return r
}

// queryOrigin returns the origin of a request, from ?near and the headers set by
// addOriginHeaders.
func queryOrigin(c *call) catalog.QuerySource {
	addr, _ := netip.ParseAddr(c.r.Header.Get(header.Client)) // the zero Addr means unknown
	return catalog.QuerySource{Near: c.params.text("near"), Node: c.r.Header.Get(header.Agent), Addr: addr}
}

// QueryBody is the body of POST /v1/query and of PUT /v1/query/:id.
type QueryBody catalog.Query

// The parts of a QueryBody that need their own decoders.
type (
	queryFailoverBody catalog.QueryFailover
	queryTargetBody   catalog.QueryTarget
)

// redacted is the placeholder that Consul shows for a token that the client may not
// read.
const redacted = "<hidden>"

// UnmarshalJSON accepts the same field spellings as Consul.
func (q *QueryBody) UnmarshalJSON(b []byte) error {
	var near string
	service := into(&q.Service, apitypes.Fields{
		"Failover": (*queryFailoverBody)(&q.Service.Failover),
		"Connect":  apitypes.Unsupported, "SamenessGroup": apitypes.Unsupported, "Peer": apitypes.Unsupported,
	})
	err := apitypes.DecodeFields(b, q, apitypes.Fields{
		"Template": into(&q.Template), "Service": service, "DNS": into(&q.DNS), "CreateIndex": nil, "ModifyIndex": nil,
		"Near": &near, // belongs in Service, but an example in Consul's docs put it here
	})
	q.Service.Near = cmp.Or(q.Service.Near, near)
	return err
}

// UnmarshalJSON accepts the same field spellings as Consul.
func (f *queryFailoverBody) UnmarshalJSON(b []byte) error {
	var targets []queryTargetBody
	err := apitypes.DecodeFields(b, f, apitypes.Fields{"Targets": &targets})
	f.Targets = nil
	for _, t := range targets {
		f.Targets = append(f.Targets, catalog.QueryTarget(t))
	}
	return err
}

// UnmarshalJSON accepts the same field spellings as Consul.
func (t *queryTargetBody) UnmarshalJSON(b []byte) error {
	return apitypes.DecodeFields(b, t, apitypes.Fields{"PeerName": &t.Peer})
}

// decodeQuery decodes the query in the request body and checks that the caller may
// write it.
func (a *API) decodeQuery(c *call) (*catalog.Query, error) {
	var body QueryBody
	if err := c.decode(&body); err != nil {
		return nil, err
	}
	q := (*catalog.Query)(&body)
	reqs := queryRequests(q, acl.Write)
	if reqs == nil && c.caller != nil && c.caller.IsAnonymous() {
		if session, _ := a.cfg.Store.View().KV.Session(q.Session, nil); session == nil {
			// anonymous callers must not fill the servers' memory
			reqs = append(reqs, acl.Query.Write(""))
		}
	}
	return q, c.caller.Require(reqs...)
}

// checkQuery rejects a query that the catalog would always reject, before it reaches
// the Raft log. It also rejects queries that the catalog would accept but that are
// clearly mistakes.
func checkQuery(q *catalog.Query) error {
	if q.Service.Service == "" {
		return Invalidf("Must provide a Service name to query")
	}
	if q.Token == redacted {
		return Invalidf("Bad Token %q: this is the placeholder for a redacted token; provide the actual token", redacted)
	}
	if err := q.Validate(); err != nil { // limits the length of the regular expression
		return invalid(err)
	}
	_, err := catalog.CompileRegexp(q.Template.Regexp)
	return invalid(err)
}
