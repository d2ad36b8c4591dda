package api

import (
	"context"
	"strings"

	"praetor/internal/acl"
)

// DatacenterBindings is implemented by a [Datacenters] that binds each datacenter's name
// to one cluster.
type DatacenterBindings interface {
	// AwaitNames waits briefly until Names is complete. It returns an error if Names
	// is likely to lack datacenters.
	AwaitNames(ctx context.Context) error
	// Bindings returns the names that are bound or claimed. It takes some seconds at most.
	Bindings(ctx context.Context) ([]DatacenterBinding, error)
	// Accept gives a name to a waiting cluster, in all datacenters. cluster selects one
	// of several, and may otherwise be "".
	Accept(ctx context.Context, name, cluster string) (AcceptResult, error)
}

func (a *API) operatorDatacenters(c *call) (any, error) {
	b, ok := a.cfg.Datacenters.(DatacenterBindings)
	if !ok {
		return []DatacenterBinding{}, nil
	}
	return b.Bindings(c.r.Context())
}

func (a *API) acceptDatacenter(c *call) (any, error) {
	if c.caller != nil && !c.caller.IsRecovery() {
		if err := c.caller.Require(acl.Operator.Write("")); err != nil {
			return nil, err
		}
	}
	b, ok := a.cfg.Datacenters.(DatacenterBindings)
	switch {
	case c.rest == "" || strings.Contains(c.rest, "/"):
		return nil, Invalidf("The path must end in the name of a datacenter")
	case !ok:
		return nil, errNoPath
	}
	return b.Accept(c.r.Context(), c.rest, c.q.text("cluster"))
}
