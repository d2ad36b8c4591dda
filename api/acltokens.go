package api

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/apitypes"
	"praetor/internal/lib/radix"
)

// minTokenTTL is the minimum lifetime of a token, as in Consul.
const minTokenTTL = time.Minute

var (
	errTokenNotFound = fmt.Errorf("token does not exist: %w", acl.ErrNotFound)

	errLocalTokensDisabled = errors.New(
		"Local tokens are disabled: set acl.enable_token_replication to use them in a secondary datacenter")
)

// aclBootstrap creates and returns the initial management token. It succeeds only once.
func (a *API) aclBootstrap(c *call) (any, error) {
	var body struct{ BootstrapSecret string }
	if err := c.decodeOptional(into(&body, stampFields)); err != nil {
		return nil, err
	}
	t := acl.NewManagementToken(a.newID(), cmp.Or(body.BootstrapSecret, a.newID()),
		"Bootstrap Token (Global Management)", a.cfg.Now())
	if !uuidPattern.MatchString(t.SecretID) {
		return nil, errors.New("Invalid Token: BootstrapSecret is not a valid UUID")
	}
	stored, err := a.cfg.Access.Bootstrap(c.r.Context(), t)
	if err != nil {
		return nil, err
	}
	return struct {
		ID string
		*acl.Token
	}{t.SecretID, stored.(*acl.Token)}, nil
}

// lacksGlobalTokens reports whether this is a secondary datacenter without a replica of
// the global tokens.
func (a *API) lacksGlobalTokens() bool {
	guard := a.cfg.Access
	return guard.IsSecondary() && !(guard.ReplicateTokens && a.cfg.Store.View().ACL.Copy.Tokens)
}

// liveToken returns the token with the given accessor ID, or nil if it does not exist
// or has expired.
func (a *API) liveToken(s *acl.State, accessor string, w *radix.Waiter) *acl.Token {
	if t := acl.Get[*acl.Token](s, accessor, w); t != nil && !t.Expired(a.cfg.Now()) {
		return t
	}
	return nil
}

// ownedByPrimary reports whether changes to t must be forwarded to the primary
// datacenter. t may be nil.
func (a *API) ownedByPrimary(t *acl.Token) bool {
	return a.cfg.Access.IsSecondary() && (t == nil || !t.Local)
}

// toAPIToken returns a copy of a token for a response, with its links brought up to
// date. The secret is redacted unless withSecret is set.
func toAPIToken(s *acl.State, stored *acl.Token, withSecret bool) *acl.Token {
	t := *stored
	t.Policies, t.Roles = acl.CurrentLinks[*acl.Policy](s, t.Policies), acl.CurrentLinks[*acl.Role](s, t.Roles)
	if !withSecret {
		t.SecretID = redacted
	}
	return &t
}

func (a *API) tokenList(c *call) (any, error) {
	if a.lacksGlobalTokens() {
		return nil, a.forwardToPrimary(c)
	}
	list := acl.All[*acl.Token]
	filters := 0
	for param, use := range map[string]acl.Use{
		"policy": acl.UsesPolicy, "role": acl.UsesRole, "authmethod": acl.UsesAuthMethod,
		"servicename": acl.UsesService,
	} {
		if name := c.params.text(param); name != "" {
			list = func(s *acl.State, w *radix.Waiter) []*acl.Token { return s.TokensUsing(use, name, w) }
			filters++
		}
	}
	if filters > 1 {
		return nil, errors.New("can only filter by one of policy, role, servicename and authmethod at a time")
	}
	return a.readACL(c, func(s *acl.State, w *radix.Waiter) any {
		acl.All[*acl.Policy](s, w) // watch policies and roles: the response includes their names
		acl.All[*acl.Role](s, w)
		now, showSecrets := a.cfg.Now(), c.canReadSecrets()
		live := filterSlice(list(s, w), func(t *acl.Token) bool { return !t.Expired(now) })
		return mapSlice(live, func(t *acl.Token) *acl.Token { return toAPIToken(s, t, showSecrets) })
	})
}

func (a *API) tokenGet(c *call) (any, error) {
	if c.pathArg == "" {
		return nil, Invalidf("Missing token AccessorID: add it to the end of the path")
	}
	return a.readToken(c, c.pathArg, false)
}

func (a *API) tokenSelf(c *call) (any, error) {
	if c.caller.Token == nil {
		return nil, access.ErrUnresolved
	}
	if a.cfg.Access.IsSecondary() && a.liveToken(a.cfg.Store.View().ACL, c.caller.Token.AccessorID, nil) == nil {
		return nil, a.forwardToPrimary(c)
	}
	return a.readToken(c, c.caller.Token.AccessorID, true)
}

func (a *API) readToken(c *call, accessor string, isSelf bool) (any, error) {
	if a.lacksGlobalTokens() {
		return nil, a.forwardToPrimary(c)
	}
	return a.readACL(c, func(s *acl.State, w *radix.Waiter) any {
		t := a.liveToken(s, accessor, w)
		if t == nil {
			return errTokenNotFound
		}
		watchLinks(s, t, w)
		if t = toAPIToken(s, t, isSelf || c.canReadSecrets()); c.params.flag("expanded") {
			return a.expandToken(c, s, t)
		}
		return t
	})
}

// expandedToken is a token together with the policies and roles that it links to.
type expandedToken struct {
	ExpandedPolicies      []*acl.Policy
	ExpandedRoles         []*acl.Role
	AgentACLDefaultPolicy string
	AgentACLDownPolicy    acl.DownPolicy
	ResolvedByAgent       string
	*acl.Token
}

func (a *API) expandToken(c *call, s *acl.State, t *acl.Token) expandedToken {
	roles := mapSlice(t.Roles, func(l acl.Link) *acl.Role {
		return withCurrentLinks(c, s, acl.Get[*acl.Role](s, l.ID, nil))
	})
	links := slices.Clone(t.Policies)
	for _, r := range roles {
		links = append(links, filterSlice(r.Policies, func(l acl.Link) bool { return !slices.Contains(links, l) })...)
	}
	policies := mapSlice(links, func(l acl.Link) *acl.Policy { return acl.Get[*acl.Policy](s, l.ID, nil) })
	guard := a.cfg.Access
	return expandedToken{policies, roles, guard.DefaultPolicy(), guard.CachePolicy.Down, guard.Node, t}
}

// tokenPut creates, replaces or clones a token.
func (a *API) tokenPut(c *call) (any, error) {
	t, ttl := new(acl.Token), Duration(0)
	body := into(t, stampFields, grantFields(&t.Grants),
		apitypes.Fields{"ExpirationTTL": &ttl, "AuthMethodNamespace": apitypes.Unsupported, "CreateTime": nil})
	accessor, clone := strings.CutSuffix(c.pathArg, "/clone")
	decode := c.decode
	if clone {
		decode = c.decodeOptional
	}
	if err := decode(body); err != nil {
		return nil, err
	}
	if c.pathArg == "" {
		return a.tokenCreate(c, t, time.Duration(ttl))
	}
	s := a.cfg.Store.View().ACL
	old := a.liveToken(s, accessor, nil)
	switch {
	case a.ownedByPrimary(old):
		return nil, a.forwardToPrimary(c)
	case clone && old == nil:
		return nil, errTokenNotFound
	case clone && old.AuthMethod != "":
		return nil, errors.New("Cannot clone a token created from an auth method")
	case clone:
		cloned := toAPIToken(s, old, false)
		cloned.AccessorID, cloned.SecretID, cloned.CreateTime = a.newID(), a.newID(), a.cfg.Now()
		cloned.Description = cmp.Or(t.Description, old.Description)
		return a.putACLRow(c, acl.OpCreate, cloned)
	}
	switch err := setIDFromPath(c, t, &t.AccessorID); {
	case err != nil:
		return nil, err
	case old == nil: // do not echo the path: users sometimes put the secret in it
		return nil, errors.New("Cannot find token: the path must end in its AccessorID")
	case ttl != 0:
		return nil, fmt.Errorf("Cannot change expiration time of %s", accessor)
	}
	return a.putACLRow(c, acl.OpUpdate, t)
}

func (a *API) tokenCreate(c *call, t *acl.Token, ttl time.Duration) (any, error) {
	if a.ownedByPrimary(t) {
		return nil, a.forwardToPrimary(c)
	}
	if ttl != 0 && !t.ExpirationTime.IsZero() {
		return nil, errors.New("Token Expiration TTL and Expiration Time cannot both be set")
	}
	t.AccessorID, t.SecretID, t.CreateTime = cmp.Or(t.AccessorID, a.newID()), cmp.Or(t.SecretID, a.newID()), a.cfg.Now()
	if ttl != 0 {
		t.ExpirationTime = t.CreateTime.Add(ttl)
	}
	switch {
	case a.cfg.Access.IsSecondary() && !a.cfg.Access.ReplicateTokens:
		return nil, errLocalTokensDisabled
	case !uuidPattern.MatchString(t.AccessorID):
		return nil, errors.New("Invalid Token: AccessorID is not a valid UUID")
	case !uuidPattern.MatchString(t.SecretID):
		return nil, errors.New("Invalid Token: SecretID is not a valid UUID")
	case t.AuthMethod != "":
		return nil, errors.New("AuthMethod field is disallowed outside of login")
	case !t.ExpirationTime.IsZero() && t.ExpirationTime.Sub(t.CreateTime) < minTokenTTL:
		return nil, fmt.Errorf("ExpirationTime cannot be less than %v in the future", minTokenTTL)
	}
	return a.putACLRow(c, acl.OpCreate, t)
}

func (a *API) tokenDelete(c *call) (any, error) {
	switch t := acl.Get[*acl.Token](a.cfg.Store.View().ACL, c.pathArg, nil); {
	case a.ownedByPrimary(t):
		return nil, a.forwardToPrimary(c)
	case t != nil && t.AccessorID == c.caller.Token.AccessorID:
		return nil, errors.New("Deletion of the request's authorization token is not permitted")
	}
	return deleteRow[*acl.Token](a)(c)
}

// agentTokenSet sets one of the agent's own tokens.
func (a *API) agentTokenSet(c *call) (any, error) {
	purpose, ok := access.PurposeByName[c.pathArg]
	if !ok {
		return nil, NotFoundf("Token type is unknown: expected default, agent, dns, agent_recovery, replication or %s",
			access.ServiceRegistration)
	}
	var body struct{ Token string }
	if err := c.decode(into(&body, stampFields)); err != nil {
		return nil, err
	}
	secret := strings.TrimSpace(body.Token)
	if err := access.CheckSecret(secret); err != nil {
		return nil, invalid(err)
	}
	if a.cfg.Access.Tokens.Persist == nil {
		c.warn("this token will be lost when the agent stops; set acl.enable_token_persistence to persist it")
	}
	return nil, a.cfg.Access.Tokens.Set(purpose, secret)
}
