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

// ACL object types. Their fields match the HTTP API.
type (
	Token             = acl.Token
	Policy            = acl.Policy
	Role              = acl.Role
	AuthMethod        = acl.AuthMethod
	BindingRule       = acl.BindingRule
	Grants            = acl.Grants // the permissions granted to a token or role
	Link              = acl.Link   // refers to a policy or role by ID or name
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
		ACLTable[Token]{c, "token", "tokens"}, ACLTable[Policy]{c, "policy", "policies"},
		ACLTable[Role]{c, "role", "roles"},
		ACLTable[AuthMethod]{c, "auth-method", "auth-methods"},
		ACLTable[BindingRule]{c, "binding-rule", "binding-rules"}, c,
	}
}

// ACLTable reads and writes one kind of ACL object. Writes return the stored object and
// any server warnings, for example that one rule shadows another.
type ACLTable[T any] struct {
	c                *Client
	singular, plural string // path segments under aclPath
}

const aclPath = "/v1/acl/"

// Create creates an object. The server chooses its ID.
func (t ACLTable[T]) Create(ctx context.Context, v *T) (stored *T, warnings []string, err error) {
	return t.write(ctx, "", v)
}

// Update replaces the object with this ID.
func (t ACLTable[T]) Update(ctx context.Context, id string, v *T) (stored *T, warnings []string, err error) {
	if id == "" { // an empty ID would create a new object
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

// Get returns the object with the given ID. If it does not exist, the error satisfies
// IsNotFound, except for tokens, where the status is 403.
func (t ACLTable[T]) Get(ctx context.Context, id string, o QueryOptions) (*T, QueryMeta, error) {
	v, meta, err := getWithMeta[T](ctx, t.c, aclPath+t.singular+"/"+id, o.params())
	if err != nil {
		return nil, meta, err
	}
	return &v, meta, nil
}

// Named is like Get but looks up a policy or role by name.
func (t ACLTable[T]) Named(ctx context.Context, name string, o QueryOptions) (*T, QueryMeta, error) {
	return t.Get(ctx, "name/"+name, o)
}

// List returns the objects. params holds optional endpoint parameters, such as "policy"
// for tokens. The result omits the Rules of policies and the Config of auth methods.
func (t ACLTable[T]) List(
	ctx context.Context, params url.Values, o QueryOptions,
) (list []T, meta QueryMeta, err error) {
	query := o.params()
	maps.Copy(query, params)
	return getWithMeta[[]T](ctx, t.c, aclPath+t.plural, query)
}

// aclRequest sends body to a path under aclPath and returns the decoded response and
// its warnings.
func aclRequest[T any](ctx context.Context, c *Client, method, path string, body any) (*T, []string, error) {
	result := new(T)
	h, err := c.send(ctx, method, aclPath+path, nil, body, result)
	if err != nil {
		return nil, nil, err
	}
	return result, parseWarnings(h), nil
}

// parseWarnings extracts the messages from headers such as `Warning: 299 praetor
// "text"`.
func parseWarnings(h http.Header) (warnings []string) {
	for _, w := range h.Values("Warning") {
		if text, err := strconv.Unquote(strings.TrimPrefix(w, "299 praetor ")); err == nil {
			w = text
		}
		warnings = append(warnings, w)
	}
	return warnings
}

// Bootstrap creates the first management token. It succeeds only once. If secret is
// empty, the server generates one.
func (a ACL) Bootstrap(ctx context.Context, secret string) (*Token, error) {
	t, _, err := aclRequest[Token](ctx, a.c, "PUT", "bootstrap", struct{ BootstrapSecret string }{secret})
	return t, err
}

// CreateToken creates a token that expires after ttl on the server's clock, or
// never if ttl is 0.
func (a ACL) CreateToken(
	ctx context.Context, t *Token, ttl time.Duration,
) (stored *Token, warnings []string, err error) {
	return a.Tokens.write(ctx, "", struct {
		*Token
		ExpirationTTL time.Duration `json:",omitempty"`
	}{t, ttl})
}

// CloneToken creates a token with the same permissions as an existing one. If
// description is empty, the original's description is copied.
func (a ACL) CloneToken(
	ctx context.Context, accessor, description string,
) (stored *Token, warnings []string, err error) {
	return a.Tokens.write(ctx, "/"+accessor+"/clone", struct{ Description string }{description})
}

// Self can be passed as an AccessorID to refer to the client's own token. Reading that
// token requires no permission.
const Self = "self"

// ExpandedToken is a token together with its linked policies and roles.
type ExpandedToken struct {
	ExpandedPolicies      []Policy // includes the policies of its roles
	ExpandedRoles         []Role
	AgentACLDefaultPolicy string
	AgentACLDownPolicy    string
	ResolvedByAgent       string
	Token
}

// ExpandToken returns a token with its policies and roles.
func (a ACL) ExpandToken(
	ctx context.Context, accessor string, o QueryOptions,
) (t ExpandedToken, meta QueryMeta, err error) {
	return getWithMeta[ExpandedToken](ctx, a.c, aclPath+"token/"+accessor, o.params().with("expanded", true))
}

// Templates returns the policy templates, keyed by name.
func (a ACL) Templates(ctx context.Context) (all map[string]PolicyTemplate, err error) {
	return get[map[string]PolicyTemplate](ctx, a.c, aclPath+"templated-policies", nil)
}

// Preview renders a template with the given variables and returns the resulting policy.
func (a ACL) Preview(ctx context.Context, template string, v TemplateVariables) (*Policy, error) {
	p, _, err := aclRequest[Policy](ctx, a.c, "POST", "templated-policy/preview/"+template, v)
	return p, err
}

// Login exchanges a bearer token, such as a JWT, for an ACL token. meta is added to the
// new token's description.
func (a ACL) Login(ctx context.Context, method, bearer string, meta map[string]string) (*Token, error) {
	t, _, err := aclRequest[Token](ctx, a.c, "POST", "login", map[string]any{
		"AuthMethod": method, "BearerToken": bearer, "Meta": meta,
	})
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

// Question describes an access check for Explain to evaluate. All fields are optional.
type Question struct {
	Resource, Access, Name string // such as "key", "write", "app/config"
	As                     string // an agent token's purpose; "" means the client's token
}

// Explain reports which token the agent uses, whether that token has the access
// described by q, and why.
func (a ACL) Explain(ctx context.Context, q Question) (e apitypes.Explanation, err error) {
	query := params{}.with("resource", q.Resource).with("access", q.Access).with("name", q.Name).with("as", q.As)
	return get[apitypes.Explanation](ctx, a.c, aclPath+"explain", query)
}

// Replication returns the status of ACL replication from the primary datacenter.
func (a ACL) Replication(ctx context.Context) (s ReplicationStatus, err error) {
	return get[ReplicationStatus](ctx, a.c, aclPath+"replication", nil)
}
