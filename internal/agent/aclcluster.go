package agent

import (
	"context"
	"fmt"
	"slices"

	"praetor/catalog"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/agent/transport"
	"praetor/internal/localcatalog"
	"praetor/internal/state"
	"praetor/swim/coordinate"
)

// guardedCluster applies the same ACL rules as the HTTP API to the requests that agents
// make on their own behalf, to keep the catalog in sync. The token is carried in the
// context. The inner cluster is not embedded, so that a new method cannot bypass the
// checks by accident.
type guardedCluster struct {
	inner transport.Cluster
	guard *access.Guard
}

// writeCaller resolves the caller of a write against up-to-date tokens. It returns nil
// if the caller is this server itself.
func (g guardedCluster) writeCaller(ctx context.Context) (*acl.Caller, error) {
	if acl.DigestOf(access.FromContext(ctx).Secret) == acl.DigestOf(g.guard.InternalSecret) {
		return nil, nil
	}
	if err := g.guard.CatchUp(ctx); err != nil {
		return nil, err
	}
	return g.guard.Caller(ctx, access.FromContext(ctx), nil)
}

func (g guardedCluster) Await(ctx context.Context) { g.inner.Await(ctx) }

func (g guardedCluster) Write(ctx context.Context, cmd []byte) (state.Result, error) {
	caller, err := g.writeCaller(ctx)
	if err == nil {
		err = authorizeCommand(caller, g.guard.Store.View().Catalog, cmd)
	}
	if err != nil {
		return state.Result{}, err
	}
	return g.inner.Write(access.WithWriter(ctx, caller), cmd)
}

// authorizeCommand checks a command sent by an agent. Agents may only register and
// deregister.
func authorizeCommand(caller *acl.Caller, cat *catalog.State, cmd []byte) error {
	if kind, payload, err := state.SplitCommand(cmd, state.FirstLevel); err == nil && kind == state.KindCatalog {
		switch c, err := catalog.DecodeCommand(payload); {
		case err != nil:
			return err
		case c.Op == catalog.OpRegister:
			return caller.RequireRegister(cat, c.Registration)
		case c.Op == catalog.OpDeregister && mayForceLeave(caller, cat, c.Deregistration.Node):
			return nil
		case c.Op == catalog.OpDeregister:
			return caller.RequireDeregister(cat, c.Deregistration)
		}
	}
	return fmt.Errorf("%w: agents may not send this command", acl.ErrDenied)
}

// mayForceLeave reports whether the node has failed and the caller may force it to
// leave.
func mayForceLeave(caller *acl.Caller, cat *catalog.State, node string) bool {
	health := cat.Check(node, catalog.SerfHealth)
	return health != nil && health.Status == catalog.Critical && caller.May(acl.Operator.Write(""))
}

func (g guardedCluster) NodeEntries(ctx context.Context, node string) (localcatalog.View, error) {
	caller, err := g.writeCaller(ctx)
	if err != nil {
		return localcatalog.View{}, err
	}
	v, err := g.inner.NodeEntries(ctx, node)
	switch {
	case err != nil:
		return localcatalog.View{}, err
	case caller.May(acl.Node.Read(node)):
		services := access.Visible(caller, v.Services, (*acl.Caller).MayReadService)
		checks := access.Visible(caller, v.Checks, (*acl.Caller).MayReadCheck)
		return localcatalog.View{
			Node: v.Node, Services: services, Checks: checks, Partial: len(services) < len(v.Services),
		}, nil
	case mayForceLeave(caller, g.guard.Store.View().Catalog, node):
		// Reveal only the serfHealth check, which force-leave needs to confirm that the
		// node has failed.
		checks := slices.DeleteFunc(slices.Clone(v.Checks), func(c *catalog.Check) bool {
			return c.CheckID != catalog.SerfHealth
		})
		return localcatalog.View{Node: &catalog.Node{Node: node}, Checks: checks}, nil
	}
	return localcatalog.View{Partial: true}, nil
}

func (g guardedCluster) UpdateCoordinate(ctx context.Context, node string, coord coordinate.Coordinate) error {
	caller, err := g.writeCaller(ctx)
	if err == nil {
		err = caller.Require(acl.Node.Write(node))
	}
	if err != nil {
		return err
	}
	return g.inner.UpdateCoordinate(ctx, node, coord)
}
