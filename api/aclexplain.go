package api

import (
	"cmp"

	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/apitypes"
)

var explainPermission = &permission{anyToken.text + "; agent read with `?as`", func(a *API, c *call) []acl.Request {
	if c.params.text("as") == "" {
		return nil
	}
	return agentRead.requests(a, c)
}}

// aclExplain explains the permissions of the request's token or, with ?as, of one of
// the agent's own tokens.
func (a *API) aclExplain(c *call) (any, error) {
	guard, token := a.cfg.Access, access.CredentialOf(c.r)
	if as := c.params.text("as"); as != "" {
		purpose, ok := access.PurposeByName[as]
		if !ok {
			return nil, Invalidf("Invalid value for parameter \"as\": expected default, agent, dns, replication or %s",
				access.ServiceRegistration)
		}
		token = guard.Tokens.For(purpose)
	}
	guard.Refresh(c.r.Context(), token.Secret)
	caller, err := guard.LocalCaller(c.r.Context(), token)
	if err != nil {
		return nil, err
	}
	e := Explanation{
		Origin: cmp.Or(caller.Origin, "the request"), DefaultPolicy: guard.DefaultPolicy(),
		Warnings: orEmpty(acl.ShadowWarnings(caller.Rules)),
		Sources:  mapSlice(caller.Rules, func(s *acl.Ruleset) string { return s.From }),
	}
	if token.Secret == "" {
		e.Origin = "none: the request has no token, and agent " + guard.Node + " has no default token"
	}
	if caller.Token != nil {
		e.AccessorID, e.Description = caller.Token.AccessorID, caller.Token.Description
	}
	if c.params.text("resource")+c.params.text("access")+c.params.text("name") == "" {
		return e, nil
	}
	req, err := acl.ParseRequest(c.params.text("resource"), c.params.text("access"), c.params.text("name"))
	if err != nil {
		return nil, invalid(err)
	}
	decision := caller.Decide(req)
	if e.Question, e.Allow, e.Reason = req.String(), &decision.Allow, decision.Reason(); !decision.Allow {
		e.Hidden = mapSlice(acl.ShadowedRules(caller.Rules, req), (*acl.Rule).String)
	}
	return e, nil
}

// authorization is one permission to check in /v1/internal/acl/authorize. The response
// sets Allow.
type authorization struct {
	Resource string
	Segment  string `json:",omitempty"`
	Access   string
	Allow    bool
}

const maxAuthorizations = 64

// aclAuthorize checks a batch of permissions for the request's token.
func (a *API) aclAuthorize(c *call) (any, error) {
	var list []authorization
	if err := c.decode(&strictList[authorization]{&list, apitypes.MaxElements, nil}); err != nil {
		return nil, err
	}
	if len(list) > maxAuthorizations {
		return nil, Invalidf("Refusing to process more than %d authorizations at once", maxAuthorizations)
	}
	for i, item := range list {
		q, err := acl.ParseRequest(item.Resource, item.Access, item.Segment)
		if err != nil && item.Resource != "intention" { // Consul's UI also queries service mesh permissions
			return nil, invalid(err)
		}
		list[i].Allow = err == nil && c.caller.May(q)
	}
	return list, nil
}
