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
	"praetor/internal/local"
	"praetor/internal/state"
	"praetor/swim/coordinate"
)

// guardedCluster holds what agents ask for themselves, for their services and
// for DNS, to the same rules as the HTTP API. The token is in the context. It
// does not embed the open cluster, so that a new method cannot be forgotten.
type guardedCluster struct {
	open  transport.Cluster
	guard *access.Guard
}

// writer returns who writes, by the newest tokens. It is nil for this server itself.
func (g guardedCluster) writer(ctx context.Context) (*acl.Caller, error) {
	if acl.DigestOf(access.From(ctx).Secret) == acl.DigestOf(g.guard.Own) {
		return nil, nil
	}
	if err := g.guard.Confirm(ctx); err != nil {
		return nil, err
	}
	return g.reader(ctx)
}

func (g guardedCluster) reader(ctx context.Context) (*acl.Caller, error) {
	return g.guard.Caller(ctx, access.From(ctx), nil)
}

// seen returns a new list of the elements for which sees is true.
func seen[T any](list []T, sees func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(list), func(x T) bool { return !sees(x) })
}

func (g guardedCluster) Await(ctx context.Context) { g.open.Await(ctx) }

func (g guardedCluster) Datacenters(ctx context.Context) ([]string, error) {
	return g.open.Datacenters(ctx)
}

func (g guardedCluster) Write(ctx context.Context, cmd []byte) (state.Result, error) {
	who, err := g.writer(ctx)
	if err == nil {
		err = requireCommand(who, g.guard.Store.View().Catalog, cmd)
	}
	if err != nil {
		return state.Result{}, err
	}
	return g.open.Write(ctx, cmd)
}

// requireCommand checks a command of an agent. Agents only register and deregister.
func requireCommand(who *acl.Caller, cat *catalog.State, cmd []byte) error {
	if kind, payload, err := state.SplitCommand(cmd, state.FirstLevel); err == nil && kind == state.KindCatalog {
		switch c, err := catalog.DecodeCommand(payload); {
		case err != nil:
			return err
		case c.Op == catalog.OpRegister:
			return who.RequireRegister(cat, c.Registration)
		case c.Op == catalog.OpDeregister && forcesOut(who, cat, c.Deregistration.Node):
			return nil
		case c.Op == catalog.OpDeregister:
			return who.RequireDeregister(cat, c.Deregistration)
		}
	}
	return fmt.Errorf("%w: agents do not send this command", acl.ErrDenied)
}

// forcesOut reports whether the node has failed and the caller may force it to leave.
func forcesOut(who *acl.Caller, cat *catalog.State, node string) bool {
	h := cat.Check(node, catalog.SerfHealth)
	return h != nil && h.Status == catalog.Critical && who.May(acl.Operator.Write(""))
}

func (g guardedCluster) Registered(ctx context.Context, node string) (local.View, error) {
	who, err := g.writer(ctx)
	if err != nil {
		return local.View{}, err
	}
	v, err := g.open.Registered(ctx, node)
	switch {
	case err != nil:
		return local.View{}, err
	case who.May(acl.Node.Read(node)):
		services := seen(v.Services, who.SeesService)
		return local.View{Node: v.Node, Services: services, Checks: seen(v.Checks, who.SeesCheck), Partial: len(services) < len(v.Services)}, nil
	case forcesOut(who, g.guard.Store.View().Catalog, node):
		return local.View{Node: &catalog.Node{Node: node}, Checks: seen(v.Checks, func(k *catalog.Check) bool { return k.CheckID == catalog.SerfHealth })}, nil
	}
	return local.View{Partial: true}, nil
}

func (g guardedCluster) Locate(ctx context.Context, node string, place coordinate.Coordinate) error {
	who, err := g.writer(ctx)
	if err == nil {
		err = who.Require(acl.Node.Write(node))
	}
	if err != nil {
		return err
	}
	return g.open.Locate(ctx, node, place)
}

func (g guardedCluster) Node(ctx context.Context, dc, name string) (*catalog.Node, error) {
	if who, err := g.reader(ctx); err != nil || !who.May(acl.Node.Read(name)) {
		return nil, err
	}
	return g.open.Node(ctx, dc, name)
}

func (g guardedCluster) Service(ctx context.Context, dc, name string) ([]catalog.Instance, error) {
	who, err := g.reader(ctx)
	if err != nil {
		return nil, err
	}
	all, err := g.open.Service(ctx, dc, name)
	return seen(all, who.SeesInstance), err
}

func (g guardedCluster) ByAddress(ctx context.Context, dc string, ip netip.Addr) (dns.Holders, error) {
	who, err := g.reader(ctx)
	if err != nil {
		return dns.Holders{}, err
	}
	h, err := g.open.ByAddress(ctx, dc, ip)
	return dns.Holders{Nodes: seen(h.Nodes, who.SeesNode), Services: seen(h.Services, func(name string) bool {
		all, _ := g.open.Service(ctx, dc, name)
		return slices.ContainsFunc(all, func(i catalog.Instance) bool {
			at, _ := netip.ParseAddr(i.Service.Address)
			return at.Unmap() == ip.Unmap() && who.SeesInstance(i)
		})
	})}, err
}

func (g guardedCluster) Query(ctx context.Context, rng *rand.Rand, dc, name string, asker catalog.Asker) (*dns.QueryAnswer, error) {
	q, _, _ := g.guard.Store.View().Catalog.Resolve(name, nil) // its errors come again below
	ctx = access.From(ctx).OrOf(q).In(ctx)
	who, err := g.reader(ctx)
	if err != nil {
		return nil, err
	}
	a, err := g.open.Query(ctx, rng, dc, name, asker)
	if a != nil && a.Execution.Datacenter == "" { // another datacenter has applied its own rules
		a.Execution.Instances = seen(a.Execution.Instances, who.SeesInstance)
	}
	return a, err
}

// dnsWithToken gives each DNS question the agent's token for DNS.
type dnsWithToken struct {
	dns.Source
	tokens *access.Tokens
}

func (d dnsWithToken) with(ctx context.Context) context.Context {
	return d.tokens.For(access.DNS).In(ctx)
}

func (d dnsWithToken) Node(ctx context.Context, dc, name string) (*catalog.Node, error) {
	return d.Source.Node(d.with(ctx), dc, name)
}

func (d dnsWithToken) Service(ctx context.Context, dc, name string) ([]catalog.Instance, error) {
	return d.Source.Service(d.with(ctx), dc, name)
}

func (d dnsWithToken) ByAddress(ctx context.Context, dc string, ip netip.Addr) (dns.Holders, error) {
	return d.Source.ByAddress(d.with(ctx), dc, ip)
}

func (d dnsWithToken) Query(ctx context.Context, rng *rand.Rand, dc, name string, asker catalog.Asker) (*dns.QueryAnswer, error) {
	return d.Source.Query(d.with(ctx), rng, dc, name, asker)
}
