package config

import (
	"io/fs"
	"log/slog"
	"net/netip"
	"time"

	"praetor/internal/localcatalog"
	"praetor/swim"
	"praetor/swim/keyring"
)

// Config is the complete configuration of an agent, merged from defaults, files and
// flags. The struct tags are the configuration file keys; messages use them to name a
// setting.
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
	History     History   `key:"history."`
	AutoReload  bool      `key:"auto_reload_config"` // reload when the configuration files or the TLS files change
	DNS         DNS
	HTTP        HTTP
	Limits      Limits
	Checks      Checks
	Log         Log
	Definitions Definitions
	Watches     []Watch   `key:"watches"`
	Telemetry   Telemetry `key:"telemetry."`
}

// Node identifies the agent.
type Node struct {
	Name string `key:"node_name"` // unique in the datacenter; defaults to the hostname
	// a UUID, or "" to generate one and store it in the data directory
	ID            string            `key:"node_id"`
	Datacenter    string            `key:"datacenter"` // lower case
	Meta          map[string]string `key:"node_meta"`
	NoCoordinates bool              `key:"disable_coordinates"` // disable network coordinates
}

// Server specifies whether this agent is a server, and how the cluster is bootstrapped.
type Server struct {
	Enabled         bool `key:"server"`
	BootstrapExpect int  `key:"bootstrap_expect"` // servers needed for the first election; 0 means join only
}

// Storage specifies where the agent stores its data.
type Storage struct {
	Dir      string `key:"data_dir"` // "" if InMemory is set
	InMemory bool   `key:"-dev"`     // write nothing to disk (-dev)
	PIDFile  string `key:"pid_file"` // "" for none
}

// Addresses holds the addresses that the agent listens on and advertises.
type Addresses struct {
	Bind         netip.Addr   `key:"bind_addr"`           // for gossip and server traffic
	Advertise    netip.Addr   `key:"advertise_addr"`      // advertised to other agents
	AdvertiseWAN netip.Addr   `key:"advertise_addr_wan"`  // advertised to other datacenters
	LAN4         netip.Addr   `key:"advertise_addr_ipv4"` // additional advertised addresses, by family
	LAN6         netip.Addr   `key:"advertise_addr_ipv6"`
	WAN4         netip.Addr   `key:"advertise_addr_wan_ipv4"`
	WAN6         netip.Addr   `key:"advertise_addr_wan_ipv6"`
	TranslateWAN bool         `key:"translate_wan_addrs"` // show WAN addresses for nodes in other datacenters
	SerfLAN      netip.Addr   `key:"serf_lan"`            // for LAN gossip; zero means Bind
	SerfWAN      netip.Addr   `key:"serf_wan"`            // for WAN gossip; zero means Bind
	HTTP         []netip.Addr `key:"addresses.http"`      // for API clients
	HTTPS        []netip.Addr `key:"addresses.https"`     // nil if HTTPS is disabled
	DNS          []netip.Addr `key:"addresses.dns"`
}

// Sockets describes the Unix sockets that the HTTP API listens on.
type Sockets struct {
	HTTP  []string    `key:"addresses.http"`     // paths
	User  string      `key:"unix_sockets.user"`  // name or ID; "" for the user running the agent
	Group string      `key:"unix_sockets.group"` // name or ID, like User
	Mode  fs.FileMode `key:"unix_sockets.mode"`  // 0 leaves the mode to the umask
}

// Ports holds the agent's port numbers. -1 disables a port, and 0 lets the system
// choose one.
type Ports struct {
	Server  int `key:"ports.server"`   // between servers, and from clients to servers
	SerfLAN int `key:"ports.serf_lan"` // LAN gossip
	SerfWAN int `key:"ports.serf_wan"` // WAN gossip
	HTTP    int `key:"ports.http"`
	HTTPS   int `key:"ports.https"`
	DNS     int `key:"ports.dns"`
}

// Join lists the agents to join at startup. The agent retries until one of them
// responds.
type Join struct {
	LAN         []string      `key:"retry_join"` // host or host:port
	WAN         []string      `key:"retry_join_wan"`
	Interval    time.Duration `key:"retry_interval"`     // between attempts
	MaxAttempts int           `key:"retry_max"`          // attempts; 0 means no limit
	Rejoin      bool          `key:"rejoin_after_leave"` // rejoin previously known members even after a leave

	IntervalWAN time.Duration `key:"retry_interval_wan"` // like Interval, for the WAN pool

	// Members outside these networks are rejected. Nil allows all addresses.
	AllowedLAN []netip.Prefix `key:"serf_lan_allowed_cidrs"`
	AllowedWAN []netip.Prefix `key:"serf_wan_allowed_cidrs"`
	// How long failed or departed members are remembered.
	ReapAfterLAN time.Duration `key:"reconnect_timeout"`
	ReapAfterWAN time.Duration `key:"reconnect_timeout_wan"`
}

// Encrypt configures gossip encryption. VerifyIncoming and VerifyOutgoing allow
// encryption to be enabled in stages in a running cluster.
type Encrypt struct {
	// if zero, gossip is encrypted only if the data directory has a keyring
	Key            keyring.Key `key:"encrypt"`
	VerifyIncoming bool        `key:"encrypt_verify_incoming"` // accept only encrypted gossip
	VerifyOutgoing bool        `key:"encrypt_verify_outgoing"` // send only encrypted gossip
	NoKeyringFile  bool        `key:"disable_keyring_file"`    // do not store the keyring in the data directory
}

// Gossip holds the timing parameters of a gossip pool, which should be the same on all
// agents. Shorter intervals detect failures sooner, but cost more and cause more false
// positives.
type Gossip struct {
	Interval       time.Duration `key:"gossip_interval"` // between gossip rounds
	Nodes          int           `key:"gossip_nodes"`    // members contacted in each round
	ProbeInterval  time.Duration `key:"probe_interval"`  // between probes
	ProbeTimeout   time.Duration `key:"probe_timeout"`   // wait for a direct ack before probing indirectly
	SuspicionMult  int           `key:"suspicion_mult"`  // a higher value gives a suspect more time to refute
	RetransmitMult int           `key:"retransmit_mult"` // a higher value sends each update more often
}

// gossipOf extracts the timing parameters from c.
func gossipOf(c swim.Config) Gossip {
	return Gossip{
		Interval: c.GossipInterval, Nodes: c.GossipFanout, ProbeInterval: c.ProbeInterval, ProbeTimeout: c.ProbeTimeout,
		SuspicionMult: c.SuspicionMult, RetransmitMult: c.RetransmitMult,
	}
}

// Apply copies the timing parameters to c.
func (g Gossip) Apply(c *swim.Config) {
	c.GossipInterval = g.Interval
	c.GossipFanout = g.Nodes
	c.ProbeInterval = g.ProbeInterval
	c.ProbeTimeout = g.ProbeTimeout
	c.SuspicionMult, c.RetransmitMult = g.SuspicionMult, g.RetransmitMult
}

// Leave specifies which signals make the agent leave the cluster gracefully.
type Leave struct {
	OnTerminate bool `key:"leave_on_terminate"` // SIGTERM; by default true only on clients
	OnInterrupt bool `key:"leave on interrupt"` // SIGINT; by default true only on clients
}

// Raft holds the election and heartbeat timing and the log compaction limits.
type Raft struct {
	Heartbeat   time.Duration `key:"raft heartbeat"`
	ElectionMin time.Duration `key:"raft election min"` // the election timeout is random between Min and Max
	ElectionMax time.Duration `key:"raft election max"`
	LeaderWait  time.Duration `key:"performance.rpc_hold_timeout"` // how long a request waits for a leader

	SnapshotThreshold int           `key:"raft_snapshot_threshold"` // minimum number of entries between snapshots
	SnapshotInterval  time.Duration `key:"raft_snapshot_interval"`  // approximate minimum time between snapshots
	// entries retained before a snapshot, for lagging servers
	TrailingLogs int `key:"raft_trailing_logs"`
}

// DNS configures the DNS server.
type DNS struct {
	Domain      string                   `key:"domain"`     // lower case, with a trailing dot
	AltDomain   string                   `key:"alt_domain"` // like Domain, or ""
	NodeTTL     time.Duration            `key:"dns_config.node_ttl"`
	ServiceTTL  map[string]time.Duration `key:"dns_config.service_ttl"`  // by service name, "prefix*" or "*"
	OnlyPassing bool                     `key:"dns_config.only_passing"` // omit instances in the warning state
	AllowStale  bool                     `key:"dns_config.allow_stale"`
	MaxStale    time.Duration            `key:"dns_config.max_stale"`
	// serve lookups from the cache; implies AllowStale
	UseCache bool `key:"dns_config.use_cache"`
	// older results are fetched again; 0 means no limit
	CacheMaxAge time.Duration `key:"dns_config.cache_max_age"`
	// records over UDP without EDNS; 0 means as many as fit
	UDPLimit int  `key:"dns_config.udp_answer_limit"`
	Truncate bool `key:"dns_config.enable_truncate"` // set the TC bit when records are omitted
	OfferTCP bool `key:"dns_config.enable_truncate for clients that can use TCP"`

	MaxAddresses int  `key:"dns_config.a_record_limit"`                  // per response; 0 means no limit
	NodeMetaTXT  bool `key:"dns_config.enable_additional_node_meta_txt"` // add TXT records to responses of other types

	SOA       SOA
	Recursors Recursors
}

// SOA holds the timers of the zone's SOA record, in seconds.
type SOA struct {
	Refresh uint32 `key:"dns_config.soa.refresh"`
	Retry   uint32 `key:"dns_config.soa.retry"`
	Expire  uint32 `key:"dns_config.soa.expire"`
	MinTTL  uint32 `key:"dns_config.soa.min_ttl"`
}

// Recursors configures the upstream servers that resolve queries for other zones.
type Recursors struct {
	Addrs   []netip.AddrPort `key:"recursors"`
	Random  bool             `key:"dns_config.recursor_strategy random"` // query them in random order
	Timeout time.Duration    `key:"dns_config.recursor_timeout"`
}

// HTTP configures the HTTP server.
type HTTP struct {
	UI               UI                `key:"ui_config."`
	Headers          map[string]string `key:"http_config.response_headers"` // sent with every response
	BlockedEndpoints []string          `key:"http_config.block_endpoints"`  // path prefixes that return 403
	// clients that may write; nil means all
	AllowWriteFrom []netip.Prefix `key:"http_config.allow_write_http_from"`
	UseCache       bool           `key:"http_config.use_cache"`        // if false, ?cached is ignored
	MaxHeaderBytes int            `key:"http_config.max_header_bytes"` // for the request line and all headers
	Debug          bool           `key:"enable_debug"`                 // serve profiles at /debug/pprof/

	// DiscoveryMaxStale lets any server serve catalog and health reads if its state is
	// at most this old. If it is 0, only the leader serves them.
	DiscoveryMaxStale time.Duration `key:"discovery_max_stale"`
}

// UI configures the web UI.
type UI struct {
	Enabled bool   `key:"enabled"`
	Dir     string `key:"dir"`          // a directory to serve instead of the built-in UI
	Path    string `key:"content_path"` // URL path, with a leading and a trailing slash
}

// Limits holds the limits on the requests that an agent accepts.
type Limits struct {
	// connections from one client address; 0 means no limit
	HTTPConns       int  `key:"limits.http_max_conns_per_client"`
	BlockingQueries int  `key:"limits.http_max_blocking_queries"` // concurrent blocking queries
	KVValueBytes    int  `key:"limits.kv_max_value_size"`
	TxnBodyBytes    int  `key:"limits.txn_max_req_len"`
	Rate            Rate `key:"limits.request_limits."`

	SessionTTLMin time.Duration `key:"session_ttl_min"` // for sessions with a TTL
}

// Rate limits the request rate of one server.
type Rate struct {
	Mode  string  `key:"mode"`       // "disabled", "permissive" (only count requests over the limit) or "enforcing"
	Read  float64 `key:"read_rate"`  // per second; negative means no limit
	Write float64 `key:"write_rate"` // per second; negative means no limit
}

// Checks configures the agent's health checks.
type Checks struct {
	Scripts      bool `key:"enable_script_checks"`       // run script checks from files and from the API
	LocalScripts bool `key:"enable_local_script_checks"` // run script checks from files
	// delay for a report in which only the output has changed
	OutputDelay time.Duration `key:"check_update_interval"`
	// bytes per check; caps the limit in a check's definition
	OutputMax     int  `key:"check_output_max_size"`
	DiscardOutput bool `key:"discard_check_output"`
}

// Log configures the log level and destinations.
type Log struct {
	Level slog.Level `key:"log_level"`
	JSON  bool       `key:"log_json"`
	File  string     `key:"log_file"` // "" for standard error; a directory means consul.log in it

	MaxBytes int           `key:"log_rotate_bytes"`     // rotate at this size; 0 means no limit
	MaxAge   time.Duration `key:"log_rotate_duration"`  // rotate at this age; 0 means no limit
	MaxFiles int           `key:"log_rotate_max_files"` // rotated files to keep; 0 means all, -1 none

	Syslog string `key:"syslog_facility"` // syslog facility, such as "LOCAL0"; "" disables syslog
}

// LevelTrace is the level below debug that Consul calls trace.
const LevelTrace = slog.LevelDebug - 4

// Telemetry configures the names of metrics and where they are sent. An empty address
// disables its sink.
type Telemetry struct {
	Statsd        string   `key:"statsd_address"`   // UDP host:port
	Statsite      string   `key:"statsite_address"` // TCP host:port
	DogStatsd     string   `key:"dogstatsd_addr"`   // UDP host:port, or unix://PATH
	DogStatsdTags []string `key:"dogstatsd_tags"`
	Prefix        string   `key:"metrics_prefix"`   // replaces "consul" in metric names
	NoHostname    bool     `key:"disable_hostname"` // omit the node name from gauge names
	HostMetrics   bool     `key:"enable_host_metrics"`
	Filters       []string `key:"prefix_filter"` // each starts with + or -
	FilterDefault bool     `key:"filter_default"`
}

// Definitions holds the services and checks defined in files.
type Definitions struct {
	Services []localcatalog.Service `key:"services"`
	Checks   []localcatalog.Check   `key:"checks"` // excludes checks nested in services
}

// HTTPListen returns the listen addresses of the HTTP API, or nil if it is disabled.
func (c *Config) HTTPListen() []netip.AddrPort { return listenAddrs(c.Addresses.HTTP, c.Ports.HTTP) }

// DNSListen returns the listen addresses of the DNS server, or nil if it is disabled.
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
