package config

// Reasons why a known key has no effect.
const (
	noGRPC          = "gRPC is not supported"
	noMesh          = "service mesh is not supported"
	noTenant        = "namespaces, partitions and segments are not supported"
	notConfigurable = "this setting is not configurable"
	retriesForever  = "a server retries indefinitely, because its datacenter works without the others"
)

// unsupportedKeys maps the keys of Consul features that Praetor lacks to the reason why
// they have no effect. An agent can start with a configuration written for Consul, and
// logs a warning for each of these keys.
var unsupportedKeys = map[string]string{
	"connect": noMesh, "config_entries": noMesh, "enable_central_service_config": noMesh, "xds": noMesh,
	"peering": noMesh, "default_intention_policy": noMesh,
	"primary_gateways": noMesh, "primary_gateways_interval": noMesh,
	"auto_config": "clients receive no gossip key, TLS certificates or ACL token from the servers; set encrypt, tls and acl.tokens in each client's files",

	"namespace": noTenant, "partition": noTenant, "segment": noTenant, "segments": noTenant, "license_path": noTenant,
	"segment_limit": noTenant, "segment_name_limit": noTenant,
	"audit": noTenant, "locality": noTenant, "reporting": noTenant, "cloud": noTenant,

	"cache": notConfigurable, "raft_protocol": notConfigurable, "protocol": notConfigurable,
	"raft_logstore":               notConfigurable,
	"advertise_reconnect_timeout": notConfigurable,
	"default_query_time":          notConfigurable, "max_query_time": notConfigurable, "read_replica": notConfigurable,
	"ae_interval": notConfigurable, "check_deregister_interval_min": notConfigurable,
	"check_reap_interval": notConfigurable, "consul": notConfigurable,
	"sync_coordinate_interval_min": notConfigurable,
	"sync_coordinate_rate_target":  notConfigurable, "raft_boltdb": notConfigurable,
	"raft_prevote_disabled": notConfigurable, "disable_kv_key_validation": notConfigurable,
	"non_voting_server": notConfigurable, "rpc": notConfigurable, "server_rejoin_age_max": notConfigurable,
	"tagged_addresses":     "use advertise_addr and advertise_addr_wan",
	"advertise_addrs":      "use advertise_addr and ports",
	"atlas_infrastructure": "Atlas was discontinued", "atlas_token": "Atlas was discontinued",
	"atlas_acl_token": "Atlas was discontinued",
	"atlas_join":      "Atlas was discontinued", "atlas_endpoint": "Atlas was discontinued",
	"statsd_addr": "use telemetry.statsd_address", "statsite_addr": "use telemetry.statsite_address",
	"statsite_prefix": "use telemetry.metrics_prefix", "dogstatsd_addr": "use telemetry.dogstatsd_addr",
	"dogstatsd_tags": "use telemetry.dogstatsd_tags", "experiments": "experiments are not supported",
	"retry_max_wan":             retriesForever,
	"http_api_response_headers": "use http_config.response_headers",
	"use_streaming_backend":     "blocking queries always watch only the data they read",
}

// ignoredKeys lists Consul's keys for behavior that is always enabled in Praetor.
var ignoredKeys = []string{
	"disable_update_check",        // there are no update checks
	"disable_anonymous_signature", // there are no update checks
	"disable_host_node_id",        // IDs are always random
	"disable_http_unprintable_char_filter",
	"disable_remote_exec", // there is no remote execution
	"snapshot_agent",      // configures a separate program
	"version", "version_prerelease", "version_metadata", "revision", "build_date",
}

// unsupportedFlags is like unsupportedKeys, for flags.
var unsupportedFlags = map[string]string{
	"default-query-time": notConfigurable, "max-query-time": notConfigurable,
	"protocol": notConfigurable, "raft-protocol": notConfigurable,
	"retry-max-wan": retriesForever,
	"grpc-port":     noGRPC, "grpc-tls-port": noGRPC, "primary-gateway": noMesh,
	"segment": noTenant, "partition": noTenant,
}

// unsupportedBoolFlags is like unsupportedFlags, for flags that take no value.
var unsupportedBoolFlags = map[string]string{
	"non-voting-server": notConfigurable, "read-replica": notConfigurable,
}
