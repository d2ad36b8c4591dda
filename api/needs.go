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

// A need is what a token must have for a method of a route. The table in the
// manual is made of the texts.
type need struct {
	text string
	// asks returns what the path and the parameters need. It is nil if that
	// depends on the body or on the answer; then the handler asks c.who.
	asks func(*API, *call) []acl.Question
}

func always(q acl.Question) *need {
	return &need{string(q.Resource) + " " + q.Access.String(), func(*API, *call) []acl.Question { return []acl.Question{q} }}
}

// onPath is a need for what the rest of the path names.
func onPath(text string, ask func(string) acl.Question) *need {
	return &need{text, func(_ *API, c *call) []acl.Question { return []acl.Question{ask(c.rest)} }}
}

// onAgent is a need for the node of the agent that answers.
func onAgent(text string, ask func(string) acl.Question) *need {
	return &need{text, func(a *API, _ *call) []acl.Question { return []acl.Question{ask(a.cfg.Access.Node)} }}
}

// The needs that the router checks.
var (
	nothing  = &need{text: "nothing"} // the token is not even looked at
	anyToken = &need{text: "a token that exists, or none"}

	aclRead, aclWrite           = always(acl.ACL.Read("")), always(acl.ACL.Write(""))
	operatorRead, operatorWrite = always(acl.Operator.Read("")), always(acl.Operator.Write(""))
	keyringRead, keyringWrite   = always(acl.Keyring.Read("")), always(acl.Keyring.Write(""))

	// A secondary datacenter may be unable to resolve any other token until it has
	// accepted its rebuilt primary.
	operatorOrRecovery = &need{text: "operator write, or the server's `agent_recovery` token"}

	agentRead    = onAgent("agent read", acl.Agent.Read)
	agentWrite   = onAgent("agent write", acl.Agent.Write)
	ownNodeWrite = onAgent("node write", acl.Node.Write)

	nodeRead    = onPath("node read", acl.Node.Read)
	serviceRead = onPath("service read", acl.Service.Read)
	eventWrite  = onPath("event write", acl.Event.Write)
	keyWrite    = onPath("key write", acl.Key.Write)

	keyRead   = &need{"key read; of many keys, rows: key read, and with `enable_key_list_policy` key list on the prefix", asksToReadKeys}
	keyDelete = &need{"key write; with `?recurse` on the prefix and in every rule below it", asksToDeleteKeys}

	ownServiceRead  = &need{"service read", asksForOwnService(acl.Read)}
	ownServiceWrite = &need{"service write", asksForOwnService(acl.Write)}
	ownCheckWrite   = &need{"write on the check's service, or else on the node", func(a *API, c *call) []acl.Question { return a.ownCheck(c.rest) }}
	sessionWrite    = &need{"session write on the session's node", asksForSession}
	oldQueryWrite   = &need{"query write on its name, if it has one; also on a new name", asksForQuery}
)

// The needs that handlers check.
var (
	nodeRows     = &need{text: "rows: node read"}
	serviceRows  = &need{text: "rows: service read"}
	instanceRows = &need{text: "rows: node read, and service read if there is a service"}
	ownCheckRows = &need{text: "rows: read on the check's service, or else on the node"}
	sessionRows  = &need{text: "rows: session read on the session's node"}
	eventRows    = &need{text: "rows: event read"}
	queryRows    = &need{text: "rows: query read; acl write for queries without a name"}

	newServiceWrite = &need{text: "service write, also on the service that it replaces"}
	newCheckWrite   = &need{text: ownCheckWrite.text}
	newSessionWrite = &need{text: sessionWrite.text}
	newQueryWrite   = &need{text: "query write on its name; without a name, a token or a session is enough"}
	nodeWrite       = &need{text: "node write"}
	registerWrite   = &need{text: "write on each node and service that it changes, or whose check it changes"}
	deregisterWrite = &need{text: "node write; or service write for a service or its check"}
	queryRead       = &need{text: "query read, if it has a name; `/execute`, rows: node read and service read, by the query's token if it has one"}
	eachOperation   = &need{text: "for each operation what the single request needs; the answer to a refusal is 409"}
)

func asksToReadKeys(a *API, c *call) []acl.Question {
	switch {
	case !c.q.flag("recurse") && !c.q.flag("keys"):
		return []acl.Question{acl.Key.Read(c.rest)}
	case a.cfg.Access.KeyList:
		return []acl.Question{{Resource: acl.Key, Access: acl.List, Name: c.rest}}
	}
	return nil
}

func asksToDeleteKeys(_ *API, c *call) []acl.Question {
	if c.q.flag("recurse") {
		return []acl.Question{acl.DeleteTree(c.rest)}
	}
	return []acl.Question{acl.Key.Write(c.rest)}
}

func asksForOwnService(level acl.Access) func(*API, *call) []acl.Question {
	return func(a *API, c *call) []acl.Question { return a.ownService(c.rest, level) }
}

// ownService returns the question for a service of this agent, if it has one with that ID.
func (a *API) ownService(id string, level acl.Access) []acl.Question {
	for _, s := range a.cfg.Agent.Services() {
		if s.ID == id {
			return []acl.Question{{Resource: acl.Service, Access: level, Name: s.Service}}
		}
	}
	return nil
}

// ownCheck returns the question for changing a check of this agent, if it has one with that ID.
func (a *API) ownCheck(id string) []acl.Question {
	for _, k := range a.cfg.Agent.Checks() {
		if k.CheckID == id {
			return []acl.Question{acl.OwnerOf(k, acl.Write)}
		}
	}
	return nil
}

// requireOwn checks again, right before the agent acts, the questions for its
// service or check in the path. The router asks nothing for an unknown ID, and
// that may have been registered since.
func (a *API) requireOwn(c *call, what string) error {
	if c.who == nil {
		return nil
	}
	asks := c.need.asks(a, c)
	if asks == nil {
		return Missingf("Unknown %s ID %q. Ensure that the %[1]s ID is passed, not the %[1]s name.", what, c.rest)
	}
	return c.who.Require(asks...)
}

func (a *API) requireService(c *call, def ServiceDefinition) error {
	if c.who == nil {
		return nil
	}
	needs := append(a.ownService(cmp.Or(def.ID, def.Name), acl.Write), acl.Service.Write(def.Name))
	for _, k := range def.Checks {
		needs = append(needs, a.beyondOwner(k)...)
	}
	return c.who.Require(needs...)
}

// beyondOwner returns what a check needs that concerns more than its service. An
// alias shows the health of another one, and the ID of a maintenance blocks it.
func (a *API) beyondOwner(def CheckDefinition) []acl.Question {
	needs := a.ownService(def.AliasService, acl.Read)
	if id := cmp.Or(def.ID, def.Name); id == "_node_maintenance" || strings.HasPrefix(id, "_service_maintenance:") {
		needs = append(needs, acl.Node.Write(a.cfg.Access.Node))
	}
	return needs
}

func (a *API) requireCheck(c *call, def CheckDefinition) error {
	if c.who == nil {
		return nil
	}
	owner := []acl.Question{acl.Node.Write(a.cfg.Access.Node)}
	if def.ServiceID != "" {
		if owner = a.ownService(def.ServiceID, acl.Write); owner == nil {
			return Missingf("ServiceID %q does not exist", def.ServiceID)
		}
	}
	return c.who.Require(slices.Concat(owner, a.beyondOwner(def), a.ownCheck(cmp.Or(def.ID, def.Name)))...)
}

// withToken returns the request's context with its token, for what the agent
// writes to the catalog on the caller's behalf.
func (c *call) withToken() context.Context { return access.CredentialOf(c.r).In(c.r.Context()) }

func asksForSession(a *API, c *call) []acl.Question {
	if x, _ := a.cfg.Store.View().KV.Session(c.rest, nil); x != nil {
		return []acl.Question{acl.Session.Write(nodeOf(x))}
	}
	return nil
}

func asksForQuery(a *API, c *call) []acl.Question {
	q, _ := a.cfg.Store.View().Catalog.Query(c.rest, nil)
	return onQuery(q, acl.Write)
}

// onQuery returns the question for a prepared query. One without a name is
// protected only by its ID, which nobody can guess.
func onQuery(q *catalog.Query, level acl.Access) []acl.Question {
	if q == nil || q.Name == "" && q.Template.Type == "" {
		return nil
	}
	return []acl.Question{{Resource: acl.Query, Access: level, Name: q.Name}}
}

func (c *call) seesQuery(q *catalog.Query) bool {
	asks := onQuery(q, acl.Read)
	return c.seesSecrets() || asks != nil && c.who.May(asks[0])
}

// queryShape hides the token of a query from who may not see secrets.
func (c *call) queryShape(q *catalog.Query) *catalog.Query {
	if q.Token == "" || c.seesSecrets() {
		return q
	}
	shown := *q
	shown.Token = redacted
	return &shown
}

// refusedOperations returns an error for each operation of a transaction that the caller may not do.
func (a *API) refusedOperations(c *call, ops []state.Operation) (refused []state.OpError) {
	if c.who == nil {
		return nil
	}
	cat := a.cfg.Store.View().Catalog
	for i := range ops {
		var err error
		if ops[i].Entry != nil {
			err = a.requireKey(c, &ops[i])
		} else {
			err = requireRow(c.who, cat, ops[:i], ops[i])
		}
		if err != nil {
			refused = append(refused, state.OpError{Op: i, What: err.Error()})
		}
	}
	return refused
}

func (a *API) requireKey(c *call, op *state.Operation) error {
	switch key := op.Entry.Key; op.Verb {
	case state.VerbGet, state.VerbGetOrEmpty:
		if !c.seesKey(key) {
			op.Verb = state.VerbGetOrEmpty // its result is left out, and no error tells whether it exists
		}
	case state.VerbGetTree:
		if a.cfg.Access.KeyList {
			return c.who.Require(acl.Question{Resource: acl.Key, Access: acl.List, Name: key})
		}
	case state.VerbCheckIndex, state.VerbCheckSession:
		return c.who.Require(acl.Key.Read(key))
	case state.VerbDeleteTree:
		return c.who.Require(acl.DeleteTree(key))
	default:
		return c.who.Require(acl.Key.Write(key))
	}
	return nil
}

// requireRow checks an operation on the catalog, which follows those in before.
func requireRow(who *acl.Caller, cat *catalog.State, before []state.Operation, op state.Operation) error {
	reg := op.Row.Normalize()
	switch op.Verb {
	case state.VerbGet:
		return nil
	case state.VerbSet, state.VerbCAS:
		for _, b := range before { // the service of a check may be new too
			if len(reg.Checks) > 0 && b.Row != nil && b.Row.Node.Node == reg.Node.Node && (b.Verb == state.VerbSet || b.Verb == state.VerbCAS) {
				if s := b.Row.Normalize().Service; s != nil && s.ID == reg.Checks[0].ServiceID {
					reg.Service = s
				}
			}
		}
		return who.RequireRegister(cat, reg)
	}
	d := catalog.Deregistration{Node: reg.Node.Node}
	if reg.Service != nil {
		d.ServiceID = reg.Service.ID
	} else if len(reg.Checks) > 0 {
		d.CheckID = reg.Checks[0].CheckID
	} else if n, _ := cat.NodeByID(reg.Node.ID, nil); n != nil { // the ID counts, whatever name stands beside it
		d.Node = n.Node
	}
	return who.RequireDeregister(cat, d)
}

func (c *call) seesResult(r state.OpResult) bool {
	switch {
	case r.Node != nil:
		return c.who.SeesNode(r.Node)
	case r.Service != nil:
		return c.who.SeesService(r.Service)
	case r.Check != nil:
		return c.seesOwner(r.Check)
	}
	return c.seesKey(r.Entry.Key)
}

func (c *call) seesOwner(k *catalog.Check) bool { return c.who.May(acl.OwnerOf(k, acl.Read)) }
