package acl

import (
	"errors"
	"fmt"
	"strconv"
)

// Clients match the text of these errors. Both map to HTTP status 403.
var (
	ErrDenied   = errors.New("Permission denied")
	ErrNotFound = errors.New("ACL not found") // the token is unknown, deleted or expired
)

// IsForbidden reports whether err wraps ErrDenied or ErrNotFound.
func IsForbidden(err error) bool { return errors.Is(err, ErrDenied) || errors.Is(err, ErrNotFound) }

// A Caller is the authenticated sender of a request. If access control is disabled, the
// Caller is nil and is allowed everything.
type Caller struct {
	Identity
	AllowByDefault bool
	Origin         string // the setting that supplied the token; "" if it came with the request
}

// Fingerprint returns a value that changes whenever the caller's permissions may have: it
// covers the rules, the default policy and whether tokens are checked at all.
func (c *Caller) Fingerprint() string {
	if c == nil {
		return ""
	}
	return c.Identity.Fingerprint() + strconv.FormatBool(c.AllowByDefault)
}

// Decide returns the decision for q under the caller's rules.
func (c *Caller) Decide(q Request) Decision {
	if c == nil {
		return Decision{Allow: true}
	}
	return Decide(c.Rules, c.AllowByDefault, q)
}

// May reports whether the caller is allowed the access in q.
func (c *Caller) May(q Request) bool { return c.Decide(q).Allow }

// Require returns an error wrapping ErrDenied for the first request that is not
// allowed. The error names the token, the missing permission and the reason.
func (c *Caller) Require(requests ...Request) error {
	for _, q := range requests {
		if d := c.Decide(q); !d.Allow {
			return c.deniedError(q, d)
		}
	}
	return nil
}

func (c *Caller) deniedError(q Request, d Decision) error {
	switch {
	case c.Token == nil:
		return fmt.Errorf("%w: no server is available to resolve this token, and acl.down_policy does not grant %v",
			ErrDenied, q)
	case c.IsAnonymous(): // programs compare this text with Consul's
		return fmt.Errorf("%w: anonymous token lacks permission %v. %s", ErrDenied, q,
			"The anonymous token is used implicitly when a request does not specify a token.")
	}
	return WithOrigin(fmt.Errorf("%w: token with AccessorID '%s' lacks permission %v: %s",
		ErrDenied, c.Token.AccessorID, q, d.Reason()), c.Origin)
}

// WithOrigin annotates err with the setting that supplied the token, if any.
func WithOrigin(err error, origin string) error {
	if origin == "" {
		return err
	}
	return fmt.Errorf("%w (the token is %s)", err, origin)
}

// IsAnonymous reports whether the caller has no token of its own.
func (c *Caller) IsAnonymous() bool { return c.Token == nil || c.Token.AccessorID == AnonymousID }
