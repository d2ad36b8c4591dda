package client

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"praetor/internal/apitypes"
)

// Operator manages the cluster: the Raft configuration, leadership, autopilot and the
// gossip encryption keys.
type Operator struct{ c *Client }

// RaftConfiguration returns the list of servers. If stale is true, any server may
// respond from its local state, so no leader is required.
func (o Operator) RaftConfiguration(ctx context.Context, stale bool) (cfg apitypes.RaftConfiguration, err error) {
	return get[apitypes.RaftConfiguration](ctx, o.c, "/v1/operator/raft/configuration", params{}.flag("stale", stale))
}

// Usage returns the node and service counts of a datacenter. An empty name means the
// client's datacenter.
func (o Operator) Usage(ctx context.Context, datacenter string) (u apitypes.Usage, err error) {
	return get[apitypes.Usage](ctx, o.c, "/v1/operator/usage", params{}.with("dc", datacenter))
}

// WAN reports which servers, across all datacenters, are reachable from the server that
// handles the request.
func (o Operator) WAN(ctx context.Context) (servers []apitypes.ServerReach, err error) {
	return get[[]apitypes.ServerReach](ctx, o.c, "/v1/operator/wan", nil)
}

// Datacenters returns the cluster that each datacenter name is bound to, and the
// clusters that are waiting to be accepted.
func (o Operator) Datacenters(ctx context.Context) (all []apitypes.DatacenterBinding, err error) {
	return get[[]apitypes.DatacenterBinding](ctx, o.c, "/v1/operator/datacenters", nil)
}

// AcceptDatacenter binds a datacenter name to a new cluster that replaces the previous
// one. If there are several candidates, cluster selects one; otherwise it may be empty.
func (o Operator) AcceptDatacenter(ctx context.Context, name, cluster string) (r apitypes.AcceptResult, err error) {
	if name == "" {
		return r, errors.New("accept a datacenter: the name is empty")
	}
	_, err = o.c.send(ctx, "PUT", "/v1/operator/datacenter/accept/"+name, params{}.with("cluster", cluster), nil, &r)
	return r, err
}

// RemovePeer removes the server with this ID from the Raft configuration. It
// returns when the change is committed.
func (o Operator) RemovePeer(ctx context.Context, id string) error {
	return o.remove(ctx, params{"id": {id}})
}

// RemovePeerAt is like RemovePeer, but takes the server's address.
func (o Operator) RemovePeerAt(ctx context.Context, address string) error {
	return o.remove(ctx, params{"address": {address}})
}

func (o Operator) remove(ctx context.Context, query params) error {
	_, _, err := o.c.do(ctx, "DELETE", "/v1/operator/raft/peer", query, nil)
	return err
}

// TransferLeader transfers leadership to the voter with the given ID. If id is empty,
// the leader picks the voter that can take over soonest. TransferLeader returns once
// that server is the leader.
func (o Operator) TransferLeader(ctx context.Context, id string) error {
	return o.c.put(ctx, "/v1/operator/raft/transfer-leader", params{}.with("id", id), nil)
}

// Autopilot returns the autopilot's configuration.
func (o Operator) Autopilot(ctx context.Context) (cfg apitypes.AutopilotConfiguration, err error) {
	return get[apitypes.AutopilotConfiguration](ctx, o.c, "/v1/operator/autopilot/configuration", nil)
}

// CASAutopilot sets the autopilot configuration if its ModifyIndex is still
// cfg.ModifyIndex, so that concurrent changes are not overwritten. It reports whether
// the update was applied.
func (o Operator) CASAutopilot(ctx context.Context, cfg apitypes.AutopilotConfiguration) (bool, error) {
	b, _, err := o.c.do(ctx, "PUT", "/v1/operator/autopilot/configuration", casParams(cfg.ModifyIndex), cfg)
	return strings.TrimSpace(string(b)) == "true", err
}

// Health returns the leader's report on all servers. An unhealthy server is not
// an error.
func (o Operator) Health(ctx context.Context) (h apitypes.OperatorHealth, err error) {
	h, err = get[apitypes.OperatorHealth](ctx, o.c, "/v1/operator/autopilot/health", nil)
	// If a server is unhealthy, the agent sends the report with status 429.
	err = acceptStatus(err, http.StatusTooManyRequests, &h)
	return h, err
}

// State returns the leader's report on all servers in a newer format than Health: keyed
// by ID and with a list of voters.
func (o Operator) State(ctx context.Context) (s apitypes.AutopilotState, err error) {
	return get[apitypes.AutopilotState](ctx, o.c, "/v1/operator/autopilot/state", nil)
}

// Keyrings returns the gossip encryption keys of each pool. If localOnly is true, other
// datacenters are omitted.
func (o Operator) Keyrings(ctx context.Context, localOnly bool) (rings []apitypes.Keyring, err error) {
	return get[[]apitypes.Keyring](ctx, o.c, "/v1/operator/keyring", params{}.flag("local-only", localOnly))
}

// KeyringInstall adds a base64-encoded key to the keyrings of all members.
func (o Operator) KeyringInstall(ctx context.Context, key string) error {
	return o.changeKey(ctx, "POST", key)
}

// KeyringUse makes an installed key the primary encryption key on all members.
func (o Operator) KeyringUse(ctx context.Context, key string) error {
	return o.changeKey(ctx, "PUT", key)
}

// KeyringRemove removes a key from all keyrings. The key must not be any member's
// primary key.
func (o Operator) KeyringRemove(ctx context.Context, key string) error {
	return o.changeKey(ctx, "DELETE", key)
}

func (o Operator) changeKey(ctx context.Context, method, key string) error {
	_, _, err := o.c.do(ctx, method, "/v1/operator/keyring", nil, struct{ Key string }{key})
	return err
}
