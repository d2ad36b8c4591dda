package api

import (
	"cmp"

	"praetor/internal/access"
	"praetor/internal/acl"
)

var explainNeed = &need{anyToken.text + "; agent read with `?as`", func(a *API, c *call) []acl.Question {
	if c.q.text("as") == "" {
		return nil
	}
	return agentRead.asks(a, c)
}}

// aclExplain explains the token of the request, or with ?as one of the agent's own.
func (a *API) aclExplain(c *call) (any, error) {
	g, token := a.cfg.Access, access.CredentialOf(c.r)
	if as := c.q.text("as"); as != "" {
		purpose, ok := access.Settable[as]
		if !ok {
			return nil, Invalidf("Invalid value for parameter \"as\": expected default, agent, dns, replication or %s", access.Files)
		}
		token = g.Tokens.For(purpose)
	}
	g.Refresh(c.r.Context(), token.Secret)
	who, err := g.LocalCaller(c.r.Context(), token)
	if err != nil {
		return nil, err
	}
	e := Explanation{
		Origin: cmp.Or(who.Origin, "the request"), DefaultPolicy: g.DefaultPolicy(), Warnings: orEmpty(acl.Surprises(who.Rules)),
		Sources: mapped(who.Rules, func(s *acl.Ruleset) string { return s.From }),
	}
	if token.Secret == "" {
		e.Origin = "nowhere: no token was given, and agent " + g.Node + " has no default token"
	}
	if who.Token != nil {
		e.AccessorID, e.Description = who.Token.AccessorID, who.Token.Description
	}
	if c.q.text("resource")+c.q.text("access")+c.q.text("name") == "" {
		return e, nil
	}
	q, err := acl.ParseQuestion(c.q.text("resource"), c.q.text("access"), c.q.text("name"))
	if err != nil {
		return nil, Invalidf("%v", err)
	}
	d := who.Decide(q)
	if e.Question, e.Allow, e.Reason = q.String(), &d.Allow, d.Reason(); !d.Allow {
		e.Hidden = mapped(acl.Hidden(who.Rules, q), (*acl.Rule).String)
	}
	return e, nil
}

// authorization is a question of /v1/internal/acl/authorize, and its answer.
type authorization struct {
	Resource string
	Segment  string `json:",omitempty"`
	Access   string
	Allow    bool
}

const maxAuthorizations = 64

// aclAuthorize answers many questions at once.
func (a *API) aclAuthorize(c *call) (any, error) {
	var list []authorization
	if err := c.decode(&exactList[authorization]{&list}); err != nil {
		return nil, err
	}
	if len(list) > maxAuthorizations {
		return nil, Invalidf("Refusing to process more than %d authorizations at once", maxAuthorizations)
	}
	for i, x := range list {
		q, err := acl.ParseQuestion(x.Resource, x.Access, x.Segment)
		if err != nil && x.Resource != "intention" { // Consul's page asks for those of the mesh
			return nil, Invalidf("%v", err)
		}
		list[i].Allow = err == nil && c.who.May(q)
	}
	return list, nil
}
