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
	clientAddr                    string
	httpAddr, dnsAddr             string
	tls                           tlsBuilder
	recursors                     []string
	encrypt                       string // parsed later, because a decoding error would print it
	bootstrap                     bool
	raftMultiplier                int   // scales the Raft election timeouts
	leaveOnTerminate              *bool // nil if unset
	skipLeaveOnInterrupt          *bool
	serviceRefs                   []serviceRef // services that standalone checks refer to
	warnings                      []string     // about flags
	stateNameClashes              []string     // configuration files named like a state file
	allowUnprotected              bool         // start even though default_policy deny has no effect
	syslog                        bool
	uiKeysSet                     []string // ui_config keys that a file has set
	syslogFacility                string
	acl                           aclBuilder
}

// Schema returns the settings of a configuration file, which point to their defaults.
func Schema() map[string]Setting { return defaults().keys() }

// keys returns the schema of a configuration file.
func (b *builder) keys() table {
	t := table{
		"node_name":  text(&b.Node.Name),
		"node_id":    text(&b.Node.ID),
		"node_meta":  stringMap(&b.Node.Meta),
		"datacenter": text(&b.Node.Datacenter),

		"disable_coordinates": boolean(&b.Node.NoCoordinates),

		"data_dir":         text(&b.Storage.Dir),
		"pid_file":         text(&b.Storage.PIDFile),
		"server":           boolean(&b.Server.Enabled),
		"bootstrap":        boolean(&b.bootstrap),
		"bootstrap_expect": strictNumber(&b.Server.BootstrapExpect, 0, 99),

		"bind_addr":               text(&b.bind),
		"advertise_addr":          text(&b.advertise),
		"advertise_addr_wan":      text(&b.advertiseWAN),
		"advertise_addr_ipv4":     text(&b.families.lan4),
		"advertise_addr_ipv6":     text(&b.families.lan6),
		"advertise_addr_wan_ipv4": text(&b.families.wan4),
		"advertise_addr_wan_ipv6": text(&b.families.wan6),
		"translate_wan_addrs":     boolean(&b.Addresses.TranslateWAN),
		"client_addr":             text(&b.clientAddr),
		"addresses":               object(b.addressKeys()),
		"unix_sockets":            object(b.socketKeys()),
		"ports":                   object(b.portKeys()),

		"encrypt":                 secret(text(&b.encrypt)),
		"encrypt_verify_incoming": boolean(&b.Encrypt.VerifyIncoming),
		"encrypt_verify_outgoing": boolean(&b.Encrypt.VerifyOutgoing),
		"disable_keyring_file":    boolean(&b.Encrypt.NoKeyringFile),

		"leave_on_terminate":      optionalBool(&b.leaveOnTerminate),
		"skip_leave_on_interrupt": optionalBool(&b.skipLeaveOnInterrupt),

		"gossip_lan": object(gossipKeys(&b.GossipLAN)),
		"gossip_wan": object(gossipKeys(&b.GossipWAN)),

		"raft_snapshot_threshold": number(&b.Raft.SnapshotThreshold, 1, 1<<31-1),
		"raft_snapshot_interval":  duration(&b.Raft.SnapshotInterval),
		"raft_trailing_logs":      number(&b.Raft.TrailingLogs, 1, 1<<31-1),

		"autopilot":          b.autopilot(),
		"history":            b.history(),
		"auto_reload_config": boolean(&b.AutoReload),

		"performance":     object(b.performanceKeys()),
		"limits":          object(b.limitKeys()),
		"session_ttl_min": duration(&b.Limits.SessionTTLMin),
		"telemetry":       object(b.telemetryKeys()),
		"ui":              b.legacyUI("enabled"),
		"ui_dir":          b.legacyUI("dir"), "ui_content_path": b.legacyUI("content_path"),
		"ui_config":           object(b.uiKeys()),
		"http_config":         object(b.httpKeys()),
		"enable_debug":        boolean(&b.HTTP.Debug),
		"discovery_max_stale": duration(&b.HTTP.DiscoveryMaxStale),

		"domain":     text(&b.DNS.Domain),
		"alt_domain": text(&b.DNS.AltDomain),
		"recursor":   parsed(nil, func(s string) error { b.recursors = append(b.recursors, s); return nil }),
		"recursors":  stringList(&b.recursors),
		"dns_config": object(b.dnsKeys()),

		"allow_unprotected": boolean(&b.allowUnprotected),

		"enable_script_checks":       boolean(&b.Checks.Scripts),
		"enable_local_script_checks": boolean(&b.Checks.LocalScripts),
		"check_update_interval":      duration(&b.Checks.OutputDelay),
		"check_output_max_size":      number(&b.Checks.OutputMax, 1, catalog.MaxOutput),
		"discard_check_output":       boolean(&b.Checks.DiscardOutput),
	}
	maps.Copy(t, b.definitionKeys())
	maps.Copy(t, b.tlsKeys())
	maps.Copy(t, b.aclKeys())
	maps.Copy(t, b.joinKeys())
	maps.Copy(t, b.logKeys())
	t.addUnsupported()
	return t
}

// definitionKeys returns the keys for services, checks and watches, which a file may
// define many times. Each definition is decoded separately, so the nested keys are
// listed here only for [Schema].
func (b *builder) definitionKeys() table {
	check := Setting{Form: "object", Keys: checkKeys(new(parsedCheck)), set: b.check}
	service := Setting{Form: "object", Keys: serviceKeys(new(parsedService)), set: b.service}
	watch := newWatch()
	return table{
		"service":  oneOrMore(service),
		"services": listOf(service),
		"check":    oneOrMore(check),
		"checks":   listOf(check),
		"watches":  listOf(Setting{Form: "object", Keys: watchKeys(&watch), set: b.watch}),
	}
}

// addUnsupported adds the Consul keys that have no effect in Praetor.
func (t table) addUnsupported() {
	for key, reason := range unsupportedKeys {
		t[key] = unsupported(reason)
	}
	for _, key := range ignoredKeys {
		t[key] = ignored
	}
}

func (b *builder) joinKeys() table {
	return table{
		"start_join":         stringList(&b.Join.LAN),
		"retry_join":         stringList(&b.Join.LAN),
		"start_join_wan":     stringList(&b.Join.WAN),
		"retry_join_wan":     stringList(&b.Join.WAN),
		"retry_interval":     duration(&b.Join.Interval),
		"retry_max":          number(&b.Join.MaxAttempts, 0, 1<<31-1),
		"retry_interval_wan": duration(&b.Join.IntervalWAN),
		"rejoin_after_leave": boolean(&b.Join.Rejoin),

		"serf_lan":               text(&b.serfLAN),
		"serf_wan":               text(&b.serfWAN),
		"serf_lan_allowed_cidrs": stringList(&b.allowedLAN),
		"serf_wan_allowed_cidrs": stringList(&b.allowedWAN),
		"reconnect_timeout":      duration(&b.Join.ReapAfterLAN),
		"reconnect_timeout_wan":  duration(&b.Join.ReapAfterWAN),
	}
}

func (b *builder) logKeys() table {
	return table{
		"log_level": unlessBlank(parsed(&b.Log.Level, b.setLogLevel)),
		"log_json":  boolean(&b.Log.JSON),
		"log_file":  text(&b.Log.File),

		"log_rotate_bytes":     number(&b.Log.MaxBytes, 0, math.MaxInt),
		"log_rotate_duration":  duration(&b.Log.MaxAge),
		"log_rotate_max_files": number(&b.Log.MaxFiles, -1, 1<<20),

		"enable_syslog":   boolean(&b.syslog),
		"syslog_facility": unlessBlank(parsed(&b.syslogFacility, b.setFacility)),
	}
}

func (b *builder) addressKeys() table {
	return table{
		"http": text(&b.httpAddr), "dns": text(&b.dnsAddr),
		"https": text(&b.tls.address), "grpc": unsupported(noGRPC), "grpc_tls": unsupported(noGRPC),
		"rpc": unsupported("the legacy RPC protocol is not supported; use HTTP"),
	}
}

func (b *builder) portKeys() table {
	return table{
		"server": strictNumber(&b.Ports.Server, -1, 65535), "serf_lan": strictNumber(&b.Ports.SerfLAN, -1, 65535),
		"serf_wan": port(&b.Ports.SerfWAN),
		"http":     port(&b.Ports.HTTP), "https": port(&b.Ports.HTTPS), "dns": port(&b.Ports.DNS),
		"grpc": unsupported(noGRPC), "grpc_tls": unsupported(noGRPC),
		"rpc":              unsupported("the legacy RPC protocol is not supported; use HTTP"),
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

func (b *builder) performanceKeys() table {
	return table{
		"raft_multiplier":         number(&b.raftMultiplier, 1, 10),
		"rpc_hold_timeout":        duration(&b.Raft.LeaderWait),
		"leave_drain_time":        unsupported("a leaving server transfers leadership immediately"),
		"grpc_keepalive_interval": unsupported(noGRPC), "grpc_keepalive_timeout": unsupported(noGRPC),
		"enable_xds_load_balancing": unsupported(noMesh),
	}
}

func (b *builder) limitKeys() table {
	return table{
		"http_max_conns_per_client": number(&b.Limits.HTTPConns, 0, 1<<20),
		"http_max_blocking_queries": number(&b.Limits.BlockingQueries, 1, 1<<20),
		"kv_max_value_size":         number(&b.Limits.KVValueBytes, 1, kv.MaxValue),
		"txn_max_req_len":           number(&b.Limits.TxnBodyBytes, 1, maxTxnBody),
		"request_limits": object(table{
			"mode":       unlessBlank(parsed(&b.Limits.Rate.Mode, b.setRateMode)),
			"read_rate":  rate(&b.Limits.Rate.Read),
			"write_rate": rate(&b.Limits.Rate.Write),
		}),
	}.withKeys(unsupported("this limit is not configurable"), `https_handshake_timeout rpc_handshake_timeout
		rpc_client_timeout rpc_max_conns_per_client rpc_rate rpc_max_burst`)
}

// maxTxnBody caps limits.txn_max_req_len, because a transaction must fit in one log
// entry.
const maxTxnBody = 1 << 20

func (b *builder) setRateMode(s string) error {
	switch s {
	case "disabled", "permissive", "enforcing":
		b.Limits.Rate.Mode = s
		return nil
	}
	return fmt.Errorf("%q is not one of \"disabled\", \"permissive\" or \"enforcing\"", s)
}

func (b *builder) socketKeys() table {
	return table{
		"user": text(&b.Sockets.User), "group": text(&b.Sockets.Group),
		"mode": unlessBlank(parsed(nil, func(s string) error {
			n, err := strconv.ParseUint(s, 8, 32)
			if err != nil || n&0o777 == 0 || n > 0o7777 {
				return fmt.Errorf("%q is not an octal file mode such as \"0770\"", s)
			}
			b.Sockets.Mode = fs.FileMode(n).Perm()
			return nil
		})),
	}
}

func (b *builder) telemetryKeys() table {
	return table{
		"statsd_address":      text(&b.Telemetry.Statsd),
		"statsite_address":    text(&b.Telemetry.Statsite),
		"dogstatsd_addr":      text(&b.Telemetry.DogStatsd),
		"dogstatsd_tags":      stringList(&b.Telemetry.DogStatsdTags),
		"metrics_prefix":      text(&b.Telemetry.Prefix),
		"disable_hostname":    boolean(&b.Telemetry.NoHostname),
		"enable_host_metrics": boolean(&b.Telemetry.HostMetrics),
		"filter_default":      boolean(&b.Telemetry.FilterDefault),
		"prefix_filter": listOf(Setting{Form: "string", set: func(d *decoder, v *hcl.Value) {
			switch {
			case !isNull(v) && !d.expectKind(v, hcl.String):
			case strings.HasPrefix(v.Text, "+"), strings.HasPrefix(v.Text, "-"):
				b.Telemetry.Filters = append(b.Telemetry.Filters, v.Text)
			default:
				d.warn(v.Offset, "has no effect: a filter must start with + to allow metrics or - to block them")
			}
		}}),
		"retry_failed_connection": {IgnoredBecause: ignored.IgnoredBecause, set: func(d *decoder, v *hcl.Value) {
			retry := true
			if boolean(&retry).set(d, v); !retry {
				d.warn(v.Offset, "has no effect: an unreachable sink is always retried and never stops the agent")
			}
		}},
		"prometheus_retention_time":         ignored,
		"statsite_prefix":                   unsupported("use telemetry.metrics_prefix"),
		"disable_compat_1.9":                ignored,
		"disable_per_tenancy_usage_metrics": ignored,
	}.withKeys(unsupported("read metrics from /v1/agent/metrics, or set statsd_address"), `circonus_api_token
		circonus_api_app circonus_api_url circonus_submission_interval circonus_submission_url circonus_check_id
		circonus_check_force_metric_activation circonus_check_instance_id circonus_check_search_tag
		circonus_check_display_name circonus_check_tags circonus_broker_id circonus_broker_select_tag`)
}

// aliasedUIKeys returns the ui_config keys that also have a legacy top-level name.
func (b *builder) aliasedUIKeys() table {
	return table{
		"enabled": boolean(&b.HTTP.UI.Enabled), "dir": unlessBlank(parsed(&b.HTTP.UI.Dir, b.setUIDir)),
		"content_path": unlessBlank(parsed(&b.HTTP.UI.Path, b.setUIPath)),
	}
}

// legacyUI returns the setting for the legacy name of a ui_config key. The new name
// takes precedence, regardless of order.
func (b *builder) legacyUI(key string) Setting {
	s := b.aliasedUIKeys()[key]
	set := s.set
	s.set = func(d *decoder, v *hcl.Value) {
		if !slices.Contains(b.uiKeysSet, key) {
			set(d, v)
		}
	}
	return s
}

func (b *builder) uiKeys() table {
	t := table{}
	for key, s := range b.aliasedUIKeys() {
		set := s.set
		s.set = func(d *decoder, v *hcl.Value) {
			if !isBlank(v) {
				b.uiKeysSet = append(b.uiKeysSet, key)
			}
			set(d, v)
		}
		t[key] = s
	}
	return t.withKeys(unsupported("the web UI does not support this setting"), `metrics_provider metrics_proxy
		metrics_provider_files metrics_provider_options_json dashboard_url_templates hcp_enabled`)
}

// setUIDir sets the UI directory. Naming a directory implies that the UI is enabled.
func (b *builder) setUIDir(dir string) error {
	b.HTTP.UI.Dir, b.HTTP.UI.Enabled = dir, true
	return nil
}

// uiPathPattern matches the UI paths that Consul allows.
var uiPathPattern = regexp.MustCompile(`^[-A-Za-z0-9_/]+$`)

func (b *builder) setUIPath(path string) error {
	if !uiPathPattern.MatchString(path) {
		return fmt.Errorf("%q may contain only letters, digits, '-', '_' and '/'", path)
	}
	path = strings.TrimSuffix("/"+strings.Trim(path, "/"), "/") + "/"
	if strings.HasPrefix(path, "/v1/") {
		return fmt.Errorf("%q conflicts with the API path /v1/", path)
	}
	b.HTTP.UI.Path = path
	return nil
}

func (b *builder) httpKeys() table {
	return table{
		"response_headers":      secret(stringMap(&b.HTTP.Headers)),
		"block_endpoints":       listOf(parsed(nil, b.addBlockedEndpoint)),
		"allow_write_http_from": listOf(parsed(nil, b.addWriteNetwork)),
		"use_cache":             boolean(&b.HTTP.UseCache),
		"max_header_bytes":      number(&b.HTTP.MaxHeaderBytes, 4<<10, 16<<20),

		"read_timeout": unsupported(notConfigurable), "read_header_timeout": unsupported(notConfigurable),
		"write_timeout": unsupported(notConfigurable), "idle_timeout": unsupported(notConfigurable),
	}
}

func (b *builder) addBlockedEndpoint(s string) error {
	// A prefix of "/v1/", such as "/" or "/v1", blocks the whole API.
	if s != "" && strings.HasPrefix("/v1/", s) {
		s = "/v1/"
	}
	if !strings.HasPrefix(s, "/v1/") {
		return fmt.Errorf("%q does not start with \"/v1/\", so it would block nothing", s)
	}
	b.HTTP.BlockedEndpoints = append(b.HTTP.BlockedEndpoints, s)
	return nil
}

func (b *builder) addWriteNetwork(s string) error {
	p, err := netip.ParsePrefix(strings.TrimSpace(s))
	if err != nil {
		return fmt.Errorf("%q is not a network such as \"10.0.0.0/8\"", s)
	}
	b.HTTP.AllowWriteFrom = append(b.HTTP.AllowWriteFrom, p.Masked())
	return nil
}

func (b *builder) dnsKeys() table {
	d := &b.DNS
	return table{
		"node_ttl":                        duration(&d.NodeTTL),
		"service_ttl":                     mapSetting("pairs of durations", b.setServiceTTL),
		"only_passing":                    boolean(&d.OnlyPassing),
		"allow_stale":                     boolean(&d.AllowStale),
		"max_stale":                       duration(&d.MaxStale),
		"enable_truncate":                 truncateSetting(d),
		"udp_answer_limit":                number(&d.UDPLimit, 0, 1<<31-1),
		"a_record_limit":                  number(&d.MaxAddresses, 0, 1<<31-1),
		"enable_additional_node_meta_txt": boolean(&d.NodeMetaTXT),
		"recursor_strategy":               unlessBlank(parsed(nil, b.setRecursorStrategy)),
		"recursor_timeout":                duration(&d.Recursors.Timeout),
		"soa": object(table{
			"refresh": number(&d.SOA.Refresh, 0, math.MaxInt32), "retry": number(&d.SOA.Retry, 0, math.MaxInt32),
			"expire": number(&d.SOA.Expire, 0, math.MaxInt32), "min_ttl": number(&d.SOA.MinTTL, 0, math.MaxInt32),
		}),
		"disable_compression": unsupported("messages are compressed only when necessary"),
		"use_cache":           boolean(&d.UseCache),
		"cache_max_age":       duration(&d.CacheMaxAge),
		"prefer_namespace":    unsupported("namespaces are not supported"),
	}
}

// truncateSetting returns the setting that enables or disables the TC bit for all
// clients. By default, the bit is set only for clients that can use TCP.
func truncateSetting(c *DNS) Setting {
	return Setting{Form: "boolean", set: func(d *decoder, v *hcl.Value) {
		if d.expectKind(v, hcl.Bool) {
			c.Truncate, c.OfferTCP = v.True, false
		}
	}}
}

func (b *builder) setServiceTTL(d *decoder, name string, v *hcl.Value) {
	var ttl time.Duration
	duration(&ttl).set(d, v)
	if b.DNS.ServiceTTL == nil {
		b.DNS.ServiceTTL = map[string]time.Duration{}
	}
	b.DNS.ServiceTTL[name] = ttl
}

func (b *builder) setRecursorStrategy(s string) error {
	if s != "sequential" && s != "random" {
		return fmt.Errorf("%q is neither \"sequential\" nor \"random\"", s)
	}
	b.DNS.Recursors.Random = s == "random"
	return nil
}

// levels maps log level names, including Consul's legacy names, to levels.
var levels = map[string]slog.Level{
	"TRACE": LevelTrace, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo,
	"WARN": slog.LevelWarn, "WARNING": slog.LevelWarn, "ERR": slog.LevelError, "ERROR": slog.LevelError,
}

// facilityPattern matches the facility names of syslog(3).
var facilityPattern = regexp.MustCompile(
	`^(AUTH|AUTHPRIV|CRON|DAEMON|FTP|KERN|LPR|MAIL|NEWS|SYSLOG|USER|UUCP|LOCAL[0-7])$`)

func (b *builder) setFacility(s string) error {
	b.syslogFacility = strings.ToUpper(s)
	if !facilityPattern.MatchString(b.syslogFacility) {
		return fmt.Errorf("%q is not a syslog facility such as DAEMON or LOCAL0 to LOCAL7", s)
	}
	return nil
}

func (b *builder) setLogLevel(s string) error {
	l, ok := levels[strings.ToUpper(s)]
	if !ok {
		return fmt.Errorf("log level %q is not one of trace, debug, info, warn or error", s)
	}
	b.Log.Level = l
	return nil
}
