package faulttest

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"praetor/internal/agent/pki"
	"praetor/internal/dev/randomsizes"
	"praetor/internal/lib/entropy"
	"praetor/internal/lib/network/memnet"
	"praetor/internal/lib/sizes"
)

// A layout describes the cluster that a run uses.
type layout struct {
	Servers            []int  // number of servers in each datacenter
	Encryption         string // "none", "key" (a gossip key) or "certificates" (with a key, and HTTPS)
	DownPolicy         string // acl.down_policy; "" turns ACLs off
	CopyTokens         bool   // acl.enable_token_replication
	CacheDNS           bool   // dns_config.use_cache
	DefaultToken       bool   // agents have acl.tokens.default
	StaleDiscovery     bool   // agents have discovery_max_stale
	LANDelay, WANDelay time.Duration
	ExtraClients       int // client agents in dc1 beyond the usual two

	Sizes       sizes.Overrides // see withRandomSizes
	SegmentSize int64           // of the Raft log; 0 means 32 KiB
}

func randomLayout(rng *rand.Rand) layout {
	return layout{
		Servers:        pick(rng, []int{3}, []int{5}, []int{3, 1}, []int{3, 1}, []int{3, 3}, []int{3, 3}),
		Encryption:     pick(rng, "none", "key", "key", "certificates"),
		DownPolicy:     pick(rng, "", "", "deny", "deny", "extend-cache", "async-cache"),
		CopyTokens:     rng.IntN(2) == 0,
		CacheDNS:       rng.IntN(4) == 0,
		DefaultToken:   rng.IntN(2) == 0,
		StaleDiscovery: rng.IntN(5) == 0,
		LANDelay:       pick(rng, 0, time.Millisecond, 3*time.Millisecond),
		WANDelay:       pick(rng, 5*time.Millisecond, 40*time.Millisecond),
	}
}

// withRandomSizes returns l with the internal limits that seed selects. One seed in eight
// keeps all production values.
func (l layout) withRandomSizes(seed uint64) layout {
	rng := entropy.Seeded(fmt.Sprint("sizes", seed)).NewRand()
	if rng.IntN(8) == 0 {
		return l
	}
	l.Sizes, l.SegmentSize = randomsizes.Choose(rng), pick[int64](rng, 4<<10, 8<<10, 32<<10)
	// Under every other policy, users can rely on these caches during an outage.
	if l.DownPolicy != "deny" {
		l.Sizes.CachedTokens, l.Sizes.CachedAnswers = 0, 0
	}
	return l
}

func (l layout) hasACLs() bool { return l.DownPolicy != "" }

// tokenTTL is the value of acl.token_ttl, the documented limit on how long a revoked
// token remains usable.
const tokenTTL = 6 * time.Second

// A cluster holds all datacenters of a run, plus the machines outside them.
type cluster struct {
	*run
	net   *memnet.Net
	dcs   []*datacenter // the first is the primary
	nodes []*node

	userHost *memnet.Host  // source of all user requests; unaffected by faults
	external *externalHost // the target of health checks

	serverRequests atomic.Int64 // how often users' HTTP requests should have reached a server

	random    entropy.Source
	rootToken string            // the management token
	tokens    map[string]string // the agents' current tokens, by node name or purpose
	gossipKey string            // the current gossip key

	pkiMu    sync.Mutex
	cas      []*tls.Certificate // trusted CAs; the last one issues certificates
	userCert *tls.Certificate
}

type datacenter struct {
	name           string
	nodes, servers []*node
}

// address returns the IP address of a machine. It is a loopback address, so a socket
// that accidentally bypasses the in-memory network cannot reach another host.
func address(subnet, host int) netip.Addr {
	return netip.AddrFrom4([4]byte{127, 77, byte(subnet), byte(host)})
}

var userAddr = address(9, 1)

func newCluster(r *run) *cluster {
	l := r.layout
	c := &cluster{run: r, net: memnet.New(r.seed), random: entropy.Seeded(fmt.Sprint(r.seed)), tokens: map[string]string{}}
	c.userHost, c.external = c.net.Boot(userAddr), startExternalHost(c.net, address(9, 2))
	c.rootToken, c.gossipKey = c.random.UUID(), c.newGossipKey()
	if l.Encryption == "certificates" {
		c.addCA()
	}
	for i, servers := range l.Servers {
		dc := &datacenter{name: fmt.Sprint("dc", i+1)}
		c.dcs = append(c.dcs, dc)
		// dc1 has two client agents, and dc2 has one.
		for j := range servers + []int{2 + l.ExtraClients, 1}[i] {
			// The name is "s" for a server or "c" for a client, followed by the
			// datacenter's number and the machine's number.
			n := c.newNode(dc, fmt.Sprintf("%c%d%d", "cs"[toInt(j < servers)], i+1, j+1), address(i+1, j+1), j < servers)
			c.nodes, dc.nodes = append(c.nodes, n), append(dc.nodes, n)
		}
		dc.servers = dc.nodes[:servers:servers]
		c.net.SetName(dc.name+".test", dc.servers[0].addr, dc.servers[servers-1].addr)
	}
	for _, n := range c.nodes {
		n.configure()
	}
	c.addLatency()
	return c
}

func (c *cluster) newNode(dc *datacenter, name string, addr netip.Addr, server bool) *node {
	return &node{cluster: c, name: name, dc: dc, addr: addr, server: server, drive: newDrive()}
}

func (c *cluster) addLatency() {
	for _, a := range c.nodes {
		for _, b := range c.nodes {
			delay := c.LANDelay
			if a.dc != b.dc {
				delay = c.WANDelay
			}
			// Every packet is matched against every rule, so a large layout omits the
			// paths between datacenters that only a mistake would use.
			if unused := a.dc != b.dc && !(a.server && b.server); delay > 0 && !(unused && c.ExtraClients > 0) {
				c.net.AddRule(memnet.Rule{From: a.addr, To: b.addr, Delay: delay / 2, Jitter: delay})
			}
		}
	}
}

func (c *cluster) newGossipKey() string {
	key := c.random.Seed()
	return base64.StdEncoding.EncodeToString(key[:])
}

// agentSecret returns the current secret of the agent token for purpose, generating one
// if needed.
func (c *cluster) agentSecret(purpose string) string {
	if c.tokens[purpose] == "" {
		c.tokens[purpose] = c.random.UUID()
	}
	return c.tokens[purpose]
}

// configure resets the node's configuration to that of a newly provisioned machine.
func (n *node) configure() {
	n.config = object{
		"node_name": n.name, "datacenter": n.dc.name, "data_dir": n.path("data"),
		"bind_addr": n.addr, "client_addr": n.addr, "translate_wan_addrs": true,
		"retry_join": []string{n.dc.name + ".test"}, "retry_interval": "3s",
		"dns_config": object{"use_cache": n.CacheDNS}, "recursors": []string{n.external.addr.String()},
		"http_config": object{"block_endpoints": []string{"/v1/kv/blocked"}}, "ui_config": object{"enabled": true},
	}
	if n.StaleDiscovery {
		n.config["discovery_max_stale"] = "1h"
	}
	if n.server {
		n.config["server"], n.config["bootstrap_expect"] = true, len(n.dc.servers)
		// Frequent snapshots force lagging servers to catch up by installing one.
		n.config["raft_snapshot_threshold"], n.config["raft_snapshot_interval"], n.config["raft_trailing_logs"] = 100, "10s", 20
		if n.dc != n.dcs[0] {
			n.config["retry_join_wan"], n.config["retry_interval_wan"] = []string{"dc1.test"}, "3s"
		}
	}
	if n.Encryption != "none" {
		n.config["encrypt"] = n.gossipKey
	}
	if n.Encryption == "certificates" {
		n.installCertificates()
	}
	if n.hasACLs() {
		n.configureACL()
	}
}

func (n *node) configureACL() {
	tokens := object{"dns": n.agentSecret("dns"), "config_file_service_registration": n.agentSecret("files")}
	if n.hasRecoveryToken() {
		tokens["agent_recovery"] = "recover-" + n.name
	}
	if n.DefaultToken {
		tokens["default"] = n.agentSecret("default")
		if n.seed%2 == 0 {
			delete(tokens, "dns") // DNS falls back to the default token
		}
	}
	switch {
	case !n.server:
		tokens["agent"] = n.agentSecret(n.name)
	case n.dc == n.dcs[0]:
		tokens["initial_management"] = n.rootToken
	default:
		tokens["replication"] = n.agentSecret("replication")
	}
	n.config["primary_datacenter"] = n.dcs[0].name
	n.config["acl"] = object{
		"enabled": true, "default_policy": "deny", "down_policy": n.DownPolicy, "token_ttl": tokenTTL.String(), "tokens": tokens,
		"enable_token_persistence": true, "enable_token_replication": n.CopyTokens, "enable_key_list_policy": true,
	}
}

func (n *node) hasRecoveryToken() bool { return n.addr.As4()[3]%2 == 0 }

const certificateLifetime = 365 * 24 * time.Hour

// addCA creates a CA that issues all subsequent certificates.
func (c *cluster) addCA() {
	c.pkiMu.Lock()
	defer c.pkiMu.Unlock()
	ca := must(pki.NewCA(pki.Request{Name: c.random.UUID(), Lifetime: certificateLifetime}))
	c.cas = append(c.cas, ca)
	if c.userCert == nil {
		c.userCert = issueCert(ca, "user")
	}
}

func issueCert(ca *tls.Certificate, name string, ips ...net.IP) *tls.Certificate {
	return must(pki.Issue(ca, pki.Request{Name: name, IPs: ips, Lifetime: certificateLifetime}))
}

// installCertificates gives the node a certificate from the newest CA.
func (n *node) installCertificates() {
	name := "client." + n.dc.name + ".consul"
	if n.server {
		name = pki.ServerName(n.dc.name, "consul")
	}
	cert, key, err := pki.Encode(issueCert(n.cas[len(n.cas)-1], name, n.addr.AsSlice()))
	panicOnError(err)
	// on odd seeds a renewal uses new file names; on even seeds it overwrites the files
	file := fmt.Sprint("cert", len(n.cas)*int(n.seed%2))
	n.config["ports"] = object{"http": -1, "https": 8501}
	n.config["tls"] = object{
		"defaults": object{
			"ca_file": n.installCAs(), "cert_file": n.writeFile(cert, file+".pem"), "key_file": n.writeFile(key, file+"-key.pem"),
			"verify_incoming": true, "verify_outgoing": true,
		},
		"internal_rpc": object{"verify_server_hostname": true},
	}
}

func (n *node) installCAs() (path string) {
	var bundle []byte
	for _, ca := range n.cas {
		cert, _, err := pki.Encode(ca)
		panicOnError(err)
		bundle = append(bundle, cert...)
	}
	return n.writeFile(bundle, "ca.pem")
}

// url returns the base URL of the node's HTTP API.
func (n *node) url() string {
	if n.Encryption == "certificates" {
		return "https://" + n.addr.String() + ":8501"
	}
	return "http://" + n.addr.String() + ":8500"
}

// userTransport returns the HTTP transport with which users connect to an agent.
func (c *cluster) userTransport() *http.Transport {
	return &http.Transport{
		DialContext: c.userHost.DialContext, MaxIdleConnsPerHost: 16, DisableCompression: true, ForceAttemptHTTP2: true,
		IdleConnTimeout: 90 * time.Second, // as in http.DefaultTransport; shorter than the agent's idle timeout
		TLSClientConfig: &tls.Config{
			InsecureSkipVerify: true, // the CA changes; rotateCertificates verifies agent certificates
			CurvePreferences:   []tls.CurveID{tls.X25519},
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
				c.pkiMu.Lock()
				defer c.pkiMu.Unlock()
				return c.userCert, nil
			},
		},
	}
}

// without returns a copy of nodes with the excluded nodes removed.
func without(nodes []*node, excluded ...*node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return slices.Contains(excluded, n) })
}

// running returns the nodes whose agents are up.
func running(nodes []*node) []*node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool { return !n.isRunning() })
}
