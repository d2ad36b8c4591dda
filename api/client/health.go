package client

import (
	"context"

	"praetor/internal/apitypes"
)

// Health reads checks, and services together with their checks.
type Health struct{ c *Client }

// Node returns all checks on a node.
func (k Health) Node(ctx context.Context, name string, o QueryOptions) ([]apitypes.Check, QueryMeta, error) {
	return k.checks(ctx, "/v1/health/node/"+name, o)
}

// Checks returns the checks of a service's instances.
func (k Health) Checks(ctx context.Context, service string, o QueryOptions) ([]apitypes.Check, QueryMeta, error) {
	return k.checks(ctx, "/v1/health/checks/"+service, o)
}

// State returns the checks with a status: "passing", "warning", "critical" or
// "any".
func (k Health) State(ctx context.Context, state string, o QueryOptions) ([]apitypes.Check, QueryMeta, error) {
	return k.checks(ctx, "/v1/health/state/"+state, o)
}

func (k Health) checks(ctx context.Context, path string, o QueryOptions) (list []apitypes.Check, meta QueryMeta, err error) {
	h, err := k.c.get(ctx, path, o.values(), &list)
	return list, parseQueryMeta(h), err
}

// Service returns the instances of a service that have the given tag, along with their
// checks. An empty tag matches all instances. If passingOnly is true, instances with a
// non-passing check are omitted.
func (k Health) Service(ctx context.Context, name, tag string, passingOnly bool, o QueryOptions) (list []apitypes.ServiceEntry, meta QueryMeta, err error) {
	return k.ServiceWithTags(ctx, name, []string{tag}, passingOnly, o)
}

// ServiceWithTags is like Service but returns the instances that have all the given
// tags.
func (k Health) ServiceWithTags(ctx context.Context, name string, tags []string, passingOnly bool, o QueryOptions) (list []apitypes.ServiceEntry, meta QueryMeta, err error) {
	v := o.values()
	for _, tag := range tags {
		if tag != "" {
			v.Add("tag", tag)
		}
	}
	if passingOnly {
		v.Set("passing", "")
	}
	h, err := k.c.get(ctx, "/v1/health/service/"+name, v, &list)
	return list, parseQueryMeta(h), err
}

// Status reads the addresses of the servers.
type Status struct{ c *Client }

// Leader returns the leader's address, or "" if there is no leader.
func (k Status) Leader(ctx context.Context) (addr string, err error) {
	_, err = k.c.get(ctx, "/v1/status/leader", nil, &addr)
	return addr, err
}

// Peers returns the addresses of the servers in the Raft configuration.
func (k Status) Peers(ctx context.Context) (addrs []string, err error) {
	_, err = k.c.get(ctx, "/v1/status/peers", nil, &addrs)
	return addrs, err
}
