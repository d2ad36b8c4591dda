package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"praetor/internal/apitypes"
)

// Operator manages the cluster: the Raft configuration, leadership, autopilot and the
// gossip encryption keys.
type Operator struct{ c *Client }

// RaftConfiguration returns the list of servers. If stale is true, any server may
// respond from its local state, so no leader is required.
func (o Operator) RaftConfiguration(ctx context.Context, stale bool) (cfg apitypes.RaftConfiguration, err error) {
	_, err = o.c.get(ctx, "/v1/operator/raft/configuration", flagQuery("stale", stale), &cfg)
	return cfg, err
}

// Usage returns the node and service counts of a datacenter. An empty name means the
// client's datacenter.
func (o Operator) Usage(ctx context.Context, datacenter string) (u apitypes.Usage, err error) {
	query := url.Values{}
	if datacenter != "" {
		query.Set("dc", datacenter)
	}
	_, err = o.c.get(ctx, "/v1/operator/usage", query, &u)
	return u, err
}

// WAN reports which servers, across all datacenters, are reachable from the server that
// handles the request.
func (o Operator) WAN(ctx context.Context) (servers []apitypes.ServerReach, err error) {
	_, err = o.c.get(ctx, "/v1/operator/wan", nil, &servers)
	return servers, err
}

// Datacenters returns the cluster that each datacenter name is bound to, and the
// clusters that are waiting to be accepted.
func (o Operator) Datacenters(ctx context.Context) (all []apitypes.DatacenterBinding, err error) {
	_, err = o.c.get(ctx, "/v1/operator/datacenters", nil, &all)
	return all, err
}

// AcceptDatacenter binds a datacenter name to a new cluster that replaces the previous
// one. If there are several candidates, cluster selects one; otherwise it may be empty.
func (o Operator) AcceptDatacenter(ctx context.Context, name, cluster string) (r apitypes.AcceptResult, err error) {
	if name == "" {
		return r, errors.New("accept a datacenter: the name is empty")
	}
	query := url.Values{}
	if cluster != "" {
		query.Set("cluster", cluster)
	}
	_, err = o.c.send(ctx, "PUT", "/v1/operator/datacenter/accept/"+name, query, nil, &r)
	return r, err
}

// RemovePeer removes the server with this ID from the Raft configuration. It
// returns when the change is committed.
func (o Operator) RemovePeer(ctx context.Context, id string) error {
	return o.remove(ctx, url.Values{"id": {id}})
}

// RemovePeerAt is like RemovePeer, but takes the server's address.
func (o Operator) RemovePeerAt(ctx context.Context, address string) error {
	return o.remove(ctx, url.Values{"address": {address}})
}

func (o Operator) remove(ctx context.Context, query url.Values) error {
	_, _, err := o.c.do(ctx, request{method: "DELETE", path: "/v1/operator/raft/peer", query: query})
	return err
}

// TransferLeader transfers leadership to the voter with the given ID. If id is empty,
// the leader picks the voter that can take over soonest. TransferLeader returns once
// that server is the leader.
func (o Operator) TransferLeader(ctx context.Context, id string) error {
	query := url.Values{}
	if id != "" {
		query.Set("id", id)
	}
	return o.c.put(ctx, "/v1/operator/raft/transfer-leader", query, nil)
}

// Autopilot returns the autopilot's configuration.
func (o Operator) Autopilot(ctx context.Context) (cfg apitypes.AutopilotConfiguration, err error) {
	_, err = o.c.get(ctx, "/v1/operator/autopilot/configuration", nil, &cfg)
	return cfg, err
}

// CASAutopilot sets the autopilot configuration if its ModifyIndex is still
// cfg.ModifyIndex, so that concurrent changes are not overwritten. It reports whether
// the update was applied.
func (o Operator) CASAutopilot(ctx context.Context, cfg apitypes.AutopilotConfiguration) (bool, error) {
	const path = "/v1/operator/autopilot/configuration"
	body, err := json.Marshal(cfg)
	if err != nil {
		return false, fmt.Errorf("PUT %s: encode the request: %w", path, err)
	}
	query := url.Values{"cas": {strconv.FormatUint(cfg.ModifyIndex, 10)}}
	b, _, err := o.c.do(ctx, request{"PUT", path, query, body})
	return strings.TrimSpace(string(b)) == "true", err
}

// Health returns the leader's report on all servers. An unhealthy server is not
// an error.
func (o Operator) Health(ctx context.Context) (h apitypes.OperatorHealth, err error) {
	_, err = o.c.get(ctx, "/v1/operator/autopilot/health", nil, &h)
	var apiErr *Error
	// If a server is unhealthy, the agent sends the report with status 429.
	if errors.As(err, &apiErr) && apiErr.Status == http.StatusTooManyRequests && strings.HasPrefix(apiErr.Message, "{") {
		err = json.Unmarshal([]byte(apiErr.Message), &h)
	}
	return h, err
}

// State returns the leader's report on all servers in a newer format than Health: keyed
// by ID and with a list of voters.
func (o Operator) State(ctx context.Context) (s apitypes.AutopilotState, err error) {
	_, err = o.c.get(ctx, "/v1/operator/autopilot/state", nil, &s)
	return s, err
}

// Keyrings returns the gossip encryption keys of each pool. If localOnly is true, other
// datacenters are omitted.
func (o Operator) Keyrings(ctx context.Context, localOnly bool) (rings []apitypes.Keyring, err error) {
	_, err = o.c.get(ctx, "/v1/operator/keyring", flagQuery("local-only", localOnly), &rings)
	return rings, err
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
	body, err := json.Marshal(struct{ Key string }{key})
	if err != nil {
		return err
	}
	_, _, err = o.c.do(ctx, request{method: method, path: "/v1/operator/keyring", body: body})
	return err
}
