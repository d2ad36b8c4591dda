package acl

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
)

// An AuthMethod describes a trusted external identity provider. It lets a program
// exchange a credential that it already has, such as a JWT, for a token.
type AuthMethod struct {
	Name          string
	Type          string
	DisplayName   string          `json:",omitempty"`
	Description   string          `json:",omitempty"`
	MaxTokenTTL   string          `json:",omitempty"` // a duration; "" if tokens do not expire
	TokenLocality string          `json:",omitempty"` // "local" (the default) or "global"
	Config        json.RawMessage `json:",omitempty"` // see package login
	Stamp
}

// Kind implements Row.
func (*AuthMethod) Kind() Kind          { return "auth method" }
func (m *AuthMethod) id() string        { return m.Name }
func (*AuthMethod) indexKeys() []string { return nil }
func (*AuthMethod) compile() error      { return nil }

func (m *AuthMethod) validate(s *State) error {
	switch old := Get[*AuthMethod](s, m.Name, nil); {
	case !plainName.MatchString(m.Name):
		return fmt.Errorf("Invalid Auth Method: invalid Name %.270q: use 1 to 256 letters, digits, '-' and '_'", m.Name)
	case m.TokenLocality != "" && m.TokenLocality != "local" && m.TokenLocality != "global":
		return fmt.Errorf("Invalid Auth Method: TokenLocality %.40q is neither local nor global", m.TokenLocality)
	case old != nil && old.Type != m.Type:
		return fmt.Errorf("Invalid Auth Method: the Type of %s cannot be changed", m.Name)
	}
	return nil
}

// A BindingRule grants permissions to logins whose claims match its Selector.
type BindingRule struct {
	ID          string
	Description string
	AuthMethod  string
	Selector    string    // in the ?filter language; "" matches all logins
	BindType    string    // service, node, role, policy or templated-policy
	BindName    string    // may contain variables, such as ${value.name}
	BindVars    Variables `json:",omitzero"` // variables for a templated policy
	Stamp
}

// Kind implements Row.
func (*BindingRule) Kind() Kind          { return "binding rule" }
func (b *BindingRule) id() string        { return b.ID }
func (*BindingRule) indexKeys() []string { return nil }
func (*BindingRule) compile() error      { return nil }

func (b *BindingRule) validate(s *State) error {
	switch old := Get[*BindingRule](s, b.ID, nil); {
	case Get[*AuthMethod](s, b.AuthMethod, nil) == nil:
		return fmt.Errorf("Invalid Binding Rule: cannot find auth method with name %.270q", b.AuthMethod)
	case old != nil && !strings.EqualFold(old.AuthMethod, b.AuthMethod):
		return fmt.Errorf("Invalid Binding Rule: the AuthMethod of %s cannot be changed", b.ID)
	}
	return nil
}

var bindVariable = regexp.MustCompile(`\$\{[^}]*\}`)

// Bind adds the rule's grants to a new token, substituting variables from values. A
// role or policy that does not exist is skipped.
func (b *BindingRule) Bind(t *Token, s *State, datacenter string, values map[string]string) (err error) {
	expand := func(text string) string {
		return bindVariable.ReplaceAllStringFunc(text, func(v string) string {
			value := values[strings.TrimSpace(v[2:len(v)-1])]
			if value == "" { // "admin${value.team}" must not become "admin"
				err = fmt.Errorf("the auth method provides no value for %.100s", v)
			}
			return strings.ToLower(value)
		})
	}
	name, vars := expand(b.BindName), Variables{expand(b.BindVars.Name)}
	if err != nil {
		return err
	}
	switch b.BindType {
	case "service":
		t.ServiceIdentities = append(t.ServiceIdentities, ServiceIdentity{ServiceName: name})
	case "node":
		t.NodeIdentities = append(t.NodeIdentities, NodeIdentity{name, datacenter})
	case "templated-policy":
		t.TemplatedPolicies = append(t.TemplatedPolicies, TemplatedPolicy{TemplateName: name, TemplateVariables: vars})
	case "role":
		if r := GetByName[*Role](s, name, nil); r != nil {
			t.Roles = append(t.Roles, r.link())
		}
	case "policy":
		if p := GetByName[*Policy](s, name, nil); p != nil {
			t.Policies = append(t.Policies, p.link())
		}
	default:
		return fmt.Errorf("unknown BindType %.40q: expected service, node, role, policy or templated-policy", b.BindType)
	}
	return t.compile()
}

// Empty reports whether the token has no policies, roles, identities or templated
// policies.
func (t *Token) Empty() bool { return len(t.Policies)+len(t.Roles)+len(t.allTemplatedPolicies()) == 0 }
