package api

import (
	"context"
	"strings"

	"praetor/internal/acl"
)

// DatacenterBindings is implemented by a [Datacenters] that binds each datacenter's
// name to one cluster. Another cluster that uses the same name only claims it, and
// remains pending until an operator accepts it.
type DatacenterBindings interface {
	// AwaitNames waits briefly for the result of Names to be complete. It returns an
	// error if datacenters are probably still missing.
	AwaitNames(ctx context.Context) error
	// Bindings returns the names that are bound or claimed. It returns within a few
	// seconds.
	Bindings(ctx context.Context) ([]DatacenterBinding, error)
	// Accept binds name to a pending cluster in all datacenters. If several clusters
	// claim the name, cluster selects one; otherwise it may be empty.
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
	case c.pathArg == "" || strings.Contains(c.pathArg, "/"):
		return nil, Invalidf("Missing or invalid datacenter name: the path is /v1/operator/datacenter/accept/NAME")
	case !ok:
		return nil, errNoPathToDatacenter
	}
	return b.Accept(c.r.Context(), c.pathArg, c.params.text("cluster"))
}
