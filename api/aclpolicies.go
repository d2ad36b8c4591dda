package api

import (
	"crypto/sha256"
	"slices"

	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/radix"
)

// listedPolicy is a policy without its rules.
type listedPolicy struct {
	ID, Name, Description string
	Datacenters           []string
	acl.Stamp
}

func (a *API) policyList(c *call) (any, error) {
	return a.readACL(c, func(s *acl.State, w *radix.Waiter) any {
		return mapSlice(acl.All[*acl.Policy](s, w), func(p *acl.Policy) listedPolicy {
			return listedPolicy{p.ID, p.Name, p.Description, p.Datacenters, p.Stamp}
		})
	})
}

func (a *API) policyPut(c *call) (any, error) {
	p := new(acl.Policy)
	if err := c.decode(into(p, stampFields, apitypes.Fields{"Syntax": nil})); err != nil {
		return nil, err
	}
	// A newer server may accept syntax that this one does not. Keep rules that fail to
	// parse here out of the Raft log.
	rules, err := acl.Parse("", p.Rules)
	if err != nil {
		return nil, err
	}
	c.warn(slices.Compact(slices.Sorted(slices.Values(rules.Ignored)))...)
	return a.putWithID(c, p, &p.ID)
}

// withCurrentLinks returns a copy of a role whose policy links have the policies'
// current names. Links to deleted policies are omitted.
func withCurrentLinks(_ *call, s *acl.State, stored *acl.Role) *acl.Role {
	r := *stored
	r.Policies = acl.CurrentLinks[*acl.Policy](s, r.Policies)
	return &r
}

func (a *API) roleList(c *call) (any, error) {
	return a.readACL(c, func(s *acl.State, w *radix.Waiter) any {
		acl.All[*acl.Policy](s, w) // watch policies: the response includes their names
		roles := mapSlice(acl.All[*acl.Role](s, w), func(r *acl.Role) *acl.Role { return withCurrentLinks(c, s, r) })
		return filterSlice(roles, func(r *acl.Role) bool {
			return c.params.text("policy") == "" || acl.HasLink(r.Policies, c.params.text("policy"))
		})
	})
}

func (a *API) rolePut(c *call) (any, error) {
	r := new(acl.Role)
	if err := c.decode(into(r, stampFields, grantFields(&r.Grants))); err != nil {
		return nil, err
	}
	return a.putWithID(c, r, &r.ID)
}

func templateList(*call) (any, error) {
	byName := map[string]acl.Template{}
	for _, t := range acl.Templates {
		byName[t.TemplateName] = t
	}
	return byName, nil
}

func templateGet(c *call) (any, error) {
	t, err := acl.FindTemplate(c.pathArg)
	return t, invalid(err)
}

// templatePreview returns the policy that a template expands to.
func templatePreview(c *call) (any, error) {
	var vars acl.Variables
	if err := c.decodeOptional(into(&vars, stampFields)); err != nil {
		return nil, err
	}
	t, err := acl.FindTemplate(c.pathArg)
	if err != nil {
		return nil, invalid(err)
	}
	rules, err := t.Render(vars.Name)
	if err != nil {
		return nil, invalid(err)
	}
	sum := sha256.Sum256([]byte(rules))
	id := entropy.UUID([16]byte(sum[:]))
	return acl.Policy{
		ID: id, Name: "synthetic-policy-" + id, Description: "generated from " + t.TemplateName, Rules: rules,
	}, nil
}
