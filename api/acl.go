package api

import (
	"encoding/json"
	"errors"
	"strings"

	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/radix"
	"praetor/internal/state"
)

// aclRoutes are the routes of access control. As in Consul, a row that the store
// refuses is answered with 500.
func (a *API) aclRoutes() []route {
	// row is the route of one kind of row. A PUT without an ID creates one.
	row := func(path, parameters string, get, put, remove handler) route {
		return route{path: path, to: anyone, methods: []method{{"GET", parameters, aclRead, get}, {"PUT", "", aclWrite, put}, {"DELETE", "", aclWrite, remove}}}
	}
	return []route{
		{path: "/v1/acl/bootstrap", to: anyone, methods: []method{{"PUT", "", nothing, a.inPrimary(a.aclBootstrap)}}},
		{path: "/v1/acl/replication", to: anyone, methods: []method{{"GET", "", nothing, a.aclReplication}}},
		{path: "/v1/acl/explain", to: anyone, local: true, travels: true, methods: []method{{"GET", "resource access name as", explainNeed, a.aclExplain}}},
		{path: "/v1/internal/acl/authorize", to: anyone, methods: []method{{"POST", "", anyToken, a.aclAuthorize}}},
		{path: "/v1/agent/token/", to: users, local: true, methods: []method{{"PUT", "", agentWrite, a.agentToken}}},

		{path: "/v1/acl/tokens", to: anyone, methods: []method{{"GET", "policy role authmethod servicename", aclRead, a.tokenList}}},
		{path: "/v1/acl/token/self", to: anyone, methods: []method{{"GET", "expanded", anyToken, a.tokenSelf}}},
		row("/v1/acl/token/", "expanded", a.tokenGet, a.tokenPut, a.tokenDelete),

		{path: "/v1/acl/policies", to: anyone, methods: []method{{"GET", "", aclRead, a.inCopy(a.policyList)}}},
		{path: "/v1/acl/policy/name/", to: anyone, methods: []method{{"GET", "", aclRead, a.inCopy(readRow(a, acl.Named, asItIs[*acl.Policy]))}}},
		row("/v1/acl/policy/", "", a.inCopy(readRow(a, acl.Get, asItIs[*acl.Policy])), a.inPrimary(a.policyPut), a.inPrimary(deleteRow[*acl.Policy](a))),

		{path: "/v1/acl/roles", to: anyone, methods: []method{{"GET", "policy", aclRead, a.inCopy(a.roleList)}}},
		{path: "/v1/acl/role/name/", to: anyone, methods: []method{{"GET", "", aclRead, a.inCopy(readRow(a, acl.Named, roleShape))}}},
		row("/v1/acl/role/", "", a.inCopy(readRow(a, acl.Get, roleShape)), a.inPrimary(a.rolePut), a.inPrimary(deleteRow[*acl.Role](a))),

		{path: "/v1/acl/templated-policies", to: anyone, methods: []method{{"GET", "", aclRead, templateList}}},
		{path: "/v1/acl/templated-policy/name/", to: anyone, methods: []method{{"GET", "", aclRead, templateGet}}},
		{path: "/v1/acl/templated-policy/preview/", to: anyone, methods: []method{{"POST", "", aclRead, templatePreview}}},

		{path: "/v1/acl/auth-methods", to: anyone, methods: []method{{"GET", "", aclRead, a.methodList}}},
		row("/v1/acl/auth-method/", "", readRow(a, acl.Get, methodShape), a.methodPut, deleteRow[*acl.AuthMethod](a)),
		{path: "/v1/acl/binding-rules", to: anyone, methods: []method{{"GET", "authmethod", aclRead, a.bindingList}}},
		row("/v1/acl/binding-rule/", "", readRow(a, acl.Get, asItIs[*acl.BindingRule]), a.bindingPut, deleteRow[*acl.BindingRule](a)),
		{path: "/v1/acl/login", to: anyone, methods: []method{{"POST", "", nothing, a.aclLogin}}},
		{path: "/v1/acl/logout", to: anyone, methods: []method{{"POST", "", &need{text: "a token that a login has made"}, a.aclLogout}}},
	}
}

// isACL reports whether a route exists only while access control is on.
func isACL(path string) bool {
	return strings.HasPrefix(path, "/v1/acl/") || strings.HasPrefix(path, "/v1/internal/acl/") || strings.HasPrefix(path, "/v1/agent/token/")
}

// headerPrimary marks a request that was sent to the primary datacenter. It goes
// no further, even if datacenters disagree about which one that is.
const headerPrimary = "X-Praetor-Primary"

// toPrimary returns the error that lets the primary datacenter answer.
func (a *API) toPrimary(c *call) error {
	if c.r.Header.Get(headerPrimary) != "" {
		return a.cfg.Access.NotPrimary()
	}
	c.r = c.r.Clone(c.r.Context())
	c.r.Header.Set(headerPrimary, "true")
	c.r.Header.Del(headerDatacenter) // it may have come from there
	q := c.r.URL.Query()
	q.Del("dc")
	q.Del("datacenter")
	c.r.URL.RawQuery = q.Encode()
	return elsewhere(a.cfg.Access.Primary)
}

// inPrimary runs a handler in the primary datacenter.
func (a *API) inPrimary(do handler) handler {
	return func(c *call) (any, error) {
		if a.cfg.Access.Secondary() {
			return nil, a.toPrimary(c)
		}
		return do(c)
	}
}

// inCopy runs a handler here if the policies and roles are here, and else in the primary datacenter.
func (a *API) inCopy(do handler) handler {
	return func(c *call) (any, error) {
		if a.cfg.Store.View().ACL.Copy.Index == 0 {
			return a.inPrimary(do)(c)
		}
		return do(c)
	}
}

// readACL is read for tokens and policies. If the last value is an error, it is
// the answer; a blocking query waits for it to go.
func (a *API) readACL(c *call, eval func(*acl.State, *radix.Waiter) any) (any, error) {
	value, err := a.read(c, func(v *state.View, w *radix.Waiter) (any, uint64) { return eval(v.ACL, w), v.ACL.Index })
	if e, ok := value.(error); ok {
		return nil, e
	}
	return value, err
}

// aclRow is a pointer to a row.
type aclRow interface {
	comparable
	acl.Row
}

// readRow answers the row that the path names.
func readRow[R aclRow](a *API, find func(*acl.State, string, *radix.Waiter) R, shape func(*call, *acl.State, R) R) handler {
	return func(c *call) (any, error) {
		var none R
		if c.rest == "" {
			return nil, Invalidf("Missing %s ID or name: it is the last part of the path", none.Kind())
		}
		return a.readACL(c, func(s *acl.State, w *radix.Waiter) any {
			if r := find(s, c.rest, w); r != none {
				return shape(c, s, r)
			}
			return Missingf("Requested %s does not exist: %v", none.Kind(), acl.ErrNotFound)
		})
	}
}

func asItIs[R acl.Row](_ *call, _ *acl.State, r R) R { return r }

// deleteRow deletes the row that the path names.
func deleteRow[R aclRow](a *API) handler {
	return func(c *call) (any, error) {
		var none R
		if c.rest == "" {
			return nil, Invalidf("Missing %s ID: it is the last part of the path", none.Kind())
		}
		r := acl.Get[R](a.cfg.Store.View().ACL, c.rest, nil)
		if r == none {
			return nil, Missingf("Cannot find %s to delete", none.Kind())
		}
		return a.remove(c, r)
	}
}

func (a *API) remove(c *call, r acl.Row) (any, error) {
	_, err := a.cfg.Access.Write(c.r.Context(), acl.Command{Op: acl.OpDelete, Delete: []acl.Ref{acl.RefOf(r)}})
	return boolOrError(true, err)
}

// put stores a row and answers it. It warns if one rule now hides another.
func (a *API) put(c *call, op acl.Op, r acl.Row) (any, error) {
	stored, err := a.cfg.Access.Write(c.r.Context(), acl.Put(op, r))
	if err != nil {
		return nil, err
	}
	if a.cfg.Access.Confirm(c.r.Context()) == nil {
		for _, sentence := range a.cfg.Store.View().ACL.SurprisesOf(acl.RefOf(stored), a.cfg.Datacenter) {
			c.warn(sentence)
		}
	}
	return stored, nil
}

// putWithID creates a row with a new ID, or replaces the one that the path names.
func (a *API) putWithID(c *call, r acl.Row, id *string) (any, error) {
	if c.rest != "" {
		if err := takeID(c, r, id); err != nil {
			return nil, err
		}
		return a.put(c, acl.OpUpdate, r)
	}
	if *id != "" {
		return nil, Invalidf("Cannot specify the ID when creating a %s", r.Kind())
	}
	*id = a.newID()
	return a.put(c, acl.OpCreate, r)
}

// takeID gives a row the ID in the path.
func takeID(c *call, r acl.Row, id *string) error {
	if *id != "" && !strings.EqualFold(*id, c.rest) {
		return Invalidf("The %s's ID in URL and payload do not match", r.Kind())
	}
	*id = c.rest
	return nil
}

func (a *API) newID() string {
	seed := a.cfg.Seed()
	return entropy.UUID([16]byte(seed[:]))
}

// withFields is a body that apitypes.DecodeFields reads into v.
type withFields struct {
	v      any
	others apitypes.Fields
}

// UnmarshalJSON accepts every spelling that Consul accepts. Clients send back
// the stamp of the row that they have read.
func (w *withFields) UnmarshalJSON(b []byte) error {
	return apitypes.DecodeFields(b, w.v, w.others, apitypes.Fields{"Hash": nil, "CreateIndex": nil, "ModifyIndex": nil})
}

// exactList is a list of objects without unknown fields: with a misspelt
// Datacenters, an identity would count everywhere.
type exactList[T any] struct{ to *[]T }

// UnmarshalJSON reads each element with apitypes.DecodeFields.
func (l *exactList[T]) UnmarshalJSON(b []byte) error {
	var items []json.RawMessage
	err := json.Unmarshal(b, &items)
	*l.to = make([]T, len(items))
	for i, item := range items {
		err = errors.Join(err, apitypes.DecodeFields(item, &(*l.to)[i], apitypes.Fields{"TemplateID": nil}))
	}
	return err
}

func grantFields(g *acl.Grants) apitypes.Fields {
	return apitypes.Fields{
		"ServiceIdentities": &exactList[acl.ServiceIdentity]{&g.ServiceIdentities},
		"NodeIdentities":    &exactList[acl.NodeIdentity]{&g.NodeIdentities},
		"TemplatedPolicies": &exactList[acl.TemplatedPolicy]{&g.TemplatedPolicies},
	}
}

func (a *API) aclReplication(*call) (any, error) { return a.cfg.Access.Replication(), nil }
