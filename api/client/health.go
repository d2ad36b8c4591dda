package client

import (
	"context"
	"slices"

	"praetor/internal/apitypes"
)

// Health reads checks, and services together with their checks.
type Health struct{ c *Client }

// Node returns all checks on a node.
func (h Health) Node(ctx context.Context, name string, o QueryOptions) ([]apitypes.Check, QueryMeta, error) {
	return getWithMeta[[]apitypes.Check](ctx, h.c, "/v1/health/node/"+name, o.params())
}

// Checks returns the checks of a service's instances.
func (h Health) Checks(ctx context.Context, service string, o QueryOptions) ([]apitypes.Check, QueryMeta, error) {
	return getWithMeta[[]apitypes.Check](ctx, h.c, "/v1/health/checks/"+service, o.params())
}

// State returns the checks with a status: "passing", "warning", "critical" or
// "any".
func (h Health) State(ctx context.Context, state string, o QueryOptions) ([]apitypes.Check, QueryMeta, error) {
	return getWithMeta[[]apitypes.Check](ctx, h.c, "/v1/health/state/"+state, o.params())
}

// Service returns the instances of a service that have the given tag, along with their
// checks. An empty tag matches all instances. If passingOnly is true, instances with a
// non-passing check are omitted.
func (h Health) Service(
	ctx context.Context, name, tag string, passingOnly bool, o QueryOptions,
) (list []apitypes.ServiceEntry, meta QueryMeta, err error) {
	return h.ServiceWithTags(ctx, name, []string{tag}, passingOnly, o)
}

// ServiceWithTags is like Service but returns the instances that have all the given
// tags.
func (h Health) ServiceWithTags(
	ctx context.Context, name string, tags []string, passingOnly bool, o QueryOptions,
) (list []apitypes.ServiceEntry, meta QueryMeta, err error) {
	query := o.params().flag("passing", passingOnly)
	query["tag"] = slices.DeleteFunc(slices.Clone(tags), func(tag string) bool { return tag == "" })
	return getWithMeta[[]apitypes.ServiceEntry](ctx, h.c, "/v1/health/service/"+name, query)
}

// Status reads the addresses of the servers.
type Status struct{ c *Client }

// Leader returns the leader's address, or "" if there is no leader.
func (s Status) Leader(ctx context.Context) (addr string, err error) {
	return get[string](ctx, s.c, "/v1/status/leader", nil)
}

// Peers returns the addresses of the servers in the Raft configuration.
func (s Status) Peers(ctx context.Context) (addrs []string, err error) {
	return get[[]string](ctx, s.c, "/v1/status/peers", nil)
}
