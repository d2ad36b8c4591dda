package acl

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/internal/lib/radix"
)

// reservedPrefix is the prefix of the IDs of built-in rows.
const reservedPrefix = "00000000-0000-0000-0000-0000000000"

func isBuiltIn(id string) bool { return strings.HasPrefix(id, reservedPrefix) }

// The anonymous token is used for requests that have no token.
const (
	AnonymousID     = reservedPrefix + "02"
	anonymousSecret = "anonymous"
)

// A Token grants permissions to anyone who knows its secret.
type Token struct {
	AccessorID  string // the token's public identifier
	SecretID    string
	Description string
	Grants
	Roles          []Link    `json:",omitempty"`
	Local          bool      // valid only in the datacenter that created it
	AuthMethod     string    `json:",omitempty"` // the auth method that created it, if any
	ExpirationTime time.Time `json:",omitzero"`
	CreateTime     time.Time
	Stamp
}

// NewManagementToken returns a token with all permissions.
func NewManagementToken(accessor, secret, description string, now time.Time) *Token {
	return &Token{AccessorID: accessor, SecretID: secret, Description: description, CreateTime: now,
		Grants: Grants{Policies: []Link{{ID: ManagementID}}}}
}

// Expired reports whether the token has expired.
func (t *Token) Expired(now time.Time) bool {
	return !t.ExpirationTime.IsZero() && !now.Before(t.ExpirationTime)
}

// Kind implements Row.
func (*Token) Kind() Kind   { return "token" }
func (t *Token) id() string { return t.AccessorID }

func (t *Token) indexKeys() []string {
	keys := []string{secretKey(t.SecretID)}
	if !t.ExpirationTime.IsZero() {
		keys = append(keys, fmt.Sprintf("%s%012d/%s", expiryPrefix, t.ExpirationTime.Unix(), t.AccessorID))
	}
	use := func(u Use, name string) { keys = append(keys, u.keyPrefix(name)+strings.ToLower(t.AccessorID)) }
	for _, l := range t.Policies {
		use(UsesPolicy, l.ID)
	}
	for _, l := range t.Roles {
		use(UsesRole, l.ID)
	}
	if t.AuthMethod != "" {
		use(UsesAuthMethod, t.AuthMethod)
	}
	for _, p := range t.allTemplatedPolicies() {
		if p.TemplateName == serviceTemplate {
			use(UsesService, p.TemplateVariables.Name)
		}
	}
	return keys
}

// A Use is a way in which a token refers to something else. Tokens are indexed by each.
type Use string

// The uses. Policies and roles are identified by ID, and the others by name.
const (
	UsesPolicy     Use = "policy" // directly, not through a role
	UsesRole       Use = "role"
	UsesAuthMethod Use = "method"
	UsesService    Use = "service" // a service identity
)

func (u Use) keyPrefix(name string) string {
	return "uses/" + string(u) + "/" + radix.KeyPrefix(strings.ToLower(name))
}

// TokensUsing returns the tokens that refer to name, sorted by ID. The name is
// case-insensitive. If w is not nil, it fires when the result changes.
func (s *State) TokensUsing(u Use, name string, w *radix.Waiter) (tokens []*Token) {
	for _, r := range s.rows.All(u.keyPrefix(name), w) {
		tokens = append(tokens, r.(*Token))
	}
	return tokens
}

// expiryPrefix is the key prefix of the index that sorts tokens by expiration time.
const expiryPrefix = "expires/"

// A Digest is the hash of a secret, used as a lookup key in place of the secret.
type Digest [sha256.Size]byte

// DigestOf returns the digest of a secret. An empty secret stands for the anonymous
// token.
func DigestOf(secret string) Digest { return sha256.Sum256([]byte(cmp.Or(secret, anonymousSecret))) }

func secretKey(secret string) string {
	d := DigestOf(secret)
	return "secret/" + string(d[:])
}

func (t *Token) validate(s *State) (err error) {
	if old := Get[*Token](s, t.AccessorID, nil); old != nil {
		err = t.inherit(old)
	} else {
		err = t.validateNew(s)
	}
	if err != nil {
		return err
	}
	listsDatacenters := func(i ServiceIdentity) bool { return len(i.Datacenters) > 0 }
	if t.Local && slices.ContainsFunc(t.ServiceIdentities, listsDatacenters) {
		return errors.New("a service identity cannot specify a list of datacenters on a local token")
	}
	if t.Policies, err = completeLinks[*Policy](s, t.Policies); err != nil {
		return err
	}
	t.Roles, err = completeLinks[*Role](s, t.Roles)
	return err
}

func (t *Token) validateNew(s *State) error {
	switch {
	case isBuiltIn(t.AccessorID) || isBuiltIn(t.SecretID):
		return fmt.Errorf("Invalid Token: UUIDs with the prefix %q are reserved", reservedPrefix)
	case s.TokenBySecret(t.SecretID, nil) != nil || Get[*Token](s, t.SecretID, nil) != nil ||
		strings.EqualFold(t.SecretID, t.AccessorID):
		return errors.New("Invalid Token: SecretID is already in use")
	case s.TokenBySecret(t.AccessorID, nil) != nil:
		return errors.New("Invalid Token: AccessorID is already in use")
	case t.AuthMethod != "" && Get[*AuthMethod](s, t.AuthMethod, nil) == nil:
		return fmt.Errorf("Invalid Token: the auth method %q was deleted", t.AuthMethod)
	}
	return nil
}

// inherit copies the immutable fields from old. An update may omit them but must not
// change them.
func (t *Token) inherit(old *Token) error {
	switch {
	case t.SecretID != "" && DigestOf(t.SecretID) != DigestOf(old.SecretID):
		return errors.New("Changing a token's SecretID is not permitted")
	case t.Local != old.Local:
		return fmt.Errorf("Cannot toggle local mode of %s", t.AccessorID)
	case t.AuthMethod != "" && t.AuthMethod != old.AuthMethod:
		return fmt.Errorf("Cannot change AuthMethod of %s", t.AccessorID)
	case !t.ExpirationTime.IsZero() && !t.ExpirationTime.Equal(old.ExpirationTime):
		return fmt.Errorf("Cannot change expiration time of %s", t.AccessorID)
	}
	t.SecretID = old.SecretID
	t.AuthMethod = old.AuthMethod
	t.ExpirationTime = old.ExpirationTime
	t.CreateTime = old.CreateTime
	return nil
}
