package agent

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"

	"praetor/catalog"
	"praetor/dns"
	"praetor/internal/access"
	"praetor/internal/acl"
	"praetor/internal/agent/transport"
	"praetor/internal/localcatalog"
	"praetor/internal/state"
	"praetor/swim/coordinate"
)

// guardedCluster applies the same ACL rules as the HTTP API to the requests that agents
// make on their own behalf, for service sync and DNS. The token is carried in the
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
	return g.readCaller(ctx)
}

func (g guardedCluster) readCaller(ctx context.Context) (*acl.Caller, error) {
	return g.guard.Caller(ctx, access.FromContext(ctx), nil)
}

// filterVisible returns a new slice of the elements for which visible returns true.
func filterVisible[T any](list []T, visible func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool { return !visible(x) })
}

func (g guardedCluster) Await(ctx context.Context) { g.inner.Await(ctx) }

func (g guardedCluster) Datacenters(ctx context.Context) ([]string, error) {
	return g.inner.Datacenters(ctx)
}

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
		services := filterVisible(v.Services, caller.MayReadService)
		return localcatalog.View{Node: v.Node, Services: services, Checks: filterVisible(v.Checks, caller.MayReadCheck), Partial: len(services) < len(v.Services)}, nil
	case mayForceLeave(caller, g.guard.Store.View().Catalog, node):
		// Reveal only the serfHealth check, which force-leave needs to confirm that the
		// node has failed.
		return localcatalog.View{Node: &catalog.Node{Node: node}, Checks: filterVisible(v.Checks, func(check *catalog.Check) bool { return check.CheckID == catalog.SerfHealth })}, nil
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

func (g guardedCluster) Node(ctx context.Context, dc, name string) (*catalog.Node, error) {
	if caller, err := g.readCaller(ctx); err != nil || !caller.May(acl.Node.Read(name)) {
		return nil, err
	}
	return g.inner.Node(ctx, dc, name)
}

func (g guardedCluster) Service(ctx context.Context, dc, name string) ([]catalog.Instance, error) {
	caller, err := g.readCaller(ctx)
	if err != nil {
		return nil, err
	}
	all, err := g.inner.Service(ctx, dc, name)
	return filterVisible(all, caller.MayReadInstance), err
}

func (g guardedCluster) Sample(ctx context.Context, rng *rand.Rand, dc, name string, f catalog.Filter, limit int) (catalog.Sample, error) {
	caller, err := g.readCaller(ctx)
	if err != nil || !caller.May(acl.Service.Read(name)) {
		return catalog.Sample{}, err
	}
	return sampleVisible(caller, limit, func(n int) (catalog.Sample, error) { return dns.SampleFrom(ctx, g.inner, rng, dc, name, f, n) })
}

// sampleVisible calls draw with a growing limit until the sample has enough instances
// that the caller may read, or is complete. It returns only those instances.
func sampleVisible(caller *acl.Caller, limit int, draw func(limit int) (catalog.Sample, error)) (catalog.Sample, error) {
	for n := limit; ; n *= 4 {
		s, err := draw(n)
		s.Instances = filterVisible(s.Instances, caller.MayReadInstance)
		if err != nil || !s.Partial {
			return s, err
		}
		if len(s.Instances) >= limit {
			s.Instances = s.Instances[:limit]
			return s, nil
		}
	}
}

func (g guardedCluster) ByAddress(ctx context.Context, dc string, ip netip.Addr) (dns.Holders, error) {
	caller, err := g.readCaller(ctx)
	if err != nil {
		return dns.Holders{}, err
	}
	h, err := g.inner.ByAddress(ctx, dc, ip)
	visible := map[string]bool{}
	for i := range g.guard.Store.View().Catalog.InstancesByAddress(ip) {
		if addr, _ := netip.ParseAddr(i.Service.Address); addr.Unmap() == ip.Unmap() && caller.MayReadInstance(i) {
			visible[i.Service.Service] = true
		}
	}
	h.Services = filterVisible(h.Services, func(name string) bool { return visible[name] })
	return dns.Holders{Nodes: filterVisible(h.Nodes, caller.MayReadNode), Services: h.Services}, err
}

func (g guardedCluster) Query(ctx context.Context, rng *rand.Rand, dc, name string, source catalog.Asker) (*dns.QueryAnswer, error) {
	q, _, _ := g.guard.Store.View().Catalog.Resolve(name, nil) // Query below reports the same errors
	ctx = access.FromContext(ctx).ForQuery(q).NewContext(ctx)
	caller, err := g.readCaller(ctx)
	if err != nil {
		return nil, err
	}
	if !caller.May(acl.AllNodes) {
		source.Limit = 0 // the ACLs may remove some of the instances drawn
	}
	result, err := g.inner.Query(ctx, rng, dc, name, source)
	if result != nil && result.Execution.Datacenter == "" { // a remote datacenter applies its own rules
		result.Execution.Instances = filterVisible(result.Execution.Instances, caller.MayReadInstance)
	}
	return result, err
}

// dnsWithToken attaches the agent's DNS token to every lookup.
type dnsWithToken struct {
	dns.Source
	tokens *access.Tokens
}

func (d dnsWithToken) withToken(ctx context.Context) context.Context {
	return d.tokens.For(access.DNS).NewContext(ctx)
}

func (d dnsWithToken) Node(ctx context.Context, dc, name string) (*catalog.Node, error) {
	return d.Source.Node(d.withToken(ctx), dc, name)
}

func (d dnsWithToken) Service(ctx context.Context, dc, name string) ([]catalog.Instance, error) {
	return d.Source.Service(d.withToken(ctx), dc, name)
}

func (d dnsWithToken) Sample(ctx context.Context, rng *rand.Rand, dc, name string, f catalog.Filter, limit int) (catalog.Sample, error) {
	return dns.SampleFrom(d.withToken(ctx), d.Source, rng, dc, name, f, limit)
}

func (d dnsWithToken) ByAddress(ctx context.Context, dc string, ip netip.Addr) (dns.Holders, error) {
	return d.Source.ByAddress(d.withToken(ctx), dc, ip)
}

func (d dnsWithToken) Query(ctx context.Context, rng *rand.Rand, dc, name string, asker catalog.Asker) (*dns.QueryAnswer, error) {
	return d.Source.Query(d.withToken(ctx), rng, dc, name, asker)
}
