package probe

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"praetor/catalog"
	"praetor/internal/localcatalog"
)

// nodeAlias returns the worst status among the checks of a node and of one of its
// services. It ignores other alias checks, because two aliases that follow each other
// would stay critical forever.
func (r *Runner) nodeAlias(ctx context.Context, def localcatalog.Check) (status, output string) {
	p := &def.Probe
	v, err := r.opt.FetchAliasedNode(ctx, def)
	switch {
	case err != nil:
		return catalog.Critical, fmt.Sprintf("Node %s could not be looked up: %v", p.Node, err)
	case v.Node == nil:
		return catalog.Critical, fmt.Sprintf("Node %s could not be found", p.Node)
	case p.Target != "" && !slices.ContainsFunc(v.Services, func(s *catalog.Service) bool { return s.ID == p.Target }):
		return catalog.Critical, fmt.Sprintf("Service %s could not be found on node %s", p.Target, p.Node)
	}
	status = catalog.Passing
	var reasons []string
	for _, c := range v.Checks {
		if (c.ServiceID == "" || c.ServiceID == p.Target) && c.Type != string(localcatalog.KindAlias) &&
			c.Status != catalog.Passing {
			status = localcatalog.WorseStatus(status, c.Status)
			reasons = append(reasons, c.CheckID+" is "+c.Status)
		}
	}
	if len(reasons) == 0 {
		return status, "All checks passing."
	}
	return status, strings.Join(reasons, "; ")
}
