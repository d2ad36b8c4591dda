package config

import (
	"io/fs"
	"log/slog"
	"net/netip"
	"time"

	"praetor/internal/local"
	"praetor/swim"
	"praetor/swim/keyring"
)

// Config is the complete configuration of an agent, made of defaults, files and
// flags. The tags are the keys in configuration files; messages use them to
// name a setting.
type Config struct {
	Node        Node
	Server      Server
	Storage     Storage
	Addresses   Addresses
	Sockets     Sockets
	Ports       Ports
	Join        Join
	Encrypt     Encrypt
	TLS         TLS `key:"tls"`
	ACL         ACL
	GossipLAN   Gossip `key:"gossip_lan."`
	GossipWAN   Gossip `key:"gossip_wan."`
	Leave       Leave
	Raft        Raft
	Autopilot   Autopilot `key:"autopilot"`
	AutoReload  bool      `key:"auto_reload_config"` // reload when the configuration files or the TLS files change
	DNS         DNS
	HTTP        HTTP
	Limits      Limits
	Checks      Checks
	Log         Log
	Definitions Definitions
	Watches     []Watch `key:"watches"`
	Statsd      Statsd  `key:"telemetry."`
}

// Node identifies the agent.
type Node struct {
	Name          string            `key:"node_name"`  // unique in the datacenter; the host's name by default
	ID            string            `key:"node_id"`    // a UUID, or "" to generate one and keep it in the data directory
	Datacenter    string            `key:"datacenter"` // lower case
	Meta          map[string]string `key:"node_meta"`
	NoCoordinates bool              `key:"disable_coordinates"` // take no part in network coordinates
}

// Server says whether this agent is a server, and how the servers form a
// cluster for the first time.
type Server struct {
	Enabled bool `key:"server"`
	Expect  int  `key:"bootstrap_expect"` // hold the first election when this many servers are known; 0: only join others
}

// Storage says where the agent keeps its data.
type Storage struct {
	Dir     string `key:"data_dir"` // "" if Memory
	Memory  bool   `key:"-dev"`     // keep nothing on disk (-dev)
	PIDFile string `key:"pid_file"` // "" for none
}

// Addresses are the addresses on which the agent listens, and those that others
// use.
type Addresses struct {
	Bind         netip.Addr   `key:"bind_addr"`           // for the other agents: gossip and server traffic
	Advertise    netip.Addr   `key:"advertise_addr"`      // what others are told to use
	AdvertiseWAN netip.Addr   `key:"advertise_addr_wan"`  // the same for other datacenters
	LAN4         netip.Addr   `key:"advertise_addr_ipv4"` // more addresses of this agent, of one family
	LAN6         netip.Addr   `key:"advertise_addr_ipv6"`
	WAN4         netip.Addr   `key:"advertise_addr_wan_ipv4"`
	WAN6         netip.Addr   `key:"advertise_addr_wan_ipv6"`
	TranslateWAN bool         `key:"translate_wan_addrs"` // show nodes of other datacenters with that address
	SerfLAN      netip.Addr   `key:"serf_lan"`            // for gossip in the datacenter; the zero value means Bind
	SerfWAN      netip.Addr   `key:"serf_wan"`            // for gossip between datacenters; the same
	HTTP         []netip.Addr `key:"addresses.http"`      // for the programs of this host
	HTTPS        []netip.Addr `key:"addresses.https"`     // nil if HTTPS is off
	DNS          []netip.Addr `key:"addresses.dns"`
}

// Sockets are the unix sockets on which the HTTP API listens, and their owner.
type Sockets struct {
	HTTP  []string    `key:"addresses.http"`     // paths
	User  string      `key:"unix_sockets.user"`  // a name or a number; "" for the user who runs the agent
	Group string      `key:"unix_sockets.group"` // the same
	Mode  fs.FileMode `key:"unix_sockets.mode"`  // 0 for the default of the umask
}

// Ports are the agent's ports. -1 means off, and 0 lets the system choose.
type Ports struct {
	Server  int `key:"ports.server"`   // between servers, and from clients to servers
	SerfLAN int `key:"ports.serf_lan"` // gossip in the datacenter
	SerfWAN int `key:"ports.serf_wan"` // gossip between datacenters
	HTTP    int `key:"ports.http"`
	HTTPS   int `key:"ports.https"`
	DNS     int `key:"ports.dns"`
}

// Join has the agents to join at the start. The agent tries them until one
// answers.
type Join struct {
	LAN      []string      `key:"retry_join"` // host or host:port
	WAN      []string      `key:"retry_join_wan"`
	Interval time.Duration `key:"retry_interval"`     // between attempts
	Max      int           `key:"retry_max"`          // attempts; 0 means no limit
	Rejoin   bool          `key:"rejoin_after_leave"` // even after a leave, join the members known before

	IntervalWAN time.Duration `key:"retry_interval_wan"` // the same for WAN

	// Members at other addresses are kept out. nil means all may come in.
	AllowedLAN []netip.Prefix `key:"serf_lan_allowed_cidrs"`
	AllowedWAN []netip.Prefix `key:"serf_wan_allowed_cidrs"`
	// How long members that failed or left are remembered.
	ForgetLAN time.Duration `key:"reconnect_timeout"`
	ForgetWAN time.Duration `key:"reconnect_timeout_wan"`
}

// Encrypt configures the encryption of gossip. Incoming and Outgoing are for
// turning on encryption in a running cluster, step by step.
type Encrypt struct {
	Key      keyring.Key `key:"encrypt"`                 // zero: gossip is not encrypted, unless the data directory has a keyring
	Incoming bool        `key:"encrypt_verify_incoming"` // accept only encrypted gossip
	Outgoing bool        `key:"encrypt_verify_outgoing"` // send only encrypted gossip
	NoFile   bool        `key:"disable_keyring_file"`    // do not keep the keyring in the data directory
}

// Gossip is the timing of a gossip pool. It should be the same on all agents.
// Shorter times find failures sooner, but cost more and cause more false
// alarms.
type Gossip struct {
	Interval       time.Duration `key:"gossip_interval"` // between two rounds of gossip
	Nodes          int           `key:"gossip_nodes"`    // members to which a round sends updates
	ProbeInterval  time.Duration `key:"probe_interval"`  // between two probes
	ProbeTimeout   time.Duration `key:"probe_timeout"`   // for a direct answer; then other members are asked
	SuspicionMult  int           `key:"suspicion_mult"`  // a higher value gives a suspect more time to refute
	RetransmitMult int           `key:"retransmit_mult"` // a higher value sends each update more often
}

// gossipOf returns the timing in c.
func gossipOf(c swim.Config) Gossip {
	return Gossip{
		Interval: c.GossipInterval, Nodes: c.GossipFanout, ProbeInterval: c.ProbeInterval, ProbeTimeout: c.ProbeTimeout,
		SuspicionMult: c.SuspicionMult, RetransmitMult: c.RetransmitMult,
	}
}

// Apply sets the timing in c.
func (g Gossip) Apply(c *swim.Config) {
	c.GossipInterval, c.GossipFanout, c.ProbeInterval, c.ProbeTimeout = g.Interval, g.Nodes, g.ProbeInterval, g.ProbeTimeout
	c.SuspicionMult, c.RetransmitMult = g.SuspicionMult, g.RetransmitMult
}

// Leave says on which signals the agent leaves the cluster gracefully.
type Leave struct {
	OnTerminate bool `key:"leave_on_terminate"` // SIGTERM; clients do, servers do not
	OnInterrupt bool `key:"leave on interrupt"` // SIGINT; clients do, servers do not
}

// Raft is the timing of elections and heartbeats, and the limits of the log.
type Raft struct {
	Heartbeat   time.Duration `key:"raft heartbeat"`
	ElectionMin time.Duration `key:"raft election, least"` // a follower waits between Min and Max, at random
	ElectionMax time.Duration `key:"raft election, most"`
	LeaderWait  time.Duration `key:"performance.rpc_hold_timeout"` // how long a request waits for a leader

	SnapshotThreshold int           `key:"raft_snapshot_threshold"` // entries between two snapshots, at least
	SnapshotInterval  time.Duration `key:"raft_snapshot_interval"`  // between two snapshots, at least about
	TrailingLogs      int           `key:"raft_trailing_logs"`      // entries kept before a snapshot, for servers that lag a little
}

// DNS says how to answer DNS questions.
type DNS struct {
	Domain      string                   `key:"domain"`     // lower case, with a dot at its end
	AltDomain   string                   `key:"alt_domain"` // the same, or ""
	NodeTTL     time.Duration            `key:"dns_config.node_ttl"`
	ServiceTTL  map[string]time.Duration `key:"dns_config.service_ttl"`  // by service name, "prefix*" or "*"
	OnlyPassing bool                     `key:"dns_config.only_passing"` // leave out instances with a warning
	AllowStale  bool                     `key:"dns_config.allow_stale"`
	MaxStale    time.Duration            `key:"dns_config.max_stale"`
	UseCache    bool                     `key:"dns_config.use_cache"`        // keep answers of other datacenters
	CacheMaxAge time.Duration            `key:"dns_config.cache_max_age"`    // of those that cannot be refreshed; 0: any age
	UDPLimit    int                      `key:"dns_config.udp_answer_limit"` // answers over UDP without EDNS; 0: as many as fit
	Truncate    bool                     `key:"dns_config.enable_truncate"`  // set the TC bit when answers are left out
	OfferTCP    bool                     `key:"dns_config.enable_truncate for clients that can use TCP"`

	MaxAddresses int  `key:"dns_config.a_record_limit"`                  // in an answer; 0: no limit
	NodeMetaTXT  bool `key:"dns_config.enable_additional_node_meta_txt"` // add TXT records to other answers

	SOA       SOA
	Recursors Recursors
}

// SOA has the fields of the zone's SOA record, in seconds.
type SOA struct {
	Refresh uint32 `key:"dns_config.soa.refresh"`
	Retry   uint32 `key:"dns_config.soa.retry"`
	Expire  uint32 `key:"dns_config.soa.expire"`
	MinTTL  uint32 `key:"dns_config.soa.min_ttl"`
}

// Recursors are the servers that answer questions about other zones.
type Recursors struct {
	Addrs   []netip.AddrPort `key:"recursors"`
	Random  bool             `key:"dns_config.recursor_strategy random"` // ask them in random order
	Timeout time.Duration    `key:"dns_config.recursor_timeout"`
}

// HTTP configures the HTTP server.
type HTTP struct {
	UI        UI                `key:"ui_config."`
	Headers   map[string]string `key:"http_config.response_headers"`      // sent with every answer
	Blocked   []string          `key:"http_config.block_endpoints"`       // prefixes of paths that are answered with 403
	WriteFrom []netip.Prefix    `key:"http_config.allow_write_http_from"` // clients that may write; nil means all
	UseCache  bool              `key:"http_config.use_cache"`             // if false, ?cached is ignored
	MaxHeader int               `key:"http_config.max_header_bytes"`      // for the request line and all headers
	Debug     bool              `key:"enable_debug"`                      // serve profiles at /debug/pprof/

	// DiscoveryMaxStale lets any server answer reads of the catalog and of
	// health, if its state is not older. With 0, only the leader answers.
	DiscoveryMaxStale time.Duration `key:"discovery_max_stale"`
}

// UI configures the web page.
type UI struct {
	Enabled bool   `key:"enabled"`
	Dir     string `key:"dir"`          // a folder to serve instead of the built-in page
	Path    string `key:"content_path"` // where it is, with a slash at both ends
}

// Limits bounds what an agent accepts.
type Limits struct {
	HTTPConns int  `key:"limits.http_max_conns_per_client"` // connections from one client address; 0 means no limit
	Blocking  int  `key:"limits.http_max_blocking_queries"` // blocking queries that wait at the same time
	KVValue   int  `key:"limits.kv_max_value_size"`         // bytes
	TxnBody   int  `key:"limits.txn_max_req_len"`           // bytes
	Rate      Rate `key:"limits.request_limits."`

	SessionTTLMin time.Duration `key:"session_ttl_min"` // for sessions with a TTL
}

// Rate bounds the requests that one server answers.
type Rate struct {
	Mode  string  `key:"mode"`       // "disabled", "permissive" (only count requests over the limit) or "enforcing"
	Read  float64 `key:"read_rate"`  // per second; negative means no limit
	Write float64 `key:"write_rate"` // the same
}

// Checks configures the agent's health checks.
type Checks struct {
	Scripts       bool          `key:"enable_script_checks"`       // run script checks from files and from the API
	LocalScripts  bool          `key:"enable_local_script_checks"` // run script checks from files
	OutputDelay   time.Duration `key:"check_update_interval"`      // delay for a report in which only the output has changed
	OutputMax     int           `key:"check_output_max_size"`      // bytes for one check, even if its definition says more
	DiscardOutput bool          `key:"discard_check_output"`
}

// Log says which lines are logged, and where.
type Log struct {
	Level slog.Level `key:"log_level"`
	JSON  bool       `key:"log_json"`
	File  string     `key:"log_file"` // "" for standard error; in a folder, the name is consul.log

	MaxBytes int           `key:"log_rotate_bytes"`     // then a new file begins; 0 means no limit
	MaxAge   time.Duration `key:"log_rotate_duration"`  // the same
	MaxFiles int           `key:"log_rotate_max_files"` // old ones that stay; 0 means all, -1 none

	Syslog string `key:"syslog_facility"` // where lines go too, such as "LOCAL0"; "" for nowhere
}

// LevelTrace is the level below debug that Consul calls trace.
const LevelTrace = slog.LevelDebug - 4

// Statsd says where metrics are sent.
type Statsd struct {
	Address string `key:"statsd_address"`   // host:port, for UDP; "" for nowhere
	Tags    bool   `key:"dogstatsd_addr"`   // it is dogstatsd, and takes tags
	Prefix  string `key:"metrics_prefix"`   // of all names
	NoHost  bool   `key:"disable_hostname"` // leave the node's name out of those of gauges
}

// Definitions are the services and checks from files.
type Definitions struct {
	Services []local.Service `key:"services"`
	Checks   []local.Check   `key:"checks"` // without the checks inside of services
}

// HTTPListen returns the addresses of the HTTP API. There are none if it is off.
func (c *Config) HTTPListen() []netip.AddrPort { return listenAddrs(c.Addresses.HTTP, c.Ports.HTTP) }

// DNSListen returns the addresses for DNS. There are none if it is off.
func (c *Config) DNSListen() []netip.AddrPort { return listenAddrs(c.Addresses.DNS, c.Ports.DNS) }

func listenAddrs(addrs []netip.Addr, port int) []netip.AddrPort {
	var out []netip.AddrPort
	for _, a := range addrs {
		if port >= 0 {
			out = append(out, netip.AddrPortFrom(a, uint16(port)))
		}
	}
	return out
}
