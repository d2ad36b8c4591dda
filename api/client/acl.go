package client

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"praetor/internal/acl"
	"praetor/internal/apitypes"
)

// The objects of access control. Their fields are those of the HTTP API.
type (
	Token             = acl.Token
	Policy            = acl.Policy
	Role              = acl.Role
	AuthMethod        = acl.AuthMethod
	BindingRule       = acl.BindingRule
	Grants            = acl.Grants // what a token or a role is given
	Link              = acl.Link   // to a policy or a role; its ID or its name is enough
	ServiceIdentity   = acl.ServiceIdentity
	NodeIdentity      = acl.NodeIdentity
	TemplatedPolicy   = acl.TemplatedPolicy
	TemplateVariables = acl.Variables
	PolicyTemplate    = acl.Template
	ReplicationStatus = apitypes.ReplicationStatus
)

// ACL manages access control.
type ACL struct {
	Tokens       ACLTable[Token] // by AccessorID
	Policies     ACLTable[Policy]
	Roles        ACLTable[Role]
	AuthMethods  ACLTable[AuthMethod] // by name
	BindingRules ACLTable[BindingRule]

	c *Client
}

func newACL(c *Client) ACL {
	return ACL{
		ACLTable[Token]{c, "token", "tokens"}, ACLTable[Policy]{c, "policy", "policies"}, ACLTable[Role]{c, "role", "roles"},
		ACLTable[AuthMethod]{c, "auth-method", "auth-methods"}, ACLTable[BindingRule]{c, "binding-rule", "binding-rules"}, c,
	}
}

// ACLTable reads and writes one kind of object. A write returns the object as
// it is stored, and the server's warnings, such as that one rule hides another.
type ACLTable[T any] struct {
	c                *Client
	singular, plural string // its paths below aclPath
}

const aclPath = "/v1/acl/"

// Create creates an object. The server chooses its ID.
func (t ACLTable[T]) Create(ctx context.Context, v *T) (stored *T, warnings []string, err error) {
	return t.write(ctx, "", v)
}

// Update replaces the object with this ID.
func (t ACLTable[T]) Update(ctx context.Context, id string, v *T) (stored *T, warnings []string, err error) {
	if id == "" { // the server would create one
		return nil, nil, errors.New("update " + t.singular + ": the ID is empty")
	}
	return t.write(ctx, "/"+id, v)
}

func (t ACLTable[T]) write(ctx context.Context, suffix string, body any) (*T, []string, error) {
	return aclRequest[T](ctx, t.c, "PUT", t.singular+suffix, body)
}

// Delete removes an object.
func (t ACLTable[T]) Delete(ctx context.Context, id string) error {
	_, _, err := aclRequest[bool](ctx, t.c, "DELETE", t.singular+"/"+id, nil)
	return err
}

// Get returns the object with this ID. If there is none, IsMissing is true of
// the error; for a token, the status is 403 instead.
func (t ACLTable[T]) Get(ctx context.Context, id string, o QueryOptions) (*T, QueryMeta, error) {
	v := new(T)
	h, err := t.c.get(ctx, aclPath+t.singular+"/"+id, o.values(), v)
	if err != nil {
		v = nil
	}
	return v, parseQueryMeta(h), err
}

// Named is Get for the name of a policy or a role.
func (t ACLTable[T]) Named(ctx context.Context, name string, o QueryOptions) (*T, QueryMeta, error) {
	return t.Get(ctx, "name/"+name, o)
}

// List returns the objects. only may have parameters of the endpoint, such as
// "policy" for tokens. Policies come without Rules, auth methods without Config.
func (t ACLTable[T]) List(ctx context.Context, params url.Values, o QueryOptions) (list []T, meta QueryMeta, err error) {
	query := o.values()
	maps.Copy(query, params)
	h, err := t.c.get(ctx, aclPath+t.plural, query, &list)
	return list, parseQueryMeta(h), err
}

// aclRequest sends body to a path below aclPath, and returns the answer.
func aclRequest[T any](ctx context.Context, c *Client, method, path string, body any) (*T, []string, error) {
	result := new(T)
	h, err := c.send(ctx, method, aclPath+path, nil, body, result)
	if err != nil {
		return nil, nil, err
	}
	return result, parseWarnings(h), nil
}

// parseWarnings returns the texts of headers such as `Warning: 299 praetor "text"`.
func parseWarnings(h http.Header) (warnings []string) {
	for _, w := range h.Values("Warning") {
		if text, err := strconv.Unquote(strings.TrimPrefix(w, "299 praetor ")); err == nil {
			w = text
		}
		warnings = append(warnings, w)
	}
	return warnings
}

// Bootstrap creates the first management token. It works once. If secret is "",
// the server chooses one.
func (a ACL) Bootstrap(ctx context.Context, secret string) (*Token, error) {
	t, _, err := aclRequest[Token](ctx, a.c, "PUT", "bootstrap", struct{ BootstrapSecret string }{secret})
	return t, err
}

// CreateToken creates a token that expires after ttl on the server's clock, or
// never if ttl is 0.
func (a ACL) CreateToken(ctx context.Context, t *Token, ttl time.Duration) (stored *Token, warnings []string, err error) {
	return a.Tokens.write(ctx, "", struct {
		*Token
		ExpirationTTL time.Duration `json:",omitempty"`
	}{t, ttl})
}

// CloneToken creates a token with the rights of another. If description is "",
// it has that of the other.
func (a ACL) CloneToken(ctx context.Context, accessor, description string) (stored *Token, warnings []string, err error) {
	return a.Tokens.write(ctx, "/"+accessor+"/clone", struct{ Description string }{description})
}

// Self stands for the AccessorID of the client's own token. Reading it needs no right.
const Self = "self"

// ExpandedToken is a token with all that it links to.
type ExpandedToken struct {
	ExpandedPolicies      []Policy // also those of its roles
	ExpandedRoles         []Role
	AgentACLDefaultPolicy string
	AgentACLDownPolicy    string
	ResolvedByAgent       string
	Token
}

// ExpandToken returns a token with its policies and roles.
func (a ACL) ExpandToken(ctx context.Context, accessor string, o QueryOptions) (t ExpandedToken, meta QueryMeta, err error) {
	query := o.values()
	query.Set("expanded", "true")
	h, err := a.c.get(ctx, aclPath+"token/"+accessor, query, &t)
	return t, parseQueryMeta(h), err
}

// Templates returns the templates for policies, by name.
func (a ACL) Templates(ctx context.Context) (all map[string]PolicyTemplate, err error) {
	_, err = a.c.get(ctx, aclPath+"templated-policies", nil, &all)
	return all, err
}

// Preview returns the policy that a template makes of the variables.
func (a ACL) Preview(ctx context.Context, template string, v TemplateVariables) (*Policy, error) {
	p, _, err := aclRequest[Policy](ctx, a.c, "POST", "templated-policy/preview/"+template, v)
	return p, err
}

// Login exchanges a bearer token, such as a JWT, for a token. meta goes into its description.
func (a ACL) Login(ctx context.Context, method, bearer string, meta map[string]string) (*Token, error) {
	t, _, err := aclRequest[Token](ctx, a.c, "POST", "login", map[string]any{"AuthMethod": method, "BearerToken": bearer, "Meta": meta})
	return t, err
}

// Logout deletes the client's own token, which must come from Login.
func (a ACL) Logout(ctx context.Context) error {
	_, _, err := aclRequest[bool](ctx, a.c, "POST", "logout", nil)
	return err
}

// SetAgentToken sets the agent's token for a purpose, such as "default", "agent"
// or "dns". An empty secret clears it.
func (a ACL) SetAgentToken(ctx context.Context, purpose, secret string) (warnings []string, err error) {
	h, err := a.c.send(ctx, "PUT", "/v1/agent/token/"+purpose, nil, struct{ Token string }{secret}, nil)
	return parseWarnings(h), err
}

// Question asks what a token may do. All fields are optional.
type Question struct {
	Resource, Access, Name string // such as "key", "write", "app/config"
	As                     string // the purpose of one of the agent's tokens; "" means the client's token
}

// Explain returns which token counts at the agent, whether it may do a thing, and why.
func (a ACL) Explain(ctx context.Context, q Question) (e apitypes.Explanation, err error) {
	query := url.Values{"resource": {q.Resource}, "access": {q.Access}, "name": {q.Name}, "as": {q.As}}
	maps.DeleteFunc(query, func(_ string, v []string) bool { return v[0] == "" })
	_, err = a.c.get(ctx, aclPath+"explain", query, &e)
	return e, err
}

// Replication returns how far the datacenter has copied from the primary one.
func (a ACL) Replication(ctx context.Context) (s ReplicationStatus, err error) {
	_, err = a.c.get(ctx, aclPath+"replication", nil, &s)
	return s, err
}
