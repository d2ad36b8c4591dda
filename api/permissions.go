package api

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/state"
)

// A permission describes what a token must be allowed to do in order to call one method
// of a route. The permission table in the manual is generated from the text field. In
// that text, "rows:" introduces the permission that each element of a list response
// requires; other elements are omitted.
type permission struct {
	text string
	// requests returns the ACL requests implied by the path and query parameters. The
	// field is nil if they depend on the request body or on the result, in which case
	// the handler checks c.caller itself.
	requests func(*API, *call) []acl.Request
}

func fixedPermission(req acl.Request) *permission {
	return &permission{string(req.Resource) + " " + req.Access.String(), func(*API, *call) []acl.Request {
		return []acl.Request{req}
	}}
}

// pathPermission returns a permission on the resource named by the rest of the path.
func pathPermission(text string, newRequest func(string) acl.Request) *permission {
	return &permission{text, func(_ *API, c *call) []acl.Request { return []acl.Request{newRequest(c.pathArg)} }}
}

// agentPermission returns a permission on the local agent's node.
func agentPermission(text string, newRequest func(string) acl.Request) *permission {
	return &permission{text, func(a *API, _ *call) []acl.Request {
		return []acl.Request{newRequest(a.cfg.Access.Node)}
	}}
}

// Permissions that the router checks.
var (
	public   = &permission{text: "nothing"} // the token is ignored
	anyToken = &permission{text: "any valid token, or no token"}

	aclRead, aclWrite           = fixedPermission(acl.ACL.Read("")), fixedPermission(acl.ACL.Write(""))
	operatorRead, operatorWrite = fixedPermission(acl.Operator.Read("")), fixedPermission(acl.Operator.Write(""))
	keyringRead, keyringWrite   = fixedPermission(acl.Keyring.Read("")), fixedPermission(acl.Keyring.Write(""))

	// After its primary datacenter is rebuilt, a secondary datacenter may be unable to
	// resolve any token except agent_recovery until it has accepted the new primary.
	operatorOrRecovery = &permission{text: "operator write, or the server's `agent_recovery` token"}
	// New servers do not form a cluster while failed ones are listed, so they can resolve no
	// other token until those have been forced to leave.
	operatorOrUnclustered = &permission{
		"operator write, or the `agent_recovery` token of a server that is in no cluster", forceLeaveRequests,
	}

	agentRead      = agentPermission("agent read", acl.Agent.Read)
	agentWrite     = agentPermission("agent write", acl.Agent.Write)
	localNodeWrite = agentPermission("node write", acl.Node.Write)

	nodeRead    = pathPermission("node read", acl.Node.Read)
	serviceRead = pathPermission("service read", acl.Service.Read)
	eventWrite  = pathPermission("event write", acl.Event.Write)
	keyWrite    = pathPermission("key write", acl.Key.Write)

	keyRead = &permission{
		"key read; when listing keys, rows: key read, plus key list on the prefix if `enable_key_list_policy` is set", keyReadRequests,
	}
	keyDelete = &permission{"key write; with `?recurse`, on the prefix and in every rule under it", keyDeleteRequests}

	localServiceRead  = &permission{"service read", pathServiceRequests(acl.Read)}
	localServiceWrite = &permission{"service write", pathServiceRequests(acl.Write)}
	localCheckWrite   = &permission{
		"write on the check's service, or on the node for a node check", func(a *API, c *call) []acl.Request {
			return a.localCheckRequests(c.pathArg)
		},
	}
	sessionWrite       = &permission{"session write on the session's node", sessionWriteRequests}
	existingQueryWrite = &permission{"query write on the query's current and new names, if any", queryWriteRequests}
)

// Permissions that the handlers check.
var (
	perNodeRead       = &permission{text: "rows: node read"}
	perServiceRead    = &permission{text: "rows: service read"}
	perInstanceRead   = &permission{text: "rows: node read, and service read if there is a service"}
	perLocalCheckRead = &permission{text: "rows: read on the check's service, or on the node for a node check"}
	perSessionRead    = &permission{text: "rows: session read on the session's node"}
	perEventRead      = &permission{text: "rows: event read"}
	perQueryRead      = &permission{text: "rows: query read; acl write for queries without a name"}

	newServiceWrite = &permission{text: "service write on the new service and on any service that it replaces"}
	newCheckWrite   = &permission{text: localCheckWrite.text}
	newSessionWrite = &permission{text: sessionWrite.text}
	newQueryWrite   = &permission{
		text: "query write on the query's name; an unnamed query needs only a token or a session",
	}
	nodeWrite       = &permission{text: "node write"}
	registerWrite   = &permission{text: "write on each node and service that is changed or whose checks are changed"}
	deregisterWrite = &permission{text: "node write; or service write for a service or its check"}
	queryRead       = &permission{
		text: "query read for a named query; for `/execute`, rows: node read and service read, using the query's token if it has one",
	}
	perOperation = &permission{
		text: "for each operation, the permission of the equivalent single request; a denial returns 409",
	}
)

func keyReadRequests(a *API, c *call) []acl.Request {
	switch {
	case !c.params.flag("recurse") && !c.params.flag("keys"):
		return []acl.Request{acl.Key.Read(c.pathArg)}
	case a.cfg.Access.EnforceKeyList:
		return []acl.Request{{Resource: acl.Key, Access: acl.List, Name: c.pathArg}}
	}
	return nil
}

func keyDeleteRequests(_ *API, c *call) []acl.Request {
	if c.params.flag("recurse") {
		return []acl.Request{acl.DeleteTree(c.pathArg)}
	}
	return []acl.Request{acl.Key.Write(c.pathArg)}
}

func pathServiceRequests(level acl.Access) func(*API, *call) []acl.Request {
	return func(a *API, c *call) []acl.Request { return a.localServiceRequests(c.pathArg, level) }
}

// localServiceRequests returns the ACL request for this agent's service with the given
// ID, or nil if there is no such service.
func (a *API) localServiceRequests(id string, level acl.Access) []acl.Request {
	for _, s := range a.cfg.Agent.Services() {
		if s.ID == id {
			return []acl.Request{{Resource: acl.Service, Access: level, Name: s.Service}}
		}
	}
	return nil
}

// localCheckRequests returns the ACL request for modifying this agent's check with the
// given ID, or nil if there is no such check.
func (a *API) localCheckRequests(id string) []acl.Request {
	for _, check := range a.cfg.Agent.Checks() {
		if check.CheckID == id {
			return []acl.Request{acl.CheckOwnerRequest(check, acl.Write)}
		}
	}
	return nil
}

// reauthorize checks the permission for the service or check in the path again, just
// before the agent acts. This is needed because the router checks nothing for an
// unknown ID, and the ID may have been registered in the meantime. kind is "service" or
// "check".
func (a *API) reauthorize(c *call, kind string) error {
	if c.caller == nil {
		return nil
	}
	reqs := c.permission.requests(a, c)
	if reqs == nil {
		return NotFoundf("Unknown %s ID %q. Ensure that the %[1]s ID is passed, not the %[1]s name.", kind, c.pathArg)
	}
	return c.caller.Require(reqs...)
}

func (a *API) authorizeService(c *call, def ServiceDefinition) error {
	if c.caller == nil {
		return nil
	}
	reqs := append(a.localServiceRequests(cmp.Or(def.ID, def.Name), acl.Write), acl.Service.Write(def.Name))
	err := c.caller.Require(reqs...)
	for i := 0; err == nil && i < len(def.Checks); i++ {
		err = c.caller.Require(a.extraCheckRequests(def.Checks[i])...)
	}
	return err
}

// extraCheckRequests returns the ACL requests that a check needs beyond write
// permission on its own service. An alias check exposes another service's health, and a
// check with a maintenance ID would block maintenance mode.
func (a *API) extraCheckRequests(def CheckDefinition) (reqs []acl.Request) {
	if def.AliasService != "" {
		reqs = a.localServiceRequests(def.AliasService, acl.Read)
	}
	if id := cmp.Or(def.ID, def.Name); id == "_node_maintenance" || strings.HasPrefix(id, "_service_maintenance:") {
		reqs = append(reqs, acl.Node.Write(a.cfg.Access.Node))
	}
	return reqs
}

func (a *API) authorizeCheck(c *call, def CheckDefinition) error {
	if c.caller == nil {
		return nil
	}
	owner := []acl.Request{acl.Node.Write(a.cfg.Access.Node)}
	if def.ServiceID != "" {
		if owner = a.localServiceRequests(def.ServiceID, acl.Write); owner == nil {
			return NotFoundf("ServiceID %q does not exist", def.ServiceID)
		}
	}
	return c.caller.Require(slices.Concat(owner, a.extraCheckRequests(def),
		a.localCheckRequests(cmp.Or(def.ID, def.Name)))...)
}

// contextWithToken returns the request's context with the token attached, for catalog
// writes that the agent makes on the caller's behalf.
func (c *call) contextWithToken() context.Context {
	return access.CredentialOf(c.r).NewContext(c.r.Context())
}

func sessionWriteRequests(a *API, c *call) []acl.Request {
	if session, _ := a.cfg.Store.View().KV.Session(c.pathArg, nil); session != nil {
		return []acl.Request{acl.Session.Write(sessionNodeName(session))}
	}
	return nil
}

func queryWriteRequests(a *API, c *call) []acl.Request {
	q, _ := a.cfg.Store.View().Catalog.Query(c.pathArg, nil)
	return queryRequests(q, acl.Write)
}

// queryRequests returns the ACL request for a prepared query, or nil for an unnamed
// query, which is protected only by its unguessable ID.
func queryRequests(q *catalog.Query, level acl.Access) []acl.Request {
	if q == nil || q.Name == "" && q.Template.Type == "" {
		return nil
	}
	return []acl.Request{{Resource: acl.Query, Access: level, Name: q.Name}}
}

func (c *call) canReadQuery(q *catalog.Query) bool {
	reqs := queryRequests(q, acl.Read)
	return c.canReadSecrets() || reqs != nil && c.caller.May(reqs[0])
}

// redactQuery hides a query's token from callers that may not read secrets.
func (c *call) redactQuery(q *catalog.Query) *catalog.Query {
	if q.Token == "" || c.canReadSecrets() {
		return q
	}
	clone := *q
	clone.Token = redacted
	return &clone
}

// deniedOperations returns an error for each transaction operation that the caller is
// not allowed to perform.
func (a *API) deniedOperations(c *call, ops []state.Operation) (denied []state.OpError) {
	if c.caller == nil {
		return nil
	}
	cat := a.cfg.Store.View().Catalog
	for i := range ops {
		var err error
		if ops[i].Entry != nil {
			err = a.authorizeKeyOp(c, &ops[i])
		} else {
			err = authorizeCatalogOp(c.caller, cat, ops[:i], ops[i])
		}
		if err != nil {
			denied = append(denied, state.OpError{Op: i, What: err.Error()})
		}
	}
	return denied
}

func (a *API) authorizeKeyOp(c *call, op *state.Operation) error {
	switch key := op.Entry.Key; op.Verb {
	case state.VerbGet, state.VerbGetOrEmpty:
		if !c.canReadKey(key) {
			op.Verb = state.VerbGetOrEmpty // the result is filtered out; no error may reveal whether the key exists
		}
	case state.VerbGetTree:
		if a.cfg.Access.EnforceKeyList {
			return c.caller.Require(acl.Request{Resource: acl.Key, Access: acl.List, Name: key})
		}
	case state.VerbCheckIndex, state.VerbCheckSession:
		return c.caller.Require(acl.Key.Read(key))
	case state.VerbDeleteTree:
		return c.caller.Require(acl.DeleteTree(key))
	default:
		return c.caller.Require(acl.Key.Write(key))
	}
	return nil
}

// authorizeCatalogOp authorizes a catalog operation. earlierOps holds the transaction's
// preceding operations.
func authorizeCatalogOp(
	caller *acl.Caller, cat *catalog.State, earlierOps []state.Operation, op state.Operation,
) error {
	reg := op.Row.Normalize()
	switch op.Verb {
	case state.VerbGet:
		return nil
	case state.VerbSet, state.VerbCAS:
		for _, earlier := range earlierOps { // an earlier operation may create the check's service
			writes := earlier.Verb == state.VerbSet || earlier.Verb == state.VerbCAS
			if len(reg.Checks) > 0 && earlier.Row != nil && earlier.Row.Node.Node == reg.Node.Node && writes {
				if s := earlier.Row.Normalize().Service; s != nil && s.ID == reg.Checks[0].ServiceID {
					reg.Service = s
				}
			}
		}
		return caller.RequireRegister(cat, reg)
	}
	d := catalog.Deregistration{Node: reg.Node.Node}
	if reg.Service != nil {
		d.ServiceID = reg.Service.ID
	} else if len(reg.Checks) > 0 {
		d.CheckID = reg.Checks[0].CheckID
	} else if n, _ := cat.NodeByID(reg.Node.ID, nil); n != nil { // the ID takes precedence over the name
		d.Node = n.Node
	}
	return caller.RequireDeregister(cat, d)
}

func (c *call) canReadResult(r state.OpResult) bool {
	switch {
	case r.Node != nil:
		return c.caller.MayReadNode(r.Node)
	case r.Service != nil:
		return c.caller.MayReadService(r.Service)
	case r.Check != nil:
		return c.canReadCheck(r.Check)
	}
	return c.canReadKey(r.Entry.Key)
}

func (c *call) canReadCheck(check *catalog.Check) bool {
	return c.caller.May(acl.CheckOwnerRequest(check, acl.Read))
}

func forceLeaveRequests(a *API, c *call) []acl.Request {
	if c.caller.IsRecovery() && a.cfg.Store != nil && len(a.cfg.Cluster().Config.Voters) == 0 {
		return nil
	}
	return []acl.Request{acl.Operator.Write("")}
}
