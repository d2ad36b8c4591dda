package api

import (
	"strings"

	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/internal/header"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// aclRoutes returns the ACL routes. In this package, an ACL row is a stored token,
// policy, role, auth method or binding rule. As in Consul, the status is 500 if the
// store rejects a row.
func (a *API) aclRoutes() []route {
	// crudRoute returns the route for one kind of row. A PUT without an ID creates a
	// row.
	crudRoute := func(path, parameters string, getHandler, putHandler, deleteHandler handler) route {
		return route{
			path: path, audience: anyone, methods: []method{
				{"GET", parameters, aclRead, getHandler}, {"PUT", "", aclWrite, putHandler},
				{"DELETE", "", aclWrite, deleteHandler},
			},
		}
	}
	return []route{
		{path: "/v1/acl/bootstrap", audience: anyone, methods: put("", public, a.inPrimary(a.aclBootstrap))},
		{path: "/v1/acl/replication", audience: anyone, methods: get("", public, a.aclReplication)},
		{path: "/v1/acl/explain", audience: anyone, local: true, crossDC: true,
			methods: get("resource access name as", explainPermission, a.aclExplain)},
		{path: "/v1/internal/acl/authorize", audience: anyone,
			methods: []method{{"POST", "", anyToken, a.aclAuthorize}}},
		{path: "/v1/agent/token/", audience: users, local: true, methods: put("", agentWrite, a.agentTokenSet)},

		{path: "/v1/acl/tokens", audience: anyone,
			methods: get("policy role authmethod servicename", aclRead, a.tokenList)},
		{path: "/v1/acl/token/self", audience: anyone, methods: get("expanded", anyToken, a.tokenSelf)},
		crudRoute("/v1/acl/token/", "expanded", a.tokenGet, a.tokenPut, a.tokenDelete),

		{path: "/v1/acl/policies", audience: anyone, methods: get("", aclRead, a.inReplicaOrPrimary(a.policyList))},
		{path: "/v1/acl/policy/name/", audience: anyone,
			methods: get("", aclRead, a.inReplicaOrPrimary(readRow(a, acl.GetByName, returnAsStored[*acl.Policy])))},
		crudRoute("/v1/acl/policy/", "", a.inReplicaOrPrimary(readRow(a, acl.Get, returnAsStored[*acl.Policy])),
			a.inPrimary(a.policyPut), a.inPrimary(deleteRow[*acl.Policy](a))),

		{path: "/v1/acl/roles", audience: anyone, methods: get("policy", aclRead, a.inReplicaOrPrimary(a.roleList))},
		{path: "/v1/acl/role/name/", audience: anyone,
			methods: get("", aclRead, a.inReplicaOrPrimary(readRow(a, acl.GetByName, withCurrentLinks)))},
		crudRoute("/v1/acl/role/", "", a.inReplicaOrPrimary(readRow(a, acl.Get, withCurrentLinks)),
			a.inPrimary(a.rolePut), a.inPrimary(deleteRow[*acl.Role](a))),

		{path: "/v1/acl/templated-policies", audience: anyone, methods: get("", aclRead, templateList)},
		{path: "/v1/acl/templated-policy/name/", audience: anyone, methods: get("", aclRead, templateGet)},
		{path: "/v1/acl/templated-policy/preview/", audience: anyone,
			methods: []method{{"POST", "", aclRead, templatePreview}}},

		{path: "/v1/acl/auth-methods", audience: anyone, methods: get("", aclRead, a.authMethodList)},
		crudRoute("/v1/acl/auth-method/", "", readRow(a, acl.Get, redactAuthMethod),
			a.authMethodPut, deleteRow[*acl.AuthMethod](a)),
		{path: "/v1/acl/binding-rules", audience: anyone, methods: get("authmethod", aclRead, a.bindingList)},
		crudRoute("/v1/acl/binding-rule/", "", readRow(a, acl.Get, returnAsStored[*acl.BindingRule]),
			a.bindingPut, deleteRow[*acl.BindingRule](a)),
		{path: "/v1/acl/login", audience: anyone, methods: []method{{"POST", "", public, a.aclLogin}}},
		{path: "/v1/acl/logout", audience: anyone,
			methods: []method{{"POST", "", &permission{text: "a token created by login"}, a.aclLogout}}},
	}
}

// isACLPath reports whether path exists only when ACLs are enabled.
func isACLPath(path string) bool {
	return strings.HasPrefix(path, "/v1/acl/") || strings.HasPrefix(path, "/v1/internal/acl/") ||
		strings.HasPrefix(path, "/v1/agent/token/")
}

// forwardToPrimary prepares the request for the primary datacenter and returns the
// error that makes serve forward it there.
func (a *API) forwardToPrimary(c *call) error {
	if c.r.Header.Get(header.Primary) != "" {
		return a.cfg.Access.NotPrimaryError()
	}
	c.r = c.r.Clone(c.r.Context())
	c.r.Header.Set(header.Primary, "true")
	c.r.Header.Del(header.FromDatacenter) // the request may have come from the primary
	q := c.r.URL.Query()
	q.Del("dc")
	q.Del("datacenter")
	c.r.URL.RawQuery = q.Encode()
	return otherDatacenterError(a.cfg.Access.Primary)
}

// inPrimary wraps h so that it runs in the primary datacenter.
func (a *API) inPrimary(h handler) handler {
	return func(c *call) (any, error) {
		if a.cfg.Access.IsSecondary() {
			return nil, a.forwardToPrimary(c)
		}
		return h(c)
	}
}

// inReplicaOrPrimary wraps h so that it runs locally if policies and roles have been
// replicated to this datacenter, and in the primary datacenter otherwise.
func (a *API) inReplicaOrPrimary(h handler) handler {
	return func(c *call) (any, error) {
		// The index is 0 until the replica is complete.
		if a.cfg.Store.View().ACL.Copy.Index == 0 {
			return a.inPrimary(h)(c)
		}
		return h(c)
	}
}

// readACL is like read, but for the ACL state. eval may return an error as its value. A
// blocking query treats that error like any other result and waits for it to change; if
// the final result is an error, readACL returns it.
func (a *API) readACL(c *call, eval func(*acl.State, *radix.Waiter) any) (any, error) {
	value, err := a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) { return eval(v.ACL, w), v.ACL.Index })
	if e, ok := value.(error); ok {
		return nil, e
	}
	return value, err
}

// aclRow is satisfied by pointers to the ACL row types.
type aclRow interface {
	comparable
	acl.Row
}

// readRow returns a handler that responds with the row named in the path. find looks
// the row up, and convert prepares it for the response.
func readRow[R aclRow](
	a *API, find func(*acl.State, string, *radix.Waiter) R, convert func(*call, *acl.State, R) R,
) handler {
	return func(c *call) (any, error) {
		var zero R
		if c.pathArg == "" {
			return nil, Invalidf("Missing %s ID or name: add it to the end of the path", zero.Kind())
		}
		return a.readACL(c, func(s *acl.State, w *radix.Waiter) any {
			if r := find(s, c.pathArg, w); r != zero {
				watchLinks(s, r, w)
				return convert(c, s, r)
			}
			return NotFoundf("Requested %s does not exist: %v", zero.Kind(), acl.ErrNotFound)
		})
	}
}

// watchLinks registers w on the policies and roles that r links to, directly or through a
// role, because a response includes their current names.
func watchLinks(s *acl.State, r acl.Row, w *radix.Waiter) {
	var policies []acl.Link
	switch r := r.(type) {
	case *acl.Role:
		policies = r.Policies
	case *acl.Token:
		policies = r.Policies
		for _, l := range r.Roles {
			if role := acl.Get[*acl.Role](s, l.ID, w); role != nil {
				watchLinks(s, role, w)
			}
		}
	}
	for _, l := range policies {
		acl.Get[*acl.Policy](s, l.ID, w)
	}
}

// returnAsStored is the convert function of readRow for rows that need no conversion.
func returnAsStored[R acl.Row](_ *call, _ *acl.State, r R) R { return r }

// deleteRow returns a handler that deletes the row named in the path.
func deleteRow[R aclRow](a *API) handler {
	return func(c *call) (any, error) {
		var zero R
		if c.pathArg == "" {
			return nil, Invalidf("Missing %s ID: add it to the end of the path", zero.Kind())
		}
		r := acl.Get[R](a.cfg.Store.View().ACL, c.pathArg, nil)
		if r == zero {
			return nil, NotFoundf("Cannot find %s to delete", zero.Kind())
		}
		return a.deleteACLRow(c, r)
	}
}

func (a *API) deleteACLRow(c *call, r acl.Row) (any, error) {
	_, err := a.cfg.Access.Write(c.r.Context(), acl.Command{Op: acl.OpDelete, Delete: []acl.Ref{acl.RefOf(r)}})
	return true, err
}

// putACLRow stores a row and returns the stored version. It warns the client if one ACL
// rule now shadows (takes precedence over) another.
func (a *API) putACLRow(c *call, op acl.Op, r acl.Row) (any, error) {
	stored, err := a.cfg.Access.Write(c.r.Context(), acl.Put(op, r))
	if err != nil {
		return nil, err
	}
	if p, ok := r.(*acl.Policy); ok {
		c.warn(acl.WildcardWarnings(p.Rules)...)
	}
	// The warnings are computed from this server's state, which must first include the
	// write.
	if a.cfg.Access.CatchUp(c.r.Context()) == nil {
		c.warn(a.cfg.Store.View().ACL.ShadowWarningsFor(acl.RefOf(stored), a.cfg.Datacenter)...)
	}
	return stored, nil
}

// putWithID replaces the row named in the path or, if the path names none, creates a
// row with a new ID.
func (a *API) putWithID(c *call, r acl.Row, id *string) (any, error) {
	if c.pathArg != "" {
		if err := setIDFromPath(c, r, id); err != nil {
			return nil, err
		}
		return a.putACLRow(c, acl.OpUpdate, r)
	}
	if *id != "" {
		return nil, Invalidf("Cannot specify the ID when creating a %s", r.Kind())
	}
	*id = a.newID()
	return a.putACLRow(c, acl.OpCreate, r)
}

// setIDFromPath sets *id to the ID in the path. It fails if the body specified a
// different ID.
func setIDFromPath(c *call, r acl.Row, id *string) error {
	if *id != "" && !strings.EqualFold(*id, c.pathArg) {
		return Invalidf("The %s's ID in URL and payload do not match", r.Kind())
	}
	*id = c.pathArg
	return nil
}

func (a *API) newID() string {
	seed := a.cfg.Seed()
	return entropy.UUID([16]byte(seed[:]))
}

// stampFields ignores the hash and indexes, which clients send back when they update a row
// that they have read.
var stampFields = apitypes.Fields{"Hash": nil, "CreateIndex": nil, "ModifyIndex": nil}

// maxIdentities limits each list of identities or templated policies of a token or role.
const maxIdentities = 1 << 16

// grantFields returns strict decoders for the identities and templated policies of a
// token or role. Otherwise, an identity with a misspelled Datacenters field would apply
// in every datacenter.
func grantFields(g *acl.Grants) apitypes.Fields {
	extra := apitypes.Fields{"TemplateID": nil}
	return apitypes.Fields{
		"ServiceIdentities": &strictList[acl.ServiceIdentity]{&g.ServiceIdentities, maxIdentities, extra},
		"NodeIdentities":    &strictList[acl.NodeIdentity]{&g.NodeIdentities, maxIdentities, extra},
		"TemplatedPolicies": &strictList[acl.TemplatedPolicy]{&g.TemplatedPolicies, maxIdentities, extra},
	}
}

func (a *API) aclReplication(*call) (any, error) { return a.cfg.Access.Replication(), nil }
