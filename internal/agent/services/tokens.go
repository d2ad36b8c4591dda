package services

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/localcatalog"
	"praetor/internal/state"
)

// requestToken returns the token that the request itself supplied. The default token is
// not stored with a definition, so that a new default token also applies to existing
// definitions.
func requestToken(ctx context.Context) string {
	// Origin is empty only for a token that came with the request.
	if c := access.FromContext(ctx); c.Origin == "" {
		return c.Secret
	}
	return ""
}

// tokenOf returns the token used to write a service or check to the catalog. It must be
// called on the loop.
func (r *Registry) tokenOf(serviceID, checkID string) access.Credential {
	switch secret, source := r.state.Token(serviceID, checkID); {
	case secret != "":
		return access.Credential{Secret: secret, Origin: "the one supplied at registration"}
	case source == localcatalog.FromFile:
		return r.tokens.For(access.ServiceRegistration)
	}
	return r.tokens.For(access.Default)
}

// tokenRegistration is the part of a registration that is written with one token.
type tokenRegistration struct {
	token access.Credential
	catalog.Registration
}

// splitByToken splits a registration by token. The node, the service and each check may
// have different tokens. Without tokens, there is a single part.
func (r *Registry) splitByToken(reg catalog.Registration) (parts []*tokenRegistration) {
	partFor := func(token access.Credential) *tokenRegistration {
		i := slices.IndexFunc(parts, func(p *tokenRegistration) bool { return p.token == token })
		if i < 0 {
			i, parts = len(parts), append(parts, &tokenRegistration{
				token, catalog.Registration{Node: reg.Node, SkipNodeUpdate: true},
			})
		}
		return parts[i]
	}
	if reg.Service != nil {
		partFor(r.tokenOf(reg.Service.ID, "")).Service = reg.Service
	}
	for _, check := range reg.Checks {
		p := partFor(r.tokenOf(check.ServiceID, check.CheckID))
		p.Checks = append(p.Checks, check)
	}
	if !reg.SkipNodeUpdate {
		// The node update gets its own write, unless neither it nor the first part has
		// a token.
		if nodeToken := r.agentToken(); len(parts) == 0 || nodeToken != parts[0].token || nodeToken.Secret != "" {
			parts = slices.Insert(parts, 0, &tokenRegistration{nodeToken, catalog.Registration{Node: reg.Node}})
		}
		parts[0].SkipNodeUpdate = false
	}
	return parts
}

// writeFunc returns a function that performs the writes for c. writeFunc itself must be
// called on the loop.
func (r *Registry) writeFunc(c localcatalog.Call) func(context.Context) error {
	write := func(ctx context.Context, token access.Credential, cmd []byte) error {
		return ResultError(r.servers.Write(token.NewContext(ctx), cmd))
	}
	if d := c.Deregistration; c.Kind == localcatalog.Deregister {
		ownToken := r.tokenOf(d.ServiceID, d.CheckID)
		return func(ctx context.Context) error {
			// Try the agent's token first: a service's token is often deleted along
			// with the service.
			err := write(ctx, r.agentToken(), state.DeregisterCommand(d))
			if acl.IsForbidden(err) && write(ctx, ownToken, state.DeregisterCommand(d)) == nil {
				return nil
			}
			return err
		}
	}
	parts := r.splitByToken(c.Registration)
	return func(ctx context.Context) (denied error) {
		for _, p := range parts {
			switch err := write(ctx, p.token, state.RegisterCommand(p.Registration)); {
			case acl.IsForbidden(err) && p.Service != nil:
				return fmt.Errorf("service %s: %w", p.Service.ID, err) // its checks cannot be registered without it
			case acl.IsForbidden(err):
				denied = errors.Join(denied, err)
			case err != nil:
				return err
			}
		}
		return denied
	}
}
