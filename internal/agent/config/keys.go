package config

import (
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"math"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/lib/hcl"
	"praetor/kv"
)

// builder accumulates a configuration. The fields outside of Config hold settings that
// can be interpreted only after all files and flags have been read.
type builder struct {
	Config
	bind, advertise, advertiseWAN string
	families                      struct{ lan4, lan6, wan4, wan6 string } // advertised addresses by family
	serfLAN, serfWAN              string
	allowedLAN, allowedWAN        []string
	client                        string
	httpAddr, dnsAddr             string
	tls                           tlsBuilder
	recursors                     []string
	encrypt                       string // parsed later, because a decoding error would print it
	bootstrap                     bool
	multiplier                    int   // scales the Raft election timeouts
	leaveOnTerminate              *bool // nil if unset
	skipLeaveOnInterrupt          *bool
	serviceRefs                   []serviceRef // services that standalone checks refer to
	warnings                      []string     // about flags
	stateNameClashes              []string     // configuration files named like a state file
	allowUnprotected              bool         // start even though default_policy deny has no effect
	syslog                        bool
	uiKeysSet                     []string // ui_config keys that a file has set
	facility                      string
	acl                           aclBuilder
}

// keys returns the schema of a configuration file.
func (c *builder) keys() table {
	t := table{
		"node_name":  text(&c.Node.Name),
		"node_id":    text(&c.Node.ID),
		"node_meta":  stringMap(&c.Node.Meta),
		"datacenter": text(&c.Node.Datacenter),

		"disable_coordinates": boolean(&c.Node.NoCoordinates),

		"data_dir":         text(&c.Storage.Dir),
		"pid_file":         text(&c.Storage.PIDFile),
		"server":           boolean(&c.Server.Enabled),
		"bootstrap":        boolean(&c.bootstrap),
		"bootstrap_expect": strictNumber(&c.Server.Expect, 0, 99),

		"bind_addr":               text(&c.bind),
		"advertise_addr":          text(&c.advertise),
		"advertise_addr_wan":      text(&c.advertiseWAN),
		"advertise_addr_ipv4":     text(&c.families.lan4),
		"advertise_addr_ipv6":     text(&c.families.lan6),
		"advertise_addr_wan_ipv4": text(&c.families.wan4),
		"advertise_addr_wan_ipv6": text(&c.families.wan6),
		"translate_wan_addrs":     boolean(&c.Addresses.TranslateWAN),
		"client_addr":             text(&c.client),
		"addresses":               object(c.addressKeys()),
		"unix_sockets":            object(c.socketKeys()),
		"ports":                   object(c.portKeys()),

		"encrypt":                 secret(text(&c.encrypt)),
		"encrypt_verify_incoming": boolean(&c.Encrypt.Incoming),
		"encrypt_verify_outgoing": boolean(&c.Encrypt.Outgoing),
		"disable_keyring_file":    boolean(&c.Encrypt.NoFile),

		"leave_on_terminate":      optionalBool(&c.leaveOnTerminate),
		"skip_leave_on_interrupt": optionalBool(&c.skipLeaveOnInterrupt),

		"gossip_lan": object(gossipKeys(&c.GossipLAN)),
		"gossip_wan": object(gossipKeys(&c.GossipWAN)),

		"raft_snapshot_threshold": number(&c.Raft.SnapshotThreshold, 1, 1<<31-1),
		"raft_snapshot_interval":  duration(&c.Raft.SnapshotInterval),
		"raft_trailing_logs":      number(&c.Raft.TrailingLogs, 1, 1<<31-1),

		"autopilot":          c.autopilot(),
		"auto_reload_config": boolean(&c.AutoReload),

		"performance":     object(c.performanceKeys()),
		"limits":          object(c.limitKeys()),
		"session_ttl_min": duration(&c.Limits.SessionTTLMin),
		"telemetry":       object(c.telemetryKeys()),
		"ui":              c.legacyUI("enabled"),
		"ui_dir":          c.legacyUI("dir"), "ui_content_path": c.legacyUI("content_path"),
		"ui_config":           object(c.uiKeys()),
		"http_config":         object(c.httpKeys()),
		"enable_debug":        boolean(&c.HTTP.Debug),
		"discovery_max_stale": duration(&c.HTTP.DiscoveryMaxStale),

		"domain":     text(&c.DNS.Domain),
		"alt_domain": text(&c.DNS.AltDomain),
		"recursor":   parsed(nil, func(s string) error { c.recursors = append(c.recursors, s); return nil }),
		"recursors":  stringList(&c.recursors),
		"dns_config": object(c.dnsKeys()),

		"allow_unprotected": boolean(&c.allowUnprotected),

		"enable_script_checks":       boolean(&c.Checks.Scripts),
		"enable_local_script_checks": boolean(&c.Checks.LocalScripts),
		"check_update_interval":      duration(&c.Checks.OutputDelay),
		"check_output_max_size":      number(&c.Checks.OutputMax, 1, catalog.MaxOutput),
		"discard_check_output":       boolean(&c.Checks.DiscardOutput),
	}
	maps.Copy(t, c.definitionKeys())
	maps.Copy(t, c.tlsKeys())
	maps.Copy(t, c.aclKeys())
	maps.Copy(t, c.joinKeys())
	maps.Copy(t, c.logKeys())
	t.addUnsupported()
	return t
}

// definitionKeys returns the keys for services, checks and watches, which a file may
// define many times. Each definition is decoded separately, so the nested keys are
// listed here only for [Keys].
func (c *builder) definitionKeys() table {
	check := setting{form: "object", keys: checkKeys(new(parsedCheck)), set: c.check}
	service := setting{form: "object", keys: serviceKeys(new(parsedService)), set: c.service}
	watch := newWatch()
	return table{
		"service":  oneOrMore(service),
		"services": listOf(service),
		"check":    oneOrMore(check),
		"checks":   listOf(check),
		"watches":  listOf(setting{form: "object", keys: watchKeys(&watch), set: c.watch}),
	}
}

// addUnsupported adds the Consul keys that have no effect in Praetor.
func (t table) addUnsupported() {
	for _, key := range slices.Sorted(maps.Keys(unsupportedKeys)) {
		t[key] = unsupported(unsupportedKeys[key])
	}
	for _, key := range ignoredKeys {
		t[key] = ignored
	}
}

func (c *builder) joinKeys() table {
	return table{
		"start_join":         stringList(&c.Join.LAN),
		"retry_join":         stringList(&c.Join.LAN),
		"start_join_wan":     stringList(&c.Join.WAN),
		"retry_join_wan":     stringList(&c.Join.WAN),
		"retry_interval":     duration(&c.Join.Interval),
		"retry_max":          number(&c.Join.Max, 0, 1<<31-1),
		"retry_interval_wan": duration(&c.Join.IntervalWAN),
		"rejoin_after_leave": boolean(&c.Join.Rejoin),

		"serf_lan":               text(&c.serfLAN),
		"serf_wan":               text(&c.serfWAN),
		"serf_lan_allowed_cidrs": stringList(&c.allowedLAN),
		"serf_wan_allowed_cidrs": stringList(&c.allowedWAN),
		"reconnect_timeout":      duration(&c.Join.ForgetLAN),
		"reconnect_timeout_wan":  duration(&c.Join.ForgetWAN),
	}
}

func (c *builder) logKeys() table {
	return table{
		"log_level": unlessBlank(parsed(&c.Log.Level, c.setLogLevel)),
		"log_json":  boolean(&c.Log.JSON),
		"log_file":  text(&c.Log.File),

		"log_rotate_bytes":     number(&c.Log.MaxBytes, 0, math.MaxInt),
		"log_rotate_duration":  duration(&c.Log.MaxAge),
		"log_rotate_max_files": number(&c.Log.MaxFiles, -1, 1<<20),

		"enable_syslog":   boolean(&c.syslog),
		"syslog_facility": unlessBlank(parsed(&c.facility, c.setFacility)),
	}
}

func (c *builder) addressKeys() table {
	return table{
		"http": text(&c.httpAddr), "dns": text(&c.dnsAddr),
		"https": text(&c.tls.address), "grpc": unsupported(noGRPC), "grpc_tls": unsupported(noGRPC), "rpc": unsupported("the legacy RPC protocol is not supported; use HTTP"),
	}
}

func (c *builder) portKeys() table {
	return table{
		"server": strictNumber(&c.Ports.Server, -1, 65535), "serf_lan": strictNumber(&c.Ports.SerfLAN, -1, 65535), "serf_wan": port(&c.Ports.SerfWAN),
		"http": port(&c.Ports.HTTP), "https": port(&c.Ports.HTTPS), "dns": port(&c.Ports.DNS),
		"grpc": unsupported(noGRPC), "grpc_tls": unsupported(noGRPC), "rpc": unsupported("the legacy RPC protocol is not supported; use HTTP"),
		"sidecar_min_port": unsupported(noMesh), "sidecar_max_port": unsupported(noMesh),
		"expose_min_port": unsupported(noMesh), "expose_max_port": unsupported(noMesh),
		"proxy_min_port": unsupported(noMesh), "proxy_max_port": unsupported(noMesh),
	}
}

func gossipKeys(g *Gossip) table {
	return table{
		"gossip_interval": duration(&g.Interval), "gossip_nodes": number(&g.Nodes, 1, 100),
		"probe_interval": duration(&g.ProbeInterval), "probe_timeout": duration(&g.ProbeTimeout),
		"suspicion_mult": number(&g.SuspicionMult, 1, 100), "retransmit_mult": number(&g.RetransmitMult, 1, 100),
	}
}

func (c *builder) performanceKeys() table {
	return table{
		"raft_multiplier":         number(&c.multiplier, 1, 10),
		"rpc_hold_timeout":        duration(&c.Raft.LeaderWait),
		"leave_drain_time":        unsupported("a leaving server transfers leadership immediately"),
		"grpc_keepalive_interval": unsupported(noGRPC), "grpc_keepalive_timeout": unsupported(noGRPC),
		"enable_xds_load_balancing": unsupported(noMesh),
	}
}

func (c *builder) limitKeys() table {
	t := table{
		"http_max_conns_per_client": number(&c.Limits.HTTPConns, 0, 1<<20),
		"http_max_blocking_queries": number(&c.Limits.Blocking, 1, 1<<20),
		"kv_max_value_size":         number(&c.Limits.KVValue, 1, kv.MaxValue),
		"txn_max_req_len":           number(&c.Limits.TxnBody, 1, maxTxnBody),
		"request_limits": object(table{
			"mode":       unlessBlank(parsed(&c.Limits.Rate.Mode, c.setRateMode)),
			"read_rate":  rate(&c.Limits.Rate.Read),
			"write_rate": rate(&c.Limits.Rate.Write),
		}),
	}
	for _, key := range []string{
		"https_handshake_timeout", "rpc_handshake_timeout", "rpc_client_timeout", "rpc_max_conns_per_client",
		"rpc_rate", "rpc_max_burst",
	} {
		t[key] = unsupported("this limit is not configurable")
	}
	return t
}

// maxTxnBody caps limits.txn_max_req_len, because a transaction must fit in one log
// entry.
const maxTxnBody = 1 << 20

func (c *builder) setRateMode(s string) error {
	switch s {
	case "disabled", "permissive", "enforcing":
		c.Limits.Rate.Mode = s
		return nil
	}
	return fmt.Errorf("%q is not one of \"disabled\", \"permissive\" or \"enforcing\"", s)
}

func (c *builder) socketKeys() table {
	return table{
		"user": text(&c.Sockets.User), "group": text(&c.Sockets.Group),
		"mode": unlessBlank(parsed(nil, func(s string) error {
			n, err := strconv.ParseUint(s, 8, 32)
			if err != nil || n&0o777 == 0 || n > 0o7777 {
				return fmt.Errorf("%q is not an octal file mode such as \"0770\"", s)
			}
			c.Sockets.Mode = fs.FileMode(n).Perm()
			return nil
		})),
	}
}

func (c *builder) telemetryKeys() table {
	t := table{
		"statsd_address":   text(&c.Statsd.Address),
		"dogstatsd_addr":   parsed(nil, func(s string) error { c.Statsd.Address, c.Statsd.Tags = s, s != ""; return nil }),
		"metrics_prefix":   text(&c.Statsd.Prefix),
		"disable_hostname": boolean(&c.Statsd.NoHost),
	}
	for _, key := range []string{
		"dogstatsd_tags", "statsite_address", "prefix_filter", "filter_default", "disable_compat_1.9", "disable_per_tenancy_usage_metrics",
		"enable_host_metrics", "prometheus_retention_time", "retry_failed_connection", "statsite_prefix",
		"circonus_api_token", "circonus_api_app", "circonus_api_url", "circonus_submission_interval",
		"circonus_submission_url", "circonus_check_id", "circonus_check_force_metric_activation",
		"circonus_check_instance_id", "circonus_check_search_tag", "circonus_check_display_name",
		"circonus_check_tags", "circonus_broker_id", "circonus_broker_select_tag",
	} {
		t[key] = unsupported("read metrics from /v1/agent/metrics, or set statsd_address")
	}
	return t
}

// aliasedUIKeys returns the ui_config keys that also have a legacy top-level name.
func (c *builder) aliasedUIKeys() table {
	return table{"enabled": boolean(&c.HTTP.UI.Enabled), "dir": unlessBlank(parsed(&c.HTTP.UI.Dir, c.setUIDir)), "content_path": unlessBlank(parsed(&c.HTTP.UI.Path, c.setUIPath))}
}

// legacyUI returns the setting for the legacy name of a ui_config key. The new name
// takes precedence, regardless of order.
func (c *builder) legacyUI(key string) setting {
	s := c.aliasedUIKeys()[key]
	set := s.set
	s.set = func(d *decoder, v *hcl.Value) {
		if !slices.Contains(c.uiKeysSet, key) {
			set(d, v)
		}
	}
	return s
}

func (c *builder) uiKeys() table {
	t := table{}
	for key, s := range c.aliasedUIKeys() {
		set := s.set
		s.set = func(d *decoder, v *hcl.Value) {
			if !isBlank(v) {
				c.uiKeysSet = append(c.uiKeysSet, key)
			}
			set(d, v)
		}
		t[key] = s
	}
	for _, key := range []string{"metrics_provider", "metrics_proxy", "metrics_provider_files", "metrics_provider_options_json", "dashboard_url_templates", "hcp_enabled"} {
		t[key] = unsupported("the web UI does not support this setting")
	}
	return t
}

// setUIDir sets the UI directory. Naming a directory implies that the UI is enabled.
func (c *builder) setUIDir(dir string) error {
	c.HTTP.UI.Dir, c.HTTP.UI.Enabled = dir, true
	return nil
}

// uiPath matches the UI paths that Consul allows.
var uiPath = regexp.MustCompile(`^[-A-Za-z0-9_/]+$`)

func (c *builder) setUIPath(path string) error {
	if !uiPath.MatchString(path) {
		return fmt.Errorf("%q may contain only letters, digits, '-', '_' and '/'", path)
	}
	path = strings.TrimSuffix("/"+strings.Trim(path, "/"), "/") + "/"
	if strings.HasPrefix(path, "/v1/") {
		return fmt.Errorf("%q conflicts with the API path /v1/", path)
	}
	c.HTTP.UI.Path = path
	return nil
}

func (c *builder) httpKeys() table {
	return table{
		"response_headers":      secret(stringMap(&c.HTTP.Headers)),
		"block_endpoints":       listOf(parsed(nil, c.addBlocked)),
		"allow_write_http_from": listOf(parsed(nil, c.addWriteNetwork)),
		"use_cache":             boolean(&c.HTTP.UseCache),
		"max_header_bytes":      number(&c.HTTP.MaxHeader, 4<<10, 16<<20),

		"read_timeout": unsupported(notConfigurable), "read_header_timeout": unsupported(notConfigurable),
		"write_timeout": unsupported(notConfigurable), "idle_timeout": unsupported(notConfigurable),
	}
}

func (c *builder) addBlocked(s string) error {
	if s != "" && strings.HasPrefix("/v1/", s) {
		s = "/v1/"
	}
	if !strings.HasPrefix(s, "/v1/") {
		return fmt.Errorf("%q does not start with \"/v1/\", so it would block nothing", s)
	}
	c.HTTP.Blocked = append(c.HTTP.Blocked, s)
	return nil
}

func (c *builder) addWriteNetwork(s string) error {
	p, err := netip.ParsePrefix(strings.TrimSpace(s))
	if err != nil {
		return fmt.Errorf("%q is not a network such as \"10.0.0.0/8\"", s)
	}
	c.HTTP.WriteFrom = append(c.HTTP.WriteFrom, p.Masked())
	return nil
}

func (c *builder) dnsKeys() table {
	d := &c.DNS
	return table{
		"node_ttl":                        duration(&d.NodeTTL),
		"service_ttl":                     pairs("pairs of durations", c.serviceTTL),
		"only_passing":                    boolean(&d.OnlyPassing),
		"allow_stale":                     boolean(&d.AllowStale),
		"max_stale":                       duration(&d.MaxStale),
		"enable_truncate":                 truncate(d),
		"udp_answer_limit":                number(&d.UDPLimit, 0, 1<<31-1),
		"a_record_limit":                  number(&d.MaxAddresses, 0, 1<<31-1),
		"enable_additional_node_meta_txt": boolean(&d.NodeMetaTXT),
		"recursor_strategy":               unlessBlank(parsed(nil, c.setStrategy)),
		"recursor_timeout":                duration(&d.Recursors.Timeout),
		"soa":                             object(table{"refresh": seconds(&d.SOA.Refresh), "retry": seconds(&d.SOA.Retry), "expire": seconds(&d.SOA.Expire), "min_ttl": seconds(&d.SOA.MinTTL)}),
		"disable_compression":             unsupported("messages are compressed only when necessary"),
		"use_cache":                       boolean(&d.UseCache),
		"cache_max_age":                   duration(&d.CacheMaxAge),
		"prefer_namespace":                unsupported("namespaces are not supported"),
	}
}

// truncate returns the setting that enables or disables the TC bit for all clients. By
// default, the bit is set only for clients that can use TCP.
func truncate(c *DNS) setting {
	return setting{form: "boolean", set: func(d *decoder, v *hcl.Value) {
		if d.expectKind(v, hcl.Bool) {
			c.Truncate, c.OfferTCP = v.True, false
		}
	}}
}

func (c *builder) serviceTTL(d *decoder, name string, v *hcl.Value) {
	var ttl time.Duration
	duration(&ttl).set(d, v)
	if c.DNS.ServiceTTL == nil {
		c.DNS.ServiceTTL = map[string]time.Duration{}
	}
	c.DNS.ServiceTTL[name] = ttl
}

func (c *builder) setStrategy(s string) error {
	if s != "sequential" && s != "random" {
		return fmt.Errorf("%q is neither \"sequential\" nor \"random\"", s)
	}
	c.DNS.Recursors.Random = s == "random"
	return nil
}

// levels maps log level names, including Consul's legacy names, to levels.
var levels = map[string]slog.Level{
	"TRACE": LevelTrace, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo,
	"WARN": slog.LevelWarn, "WARNING": slog.LevelWarn, "ERR": slog.LevelError, "ERROR": slog.LevelError,
}

// facilities matches the facility names of syslog(3).
var facilities = regexp.MustCompile(`^(AUTH|AUTHPRIV|CRON|DAEMON|FTP|KERN|LPR|MAIL|NEWS|SYSLOG|USER|UUCP|LOCAL[0-7])$`)

func (c *builder) setFacility(s string) error {
	c.facility = strings.ToUpper(s)
	if !facilities.MatchString(c.facility) {
		return fmt.Errorf("%q is not a syslog facility such as DAEMON or LOCAL0 to LOCAL7", s)
	}
	return nil
}

func (c *builder) setLogLevel(s string) error {
	l, ok := levels[strings.ToUpper(s)]
	if !ok {
		return fmt.Errorf("log level %q is not one of trace, debug, info, warn or error", s)
	}
	c.Log.Level = l
	return nil
}
