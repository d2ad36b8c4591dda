package agent

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/api"
	"praetor/internal/agent/config"
	"praetor/internal/agent/gossip"
	"praetor/internal/agent/telemetry"
	"praetor/internal/lib/redact"
	"praetor/internal/server"
	"praetor/raft"
	"praetor/swim"
)

// Metrics implements api.Agent.
func (a agentAPI) Metrics() api.Metrics {
	m := telemetry.RuntimeMetrics()
	telemetry.AddProcessMetrics(&m)
	if a.cfg.Telemetry.HostMetrics {
		m.Gauges = append(m.Gauges, a.hostMetrics.Gauges(a.cfg.Storage.Dir)...)
	}
	if a.aclGuard != nil {
		m.Samples = append(m.Samples, api.Times("consul.acl.ResolveToken", &a.aclGuard.ResolveTime, nil))
	}
	gauge := func(name string, v float64) { m.Gauges = append(m.Gauges, api.Gauge{Name: name, Value: v}) }
	gauge("consul.members", float64(len(a.lan.Members())))
	gauge("consul.monitor.listeners", float64(len(a.logStream.Listeners())))
	addPoolMetrics(&m, a.lan, "lan")
	if a.inWAN() {
		addPoolMetrics(&m, a.server.federation.Pool, "wan")
	}
	for i, s := range a.dns {
		labels := map[string]string{"address": a.cfg.DNSListen()[i].String()}
		m.Samples = append(m.Samples, api.Times("consul.dns.domain_query", s.Times(), labels),
			api.Times("consul.dns.ptr_query", s.PTRTimes(), labels))
		m.Counters = append(m.Counters, api.Count("consul.dns.shed", s.Shed(), labels))
	}
	a.lookups.AddMetrics(&m)
	a.addForwardingMetrics(&m)
	a.addTLSMetrics(&m)
	if a.server == nil {
		return m
	}
	a.addClusterMetrics(&m)
	gauge("consul.datacenters", float64(len(a.server.federation.Names())))
	st := a.server.driver.core.Status()
	gauge("consul.raft.term", float64(st.Term))
	gauge("consul.raft.commit_index", float64(st.Commit))
	gauge("consul.raft.applied_index", float64(st.Applied))
	gauge("consul.raft.last_index", float64(st.Last))
	gauge("consul.raft.peers", float64(len(st.Config.Voters)))
	gauge("consul.server.isLeader", map[bool]float64{true: 1}[st.Leading])
	gauge("consul.raft.leader.lastContact",
		float64(a.server.driver.core.LastContact(a.server.driver.Now()).Milliseconds()))
	kv := a.server.driver.core.View().KV
	gauge("consul.session_ttl.active", float64(kv.NumSessions()))
	gauge("consul.kvs.tombstones", float64(kv.Tombstones()))
	a.server.driver.metrics.Report(&m)
	a.server.federation.AddMetrics(&m)
	return m
}

// Self implements api.Agent.
func (a agentAPI) Self() api.Self {
	c := a.currentConfig()
	self := api.Self{
		Config: api.SelfConfig{
			Datacenter: c.Node.Datacenter, PrimaryDatacenter: c.ACL.Primary, NodeName: c.Node.Name, NodeID: a.nodeID,
			Server: c.Server.Enabled, Version: a.opts.Version,
		},
		DebugConfig: debugConfig(c),
		Stats:       a.stats(),
	}
	self.Meta = c.Node.Meta
	if coord, ok, err := a.lan.Coordinate(context.Background()); ok && err == nil {
		self.Coord = &coord
	}
	members := a.lan.Members()
	byName := func(m swim.Member, name string) int { return strings.Compare(m.Name, name) }
	if i, ok := slices.BinarySearchFunc(members, c.Node.Name, byName); ok {
		self.Member = apiMember(members[i])
	}
	return self
}

// debugConfig returns the configuration in human-readable form, under Consul's field
// names. It contains no keys or other secrets.
func debugConfig(c *config.Config) map[string]any {
	return map[string]any{
		"SerfAdvertiseAddrLAN": "tcp://" + netip.AddrPortFrom(c.Addresses.Advertise, uint16(c.Ports.SerfLAN)).String(),
		"AdvertiseAddrLAN":     c.Addresses.Advertise.String(), "AdvertiseAddrWAN": c.Addresses.AdvertiseWAN.String(),
		"ACLsEnabled": c.ACL.Enabled, "ACLEnableKeyListPolicy": c.ACL.KeyListPolicy,
		"ACLTokenReplication": c.ACL.ReplicateTokens,
		"ACLResolverSettings": map[string]any{
			"ACLDefaultPolicy": c.ACL.DefaultPolicy, "ACLDownPolicy": c.ACL.DownPolicy,
			"ACLTokenTTL": c.ACL.TokenTTL.String(),
		},
		"AllowWriteHTTPFrom": c.HTTP.AllowWriteFrom, "BindAddr": c.Addresses.Bind.String(),
		"BootstrapExpect": c.Server.BootstrapExpect, "CheckOutputMaxSize": c.Checks.OutputMax,
		"CheckUpdateInterval": c.Checks.OutputDelay.String(),
		"DNSAddrs":            c.DNSListen(), "DNSDomain": c.DNS.Domain, "DNSAltDomain": c.DNS.AltDomain,
		"DNSOnlyPassing": c.DNS.OnlyPassing, "DNSPort": c.Ports.DNS, "DNSUDPAnswerLimit": c.DNS.UDPLimit,
		"DataDir": c.Storage.Dir, "Datacenter": c.Node.Datacenter, "DevMode": c.Storage.InMemory,
		"EnableDebug": c.HTTP.Debug, "EnableLocalScriptChecks": c.Checks.LocalScripts,
		"EnableRemoteScriptChecks": c.Checks.Scripts,
		"EncryptVerifyIncoming":    c.Encrypt.VerifyIncoming, "EncryptVerifyOutgoing": c.Encrypt.VerifyOutgoing,
		"HTTPAddrs": c.HTTPListen(), "HTTPBlockEndpoints": c.HTTP.BlockedEndpoints,
		"HTTPMaxBlockingQueries": c.Limits.BlockingQueries, "HTTPMaxConnsPerClient": c.Limits.HTTPConns,
		"HTTPMaxHeaderBytes": c.HTTP.MaxHeaderBytes, "HTTPPort": c.Ports.HTTP,
		"HTTPResponseHeaders": redactedHeaders(c.HTTP.Headers),
		"HTTPSAddrs":          c.HTTPSListen(), "HTTPSPort": c.Ports.HTTPS, "HTTPSockets": c.Sockets.HTTP,
		"HTTPUseCache":   c.HTTP.UseCache,
		"KVMaxValueSize": c.Limits.KVValueBytes, "LeaveOnTerm": c.Leave.OnTerminate,
		"LogLevel": c.Log.Level.String(), "LogJSON": c.Log.JSON,
		"NodeMeta": c.Node.Meta, "NodeName": c.Node.Name, "PidFile": c.Storage.PIDFile,
		"RPCHoldTimeout": c.Raft.LeaderWait.String(), "RaftElectionTimeout": c.Raft.ElectionMin.String(),
		"RaftHeartbeatTimeout": c.Raft.Heartbeat.String(),
		"RequestLimitsMode":    c.Limits.Rate.Mode, "RequestLimitsReadRate": c.Limits.Rate.Read,
		"RequestLimitsWriteRate": c.Limits.Rate.Write,
		"RetryJoinLAN":           redactedList(c.Join.LAN), "RetryJoinWAN": redactedList(c.Join.WAN),
		"SerfPortLAN": c.Ports.SerfLAN, "SerfPortWAN": c.Ports.SerfWAN,
		"ServerMode": c.Server.Enabled, "ServerPort": c.Ports.Server, "SkipLeaveOnInt": !c.Leave.OnInterrupt,
		"TxnMaxReqLen":   c.Limits.TxnBodyBytes,
		"ConnectEnabled": false, "GRPCPort": -1, "GRPCTLSPort": -1, // Nomad warns if these are missing
	}
}

func redactedList(list []string) (redacted []string) {
	for _, s := range list {
		redacted = append(redacted, redact.Text(s))
	}
	return redacted
}

func redactedHeaders(headers map[string]string) map[string]string {
	redacted := maps.Clone(headers)
	for name, value := range headers {
		if redacted[name] = redact.Strict(value); redact.IsSecretName(name) {
			redacted[name] = redact.Mask
		}
	}
	return redacted
}

// stats returns the sections that `praetor info` prints.
func (a agentAPI) stats() map[string]map[string]string {
	sections := map[string]map[string]string{
		"build":    {"version": a.opts.Version, "revision": ""},
		"agent":    {"services": strconv.Itoa(len(a.Services())), "checks": strconv.Itoa(len(a.Checks()))},
		"serf_lan": poolStats(a.lan),
		"runtime": {
			"arch": runtime.GOARCH, "os": runtime.GOOS, "cpu_count": strconv.Itoa(runtime.NumCPU()),
			"goroutines": strconv.Itoa(runtime.NumGoroutine()), "version": runtime.Version(),
		},
		"consul": {"server": strconv.FormatBool(a.cfg.Server.Enabled), "acl": "disabled"},
	}
	if a.cfg.ACL.Enabled {
		sections["consul"]["acl"] = "enabled"
	}
	if a.server == nil {
		_, servers := a.client.servers.Servers()
		sections["consul"]["known_servers"] = strconv.Itoa(len(servers))
		return sections
	}
	sections["consul"]["bootstrap"] = strconv.FormatBool(a.cfg.Server.BootstrapExpect == 1)
	if a.inWAN() {
		sections["serf_wan"] = poolStats(a.server.federation.Pool)
		// set by 'praetor leave -wan'
		sections["serf_wan"]["datacenter_left"] = strconv.FormatBool(a.server.federation.HasLeft())
	}
	st := a.server.driver.core.Status()
	sections["consul"]["leader"] = strconv.FormatBool(st.Leading)
	sections["consul"]["leader_addr"] = st.Address
	sections["consul"]["known_datacenters"] = strconv.Itoa(len(a.server.federation.Names()))
	sections["wan_requests"] = a.server.federation.RequestStats()
	sections["raft"] = map[string]string{
		"state": raftState(st.Role), "term": fmt.Sprint(st.Term), "applied_index": fmt.Sprint(st.Applied),
		"commit_index": fmt.Sprint(st.Commit), "last_log_index": fmt.Sprint(st.Last),
		"num_peers":    strconv.Itoa(max(0, len(st.Config.Voters)-1)),
		"last_contact": formatLastContact(a.server.driver.core.LastContact(a.server.driver.Now())),
	}
	return sections
}

// poolStats returns the stats section for a gossip pool.
func poolStats(p *gossip.Pool) map[string]string {
	c := p.Counts()
	return map[string]string{
		"failed": strconv.Itoa(c.Dead), "left": strconv.Itoa(c.Left),
		"members": strconv.Itoa(c.All), "alive": strconv.Itoa(c.Live), "failed_or_left": strconv.Itoa(c.All - c.Live),
		"encrypted": strconv.FormatBool(p.Guard.Encrypts()),
	}
}

// raftState returns Consul's name for a role, which scripts match on.
func raftState(r raft.Role) string {
	switch r {
	case raft.Leader:
		return "Leader"
	case raft.Follower:
		return "Follower"
	}
	return "Candidate"
}

// formatLastContact formats the time since a server last heard from the leader.
func formatLastContact(age time.Duration) string {
	if age == server.UnknownAge {
		return "never"
	}
	return age.Round(time.Millisecond).String()
}
