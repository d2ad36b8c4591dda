package acl

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// The IDs of the built-in policies.
const (
	ManagementID = reservedPrefix + "01"
	ReadOnlyID   = reservedPrefix + "02"
)

// A Policy is a named set of rules.
type Policy struct {
	ID          string
	Name        string
	Description string
	Rules       string
	Datacenters []string `json:",omitempty"` // where it applies; empty means everywhere
	Stamp

	parsed *Ruleset
}

var (
	policyName = regexp.MustCompile(`^[A-Za-z0-9_-]+/?[A-Za-z0-9_-]*$`)
	plainName  = regexp.MustCompile(`^[A-Za-z0-9_-]{1,256}$`)
)

// Kind implements Row.
func (*Policy) Kind() Kind            { return "policy" }
func (p *Policy) id() string          { return p.ID }
func (p *Policy) indexKeys() []string { return []string{nameKey(p.Kind(), p.Name)} }

func (p *Policy) compile() (err error) {
	p.parsed, err = Parse(fmt.Sprintf("policy %q", p.Name), p.Rules)
	return err
}

func (p *Policy) validate(s *State) error {
	old := Get[*Policy](s, p.ID, nil)
	switch renamed := old == nil || old.Name != p.Name; {
	case renamed && (len(p.Name) > 128 || !policyName.MatchString(p.Name) || strings.HasPrefix(p.Name, "builtin/")):
		return fmt.Errorf("Invalid Policy: invalid Name %.140q: use 1 to 128 letters, digits, '-', '_' and one '/', and do not begin with '/' or 'builtin/'", p.Name)
	case old != nil && isBuiltIn(p.ID) && (p.Rules != old.Rules || len(p.Datacenters) > 0):
		return fmt.Errorf("Changing the Rules or Datacenters of the builtin %s policy is not permitted", old.Name)
	}
	if other := GetByName[*Policy](s, p.Name, nil); other != nil && other != old {
		return fmt.Errorf("Invalid Policy: A Policy with Name %q already exists", p.Name)
	}
	return nil
}

// A Role is a named set of grants that many tokens can share.
type Role struct {
	ID          string
	Name        string
	Description string
	Grants
	Stamp
}

// Kind implements Row.
func (*Role) Kind() Kind            { return "role" }
func (r *Role) id() string          { return r.ID }
func (r *Role) indexKeys() []string { return []string{nameKey(r.Kind(), r.Name)} }

func (r *Role) validate(s *State) (err error) {
	if !plainName.MatchString(r.Name) {
		return fmt.Errorf("Invalid Role: invalid Name %.270q: use 1 to 256 letters, digits, '-' and '_'", r.Name)
	}
	if other := GetByName[*Role](s, r.Name, nil); other != nil && !strings.EqualFold(other.ID, r.ID) {
		return fmt.Errorf("Invalid Role: A Role with Name %q already exists", r.Name)
	}
	r.Policies, err = completeLinks[*Policy](s, r.Policies)
	return err
}

// Grants lists the sources of a token's or a role's rules.
type Grants struct {
	Policies          []Link            `json:",omitempty"`
	ServiceIdentities []ServiceIdentity `json:",omitempty"`
	NodeIdentities    []NodeIdentity    `json:",omitempty"`
	TemplatedPolicies []TemplatedPolicy `json:",omitempty"`

	generated []scopedRules // rules from the identities and templated policies
}

// scopedRules is a ruleset that applies in the listed datacenters, or in all
// datacenters if the list is empty.
type scopedRules struct {
	rules       *Ruleset
	datacenters []string
}

// A ServiceIdentity is shorthand for the template builtin/service.
type ServiceIdentity struct {
	ServiceName string
	Datacenters []string `json:",omitempty"`
}

// A NodeIdentity is shorthand for the template builtin/node.
type NodeIdentity struct{ NodeName, Datacenter string }

// A TemplatedPolicy is an instance of a Template.
type TemplatedPolicy struct {
	TemplateName      string
	TemplateVariables Variables `json:",omitzero"`
	Datacenters       []string  `json:",omitempty"`
}

// Variables holds the values to substitute into a Template.
type Variables struct{ Name string }

// allTemplatedPolicies returns the templated policies, including the ones that the
// service and node identities are shorthand for.
func (g *Grants) allTemplatedPolicies() []TemplatedPolicy {
	all := slices.Clone(g.TemplatedPolicies)
	for _, i := range g.ServiceIdentities {
		all = append(all, TemplatedPolicy{serviceTemplate, Variables{i.ServiceName}, i.Datacenters})
	}
	for _, i := range g.NodeIdentities {
		all = append(all, TemplatedPolicy{nodeTemplate, Variables{i.NodeName}, []string{i.Datacenter}})
	}
	return all
}

// HasService reports whether the grants include the identity of the named service. It is
// part of the released API, through the public types that embed Grants.
func (g *Grants) HasService(name string) bool {
	return slices.ContainsFunc(g.allTemplatedPolicies(), func(p TemplatedPolicy) bool {
		return p.TemplateName == serviceTemplate && strings.EqualFold(p.TemplateVariables.Name, name)
	})
}

func (g *Grants) compile() error {
	g.generated = nil
	for _, p := range g.allTemplatedPolicies() {
		if slices.Contains(p.Datacenters, "") {
			return errors.New("an identity is missing the name of its datacenter")
		}
		t, err := FindTemplate(p.TemplateName)
		if err != nil {
			return err
		}
		text, err := t.Render(p.TemplateVariables.Name)
		if err != nil {
			return err
		}
		rules, err := Parse(strings.TrimSpace("template "+p.TemplateName+" "+p.TemplateVariables.Name), text)
		if err != nil {
			return err
		}
		g.generated = append(g.generated, scopedRules{rules, p.Datacenters})
	}
	return nil
}

// A Link refers to a policy or a role. A write may set either field. In a stored link,
// only the ID is authoritative.
type Link struct{ ID, Name string }

// linkTarget is a row that a Link can refer to.
type linkTarget interface {
	*Policy | *Role
	Row
	link() Link
}

func (p *Policy) link() Link { return Link{p.ID, p.Name} }
func (r *Role) link() Link   { return Link{r.ID, r.Name} }

// completeLinks returns the links with both fields set and duplicates removed.
func completeLinks[R linkTarget](s *State, links []Link) (complete []Link, _ error) {
	for _, l := range links {
		row := Get[R](s, l.ID, nil)
		if l.ID == "" {
			row = GetByName[R](s, l.Name, nil)
		}
		if row == nil {
			return nil, fmt.Errorf("No such ACL %s with name or ID %.140q", row.Kind(), cmp.Or(l.ID, l.Name))
		}
		if !slices.Contains(complete, row.link()) {
			complete = append(complete, row.link())
		}
	}
	return complete, nil
}

// CurrentLinks returns stored links with their current names, omitting links to deleted
// rows.
func CurrentLinks[R linkTarget](s *State, links []Link) (current []Link) {
	for _, l := range links {
		if row := Get[R](s, l.ID, nil); row != nil {
			current = append(current, row.link())
		}
	}
	return current
}
