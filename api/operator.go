package api

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/acl"
	"praetor/internal/lib/inprocess"
	"praetor/internal/state"
)

// TransferResult is the response to /v1/operator/raft/transfer-leader.
type TransferResult struct{ Success bool }

// raftProtocolVersion is the ProtocolVersion that every server reports.
const raftProtocolVersion = "3"

// operatorRoutes returns the routes for managing Raft and the datacenters.
func (a *API) operatorRoutes() []route {
	return []route{
		{path: "/v1/operator/raft/configuration", audience: anyone,
			methods: get("", operatorRead, a.raftConfiguration)},
		{path: "/v1/operator/raft/peer", audience: anyone,
			methods: []method{{"DELETE", "id address", operatorWrite, a.raftRemovePeer}}},
		{path: "/v1/operator/raft/transfer-leader", audience: anyone, methods: []method{
			{"PUT", "id", operatorWrite, a.raftTransfer},
			{"POST", "id", operatorWrite, a.raftTransfer},
		}},
		{path: "/v1/operator/usage", audience: anyone, methods: get("global", operatorRead, a.operatorUsage)},
		{path: "/v1/operator/wan", audience: anyone, leaderless: true, methods: get("", operatorRead, a.operatorWAN)},
		{path: "/v1/operator/datacenters", audience: anyone, leaderless: true,
			methods: get("", operatorRead, a.operatorDatacenters)},
		{path: "/v1/operator/datacenter/accept/", audience: anyone, leaderless: true,
			methods: put("cluster", operatorOrRecovery, a.acceptDatacenter)},
	}
}

// raftConfiguration returns the list of servers. The list comes from the log rather
// than the state machine, so with ?stale even a server that has not caught up can
// provide it.
func (a *API) raftConfiguration(c *call) (any, error) {
	if c.params.mode != state.Stale {
		if _, err := a.viewForRead(c); err != nil {
			return nil, err
		}
	}
	servers, index := a.cfg.Store.RaftServers()
	lastIndexByID := a.lastIndexes(c)
	for i := range servers {
		s := &servers[i]
		s.ProtocolVersion, s.LastIndex = raftProtocolVersion, lastIndexByID[s.ID]
		s.Node = cmp.Or(s.Node, "(unknown)")
	}
	return RaftConfiguration{Servers: append([]RaftServer{}, servers...), Index: index}, nil
}

// staleIndexTimeout is how long a stale read of the configuration waits for the leader.
const staleIndexTimeout = 250 * time.Millisecond

// lastIndexes fetches each server's last log index from the leader, keyed by server ID.
// Failures are ignored, because the server list is useful without the indexes.
func (a *API) lastIndexes(c *call) map[string]uint64 {
	ctx, lastIndexByID := c.r.Context(), map[string]uint64{}
	if c.params.mode == state.Stale {
		if a.cfg.Store.Leader() == "" {
			return nil
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, staleIndexTimeout)
		defer cancel()
	}
	health, _ := a.cfg.Store.ServerHealth(ctx)
	for _, s := range health.Servers {
		lastIndexByID[string(s.ID)] = uint64(s.LastIndex)
	}
	return lastIndexByID
}

// raftRemovePeer removes a server from the configuration and returns once the change is
// committed.
func (a *API) raftRemovePeer(c *call) (any, error) {
	id, addr := c.params.text("id"), c.params.text("address")
	switch {
	case id == "" && addr == "":
		return nil, Invalidf("Must specify either ?id with the server's ID or ?address with IP:port of peer to remove")
	case id != "" && addr != "":
		return nil, Invalidf("Must specify only one of ?id or ?address")
	}
	return nil, a.cfg.Store.RemovePeer(c.r.Context(), id, addr)
}

// raftTransfer transfers leadership and returns once another server is the leader.
func (a *API) raftTransfer(c *call) (any, error) {
	return TransferResult{Success: true}, a.cfg.Store.Transfer(c.r.Context(), c.params.text("id"))
}

// meshKinds are the kinds of services in a service mesh. Praetor stores them
// but does not act on them.
var meshKinds = []string{"api-gateway", "connect-proxy", "ingress-gateway", "mesh-gateway", "terminating-gateway"}

// operatorUsage counts the registered nodes and services. With ?global, it includes all
// known datacenters. It does not support blocking, because almost every write changes
// one of the counts.
func (a *API) operatorUsage(c *call) (any, error) {
	v, err := a.viewForRead(c)
	if err != nil {
		return nil, err
	}
	a.setReadHeaders(c, v.ClientIndex())
	all := Usage{Usage: map[string]ServiceUsage{a.cfg.Datacenter: toServiceUsage(v.Catalog.Usage())}}
	if c.params.flag("global") && a.cfg.Datacenters != nil {
		for _, dc := range a.cfg.Datacenters.Names() {
			if dc != a.cfg.Datacenter && !a.addUsage(c, dc, &all) {
				c.warn("datacenter " + dc + " was omitted; request ?dc=" + dc + " to see the error")
			}
		}
	}
	return all, nil
}

// addUsage adds another datacenter's counts to all and reports whether it succeeded.
func (a *API) addUsage(c *call, datacenter string, all *Usage) bool {
	h, err := a.cfg.Datacenters.Forward(datacenter)
	if err != nil {
		return false
	}
	r := a.withoutLocalToken(c.r).Clone(c.r.Context())
	query := r.URL.Query()
	query.Del("global")
	query.Del("datacenter")
	query.Set("dc", datacenter)
	r.Method, r.URL.RawQuery = http.MethodGet, query.Encode()
	r.Header.Del("Accept-Encoding")
	resp, err := inprocess.Do(c.r.Context(), h, r, maxCachedBody)
	return err == nil && resp.Status == http.StatusOK && json.Unmarshal(resp.Body, all) == nil // adds to the map
}

func toServiceUsage(u catalog.Usage) ServiceUsage {
	out := ServiceUsage{
		Services: u.Services, ServiceInstances: u.Instances, Nodes: u.Nodes,
		ConnectServiceInstances:  map[string]int{"connect-native": 0},
		BillableServiceInstances: u.Instances - u.Servers,
	}
	for _, kind := range meshKinds {
		out.ConnectServiceInstances[kind] = u.Kinds[kind]
		out.BillableServiceInstances -= u.Kinds[kind]
	}
	return out
}

// statusRoutes returns the routes that report the leader and its peers. They work
// without a leader.
func (a *API) statusRoutes() []route {
	return []route{
		{path: "/v1/status/leader", audience: anyone, methods: get("", public, a.statusLeader)},
		{path: "/v1/status/peers", audience: anyone, methods: get("", public, a.statusPeers)},
	}
}

// statusLeader returns the leader's address, or "" if there is no leader.
func (a *API) statusLeader(*call) (any, error) { return a.cfg.Store.Leader(), nil }

// statusPeers returns the addresses of the servers in the Raft configuration.
func (a *API) statusPeers(*call) (any, error) { return orEmpty(a.cfg.Store.Peers()), nil }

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
