package api

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"praetor/catalog"
	"praetor/internal/state"
)

// TransferResult is the answer of /v1/operator/raft/transfer-leader.
type TransferResult struct{ Success bool }

// raftProtocol is the ProtocolVersion of every server.
const raftProtocol = "3"

// operatorRoutes are the routes with which an operator manages Raft.
func (a *API) operatorRoutes() []route {
	return []route{
		{path: "/v1/operator/raft/configuration", audience: anyone, methods: []method{{"GET", "", operatorRead, a.raftConfiguration}}},
		{path: "/v1/operator/raft/peer", audience: anyone, methods: []method{{"DELETE", "id address", operatorWrite, a.raftRemovePeer}}},
		{path: "/v1/operator/raft/transfer-leader", audience: anyone, methods: []method{
			{"PUT", "id", operatorWrite, a.raftTransfer},
			{"POST", "id", operatorWrite, a.raftTransfer},
		}},
	}
}

// raftConfiguration answers the list of servers. It comes from the log, not from the
// state, so with ?stale even a server that has not caught up can tell.
func (a *API) raftConfiguration(c *call) (any, error) {
	if c.q.mode != state.Stale {
		if _, err := a.view(c); err != nil {
			return nil, err
		}
	}
	servers, index := a.cfg.Store.RaftServers()
	last := a.lastIndexes(c)
	for i := range servers {
		s := &servers[i]
		s.ProtocolVersion, s.LastIndex = raftProtocol, last[s.ID]
		if s.Node == "" {
			s.Node = "(unknown)"
		}
	}
	return RaftConfiguration{Servers: append([]RaftServer{}, servers...), Index: index}, nil
}

// staleIndexTimeout is how long a stale read of the configuration waits for the leader.
const staleIndexTimeout = 250 * time.Millisecond

// lastIndexes asks the leader for the end of each server's log, by ID. The list of
// servers is useful without them, so a failure is no error.
func (a *API) lastIndexes(c *call) map[string]uint64 {
	ctx, last := c.r.Context(), map[string]uint64{}
	if c.q.mode == state.Stale {
		if a.cfg.Store.Leader() == "" {
			return nil
		}
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, staleIndexTimeout)
		defer cancel()
	}
	health, _ := a.cfg.Store.ServerHealth(ctx)
	for _, s := range health.Servers {
		last[string(s.ID)] = uint64(s.LastIndex)
	}
	return last
}

// raftRemovePeer removes a server from the configuration. It answers when the
// change is committed.
func (a *API) raftRemovePeer(c *call) (any, error) {
	id, addr := c.q.text("id"), c.q.text("address")
	switch {
	case id == "" && addr == "":
		return nil, Invalidf("Must specify either ?id with the server's ID or ?address with IP:port of peer to remove")
	case id != "" && addr != "":
		return nil, Invalidf("Must specify only one of ?id or ?address")
	}
	return nil, a.cfg.Store.RemovePeer(c.r.Context(), id, addr)
}

// raftTransfer transfers the leadership. It answers when another server leads.
func (a *API) raftTransfer(c *call) (any, error) {
	if err := a.cfg.Store.Transfer(c.r.Context(), c.q.text("id")); err != nil {
		return nil, err
	}
	return TransferResult{Success: true}, nil
}

// meshKinds are the kinds of services in a service mesh. Praetor stores them
// but does not act on them.
var meshKinds = []string{"api-gateway", "connect-proxy", "ingress-gateway", "mesh-gateway", "terminating-gateway"}

func (a *API) usageRoutes() []route {
	return []route{
		{path: "/v1/operator/usage", audience: anyone, methods: []method{{"GET", "global", operatorRead, a.operatorUsage}}},
		{path: "/v1/operator/wan", audience: anyone, leaderless: true, methods: []method{{"GET", "", operatorRead, a.operatorWAN}}},
		{path: "/v1/operator/datacenters", audience: anyone, leaderless: true, methods: []method{{"GET", "", operatorRead, a.operatorDatacenters}}},
		{path: "/v1/operator/datacenter/accept/", audience: anyone, leaderless: true, methods: []method{{"PUT", "cluster", operatorOrRecovery, a.acceptDatacenter}}},
	}
}

// operatorUsage counts what is registered. ?global asks for all known
// datacenters. The request does not block, because nearly
// every write changes one of the counts.
func (a *API) operatorUsage(c *call) (any, error) {
	v, err := a.view(c)
	if err != nil {
		return nil, err
	}
	a.setReadHeaders(c, v.ClientIndex())
	all := Usage{Usage: map[string]ServiceUsage{a.cfg.Datacenter: toServiceUsage(v.Catalog.Usage())}}
	if c.q.flag("global") && a.cfg.Datacenters != nil {
		for _, dc := range a.cfg.Datacenters.Names() {
			if dc != a.cfg.Datacenter && !a.addUsage(c, dc, &all) {
				c.warn("datacenter " + dc + " is left out: ?dc=" + dc + " tells why")
			}
		}
	}
	return all, nil
}

// addUsage asks another datacenter for its counts, and reports whether it gave them.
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
	resp := &bufferedResponse{header: http.Header{}}
	h.ServeHTTP(resp, r)
	return resp.status == http.StatusOK && json.Unmarshal(resp.body, all) == nil // adds to the map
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

// statusRoutes are the routes about the servers. They need no leader.
func (a *API) statusRoutes() []route {
	return []route{
		{path: "/v1/status/leader", audience: anyone, methods: []method{{"GET", "", public, a.statusLeader}}},
		{path: "/v1/status/peers", audience: anyone, methods: []method{{"GET", "", public, a.statusPeers}}},
	}
}

// statusLeader answers the leader's address, or "" if there is no leader.
func (a *API) statusLeader(*call) (any, error) { return a.cfg.Store.Leader(), nil }

// statusPeers answers the addresses of the Raft configuration's members.
func (a *API) statusPeers(*call) (any, error) { return orEmpty(a.cfg.Store.Peers()), nil }
