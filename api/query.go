package api

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"strings"

	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// queryPath is the prefix of the paths of single queries.
const queryPath = "/v1/query/"

// queryRoutes are the routes of prepared queries. After /v1/query/ comes an ID,
// or an ID or name followed by /execute or /explain.
func (a *API) queryRoutes() []route {
	return []route{
		{path: "/v1/query", audience: anyone, methods: []method{{"GET", "", perQueryRead, a.queryList}, {"POST", "", newQueryWrite, a.queryCreate}}},
		{path: queryPath, audience: anyone, methods: []method{
			{"GET", "near limit", queryRead, a.queryGet}, {"PUT", "", existingQueryWrite, a.queryUpdate}, {"DELETE", "", existingQueryWrite, a.queryDelete},
		}},
	}
}

// queryID is the answer to the creation of a query.
type queryID struct{ ID string }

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
	return queryID{q.ID}, err
}

func (a *API) queryUpdate(c *call) (any, error) {
	if err := a.checkQueryToChange(c); err != nil {
		return nil, err
	}
	q, err := a.decodeQuery(c)
	if err != nil {
		return nil, err
	}
	q.ID = c.rest // an ID in the body is ignored
	if err := checkQuery(q); err != nil {
		return nil, err
	}
	return nil, queryWriteError(a.write(c, state.CatalogCommand(catalog.Command{Op: catalog.OpUpdateQuery, Query: q})))
}

func (a *API) queryDelete(c *call) (any, error) {
	if err := a.checkQueryToChange(c); err != nil {
		return nil, err
	}
	return nil, queryWriteError(a.write(c, state.CatalogCommand(catalog.Command{Op: catalog.OpDeleteQuery, QueryID: c.rest})))
}

// checkQueryID refuses an ID in the path that no query can have.
func checkQueryID(c *call) error {
	if c.rest == "" {
		return Invalidf("Missing query ID: the path is /v1/query/ID")
	}
	if len(c.rest) > catalog.MaxName {
		return errNoQuery
	}
	return nil
}

// checkQueryToChange is checkQueryID for a write. No right was checked for a query
// that does not exist, so nothing goes into the log for it.
func (a *API) checkQueryToChange(c *call) error {
	if q, _ := a.cfg.Store.View().Catalog.Query(c.rest, nil); q == nil && c.caller != nil {
		return cmp.Or(checkQueryID(c), errNoQuery)
	}
	return checkQueryID(c)
}

var errNoQuery = Missingf("%v", catalog.ErrNoQuery)

// queryWriteError returns an error if a write found no query to change.
func queryWriteError(ok bool, err error) error {
	if err == nil && !ok {
		return errNoQuery
	}
	return err
}

// queryGet answers a list with the query that has the ID. It also serves the
// paths that end in /execute and /explain.
func (a *API) queryGet(c *call) (any, error) {
	if name, ok := strings.CutSuffix(c.rest, "/execute"); ok {
		return a.queryExecute(c, name)
	}
	if name, ok := strings.CutSuffix(c.rest, "/explain"); ok {
		return a.queryExplain(c, name)
	}
	if err := checkQueryID(c); err != nil {
		return nil, err
	}
	value, err := a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) {
		q, index := v.Catalog.Query(c.rest, w)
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

// queryExplain answers the query that a name resolves to.
func (a *API) queryExplain(c *call, name string) (any, error) {
	q, _, err := a.resolveQuery(c, name)
	if err != nil {
		return nil, err
	}
	return QueryExplanation{Query: c.redactQuery(q)}, c.caller.Require(queryRequests(q, acl.Read)...)
}

// HeaderIncomplete marks the empty result of a prepared query that could not ask all
// of its failover datacenters.
const HeaderIncomplete = "X-Praetor-Incomplete"

// queryExecute executes a query and answers its result. As in Consul, it does
// not block: the order changes each time, and there is no way to wait for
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
	seed := a.cfg.Seed()
	e := v.Catalog.Execute(q, queryOrigin(c), a.cfg.Elsewhere(token.NewContext(c.r.Context())), rand.New(rand.NewChaCha8(seed)))
	if e.Datacenter == "" { // another datacenter has applied its own rules
		e.Instances = filterByACL(c, e.Instances, caller.SeesInstance)
	}
	if limit := c.q.number("limit"); limit > 0 && limit < uint64(len(e.Instances)) {
		e.Instances = e.Instances[:limit]
	}
	if err := state.ConfirmAbsence(a.cfg.Store); len(e.Instances) == 0 && err != nil {
		return nil, err
	}
	if len(e.Instances) == 0 && e.Silent > 0 { // the status stays 200, as in Consul
		c.w.Header().Set(HeaderIncomplete, "true")
		c.warn("a failover datacenter did not respond, so there may be instances")
	}
	out := QueryExecution{Service: q.Service.Service, Nodes: mapSlice(e.Instances, toServiceEntry),
		DNS: q.DNS, Datacenter: e.Datacenter, Failovers: e.Failovers}
	if out.Datacenter == "" {
		out.Datacenter = a.cfg.Datacenter
	}
	return out, nil
}

// resolveQuery finds the query for a name or an ID, in the consistency mode of the
// request. It also returns the view that the query was found in, and sets the
// headers of a read.
func (a *API) resolveQuery(c *call, name string) (*catalog.Query, *state.View, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, nil, err
	}
	q, index, err := v.Catalog.Resolve(name, nil)
	switch {
	case errors.Is(err, catalog.ErrNoQuery):
		a.setReadHeaders(c, index) // some clients need them on a 404 too
		return nil, nil, cmp.Or(state.ConfirmAbsence(a.cfg.Store), errNoQuery)
	case err != nil:
		return nil, nil, Invalidf("%v", err)
	}
	a.setReadHeaders(c, index)
	return q, v, nil
}

// These headers tell a server who asks for a query: the name of the agent that
// was asked, and the address of its client. They only affect the order of the answer.
const (
	headerAgent  = "X-Praetor-Agent"
	headerClient = "X-Praetor-Client"
)

// addOriginHeaders returns the request with the two headers, unless another agent has
// already set them. A request from another datacenter has no agent here, and the
// server that receives it must not pose as one.
func (a *API) addOriginHeaders(r *http.Request) *http.Request {
	if fromOtherDatacenter(r) {
		return r
	}
	if r.Header.Get(headerAgent) != "" {
		return r
	}
	r = r.Clone(r.Context())
	r.Header.Set(headerAgent, a.cfg.Agent.Self().Config.NodeName)
	client, _, _ := strings.Cut(r.Header.Get("X-Forwarded-For"), ",")
	if client = strings.TrimSpace(client); client == "" {
		if addr, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
			client = addr.Addr().String()
		}
	}
	r.Header.Set(headerClient, client)
	return r
}

// queryOrigin reads the headers that introduced has set.
func queryOrigin(c *call) catalog.Asker {
	addr, _ := netip.ParseAddr(c.r.Header.Get(headerClient)) // the zero Addr means unknown
	return catalog.Asker{Near: c.q.text("near"), Node: c.r.Header.Get(headerAgent), Addr: addr}
}

// QueryBody is the body of POST /v1/query and of PUT /v1/query/:id.
type QueryBody catalog.Query

// The parts of a QueryBody.
type (
	queryServiceBody  catalog.ServiceQuery
	queryFailoverBody catalog.QueryFailover
	queryTargetBody   catalog.QueryTarget
	queryTemplateBody catalog.QueryTemplate
	queryDNSBody      catalog.QueryDNS
)

// redacted is what Consul shows instead of a token that the client may not see.
const redacted = "<hidden>"

// UnmarshalJSON accepts every spelling that Consul accepts.
func (q *QueryBody) UnmarshalJSON(b []byte) error {
	var near string
	err := apitypes.DecodeFields(b, q, apitypes.Fields{
		"Template": (*queryTemplateBody)(&q.Template), "Service": (*queryServiceBody)(&q.Service),
		"DNS": (*queryDNSBody)(&q.DNS), "CreateIndex": nil, "ModifyIndex": nil,
		"Near": &near, // it belongs in Service, but an example in Consul's documentation had it here
	})
	q.Service.Near = cmp.Or(q.Service.Near, near)
	return err
}

// UnmarshalJSON accepts every spelling that Consul accepts.
func (s *queryServiceBody) UnmarshalJSON(b []byte) error {
	return apitypes.DecodeFields(b, s, apitypes.Fields{
		"Failover": (*queryFailoverBody)(&s.Failover),
		"Connect":  apitypes.Absent, "SamenessGroup": apitypes.Absent, "Peer": apitypes.Absent,
	})
}

// UnmarshalJSON accepts every spelling that Consul accepts.
func (f *queryFailoverBody) UnmarshalJSON(b []byte) error {
	var targets []queryTargetBody
	err := apitypes.DecodeFields(b, f, apitypes.Fields{"Targets": &targets})
	f.Targets = nil
	for _, t := range targets {
		f.Targets = append(f.Targets, catalog.QueryTarget(t))
	}
	return err
}

// UnmarshalJSON accepts every spelling that Consul accepts.
func (t *queryTargetBody) UnmarshalJSON(b []byte) error {
	return apitypes.DecodeFields(b, t, apitypes.Fields{"PeerName": &t.Peer})
}

// UnmarshalJSON accepts every spelling that Consul accepts.
func (t *queryTemplateBody) UnmarshalJSON(b []byte) error {
	return apitypes.DecodeFields(b, t)
}

// UnmarshalJSON accepts every spelling that Consul accepts.
func (d *queryDNSBody) UnmarshalJSON(b []byte) error {
	return apitypes.DecodeFields(b, d)
}

// decodeQuery reads a query from the request's body, if the caller may write it.
func (a *API) decodeQuery(c *call) (*catalog.Query, error) {
	var body QueryBody
	if err := c.decode(&body); err != nil {
		return nil, err
	}
	q := (*catalog.Query)(&body)
	reqs := queryRequests(q, acl.Write)
	if reqs == nil && c.caller != nil && c.caller.Anonymous() {
		if session, _ := a.cfg.Store.View().KV.Session(q.Session, nil); session == nil { // a stranger must not fill the servers' memory
			reqs = append(reqs, acl.Query.Write(""))
		}
	}
	return q, c.caller.Require(reqs...)
}

// checkQuery refuses a query that the catalog would refuse in every state,
// before it gets into the log. It also refuses queries that the catalog would
// accept but that must be mistakes.
func checkQuery(q *catalog.Query) error {
	if q.Service.Service == "" {
		return Invalidf("Must provide a Service name to query")
	}
	if q.Token == redacted {
		return Invalidf("Bad Token %q: it is what is shown for a token that is not, give the token itself", redacted)
	}
	if _, err := catalog.CompileRegexp(q.Template.Regexp); err != nil {
		return Invalidf("%v", err)
	}
	if err := q.Validate(); err != nil {
		return Invalidf("%v", err)
	}
	return nil
}
