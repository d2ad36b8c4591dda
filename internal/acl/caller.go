package acl

import (
	"errors"
	"fmt"
)

// Clients search for the words of these errors. Both are answered with 403.
var (
	ErrDenied   = errors.New("Permission denied")
	ErrNotFound = errors.New("ACL not found") // the token is unknown, deleted or expired
)

// IsForbidden reports whether an error is one of ErrDenied and ErrNotFound.
func IsForbidden(err error) bool { return errors.Is(err, ErrDenied) || errors.Is(err, ErrNotFound) }

// A Caller is who makes a request. Without access control the Caller is nil,
// and may do everything.
type Caller struct {
	Identity
	AllowByDefault bool
	Origin         string // the setting that the token comes from; "" if the request brought it
}

// Decide answers a question, with the reason.
func (c *Caller) Decide(q Request) Decision {
	if c == nil {
		return Decision{Allow: true}
	}
	return Decide(c.Rules, c.AllowByDefault, q)
}

// May reports whether the caller has the access.
func (c *Caller) May(q Request) bool { return c.Decide(q).Allow }

// Require returns an ErrDenied for the first access that the caller lacks. It
// says which token lacks what, and why.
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
		return fmt.Errorf("%w: no server can tell what this token may do, and acl.down_policy does not grant %v", ErrDenied, q)
	case c.Anonymous(): // programs compare this text with Consul's
		return fmt.Errorf("%w: anonymous token lacks permission %v. %s", ErrDenied, q,
			"The anonymous token is used implicitly when a request does not specify a token.")
	}
	return WithOrigin(fmt.Errorf("%w: token with AccessorID '%s' lacks permission %v: %s", ErrDenied, c.Token.AccessorID, q, d.Reason()), c.Origin)
}

// WithOrigin adds to a refusal which of the configured tokens was used.
func WithOrigin(err error, origin string) error {
	if origin == "" {
		return err
	}
	return fmt.Errorf("%w (the token is %s)", err, origin)
}

// Anonymous reports whether the caller has no token of its own.
func (c *Caller) Anonymous() bool { return c.Token == nil || c.Token.AccessorID == AnonymousID }
