package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"praetor/internal/lib/redact"
)

// reloadable lists the settings that a running agent can reload. Each key also covers
// the keys nested in it.
var reloadable = []string{
	"node_meta", "log_level", "service", "services", "check", "checks", "watches", "tls", "acl.tokens",
	"dns_config", "recursor", "recursors", "discard_check_output", "enable_debug",
	"limits.http_max_conns_per_client", "limits.request_limits", "telemetry.prefix_filter", "telemetry.filter_default",
	"raft_snapshot_threshold", "raft_snapshot_interval", "raft_trailing_logs",
	"performance.raft_multiplier", "raft election min", "raft election max",
}

// CanReload reports whether a running agent can reload a setting.
func CanReload(key string) bool {
	_, isTLS := new(builder).tlsKeys()[key] // these all end up in Config.TLS
	return isTLS || slices.ContainsFunc(reloadable, func(r string) bool {
		return key == r || strings.HasPrefix(key, r+".")
	})
}

// Reload returns a copy of running with the reloadable settings taken from next, the
// configuration just read from the files. It returns one warning for each other setting
// that has changed.
func Reload(running, next *Config) (*Config, []string) {
	c := *running
	var warnings []string
	forEachDiff("", reflect.ValueOf(&c).Elem(), reflect.ValueOf(next).Elem(),
		func(key string, oldValue, newValue reflect.Value) {
			if CanReload(key) {
				oldValue.Set(newValue)
				return
			}
			if key == "autopilot" {
				warnings = append(warnings,
					"autopilot has changed in the files, but the files set only the initial configuration: use 'praetor operator autopilot set-config'")
				return
			}
			change := fmt.Sprintf("is now %v in the files but %v in the running agent", newValue, oldValue)
			if key == "http_config.response_headers" { // may contain secrets; the other secret types redact themselves
				change = "has changed in the files"
			}
			warnings = append(warnings, redact.Text(key+" "+change+": restart the agent to apply the change"))
		})
	return &c, warnings
}

// KeysRequiringRestart returns the sorted keys that differ between running and next and
// take effect only after a restart.
func KeysRequiringRestart(running, next *Config) (keys []string) {
	forEachDiff("", reflect.ValueOf(*running), reflect.ValueOf(*next), func(key string, _, _ reflect.Value) {
		if key == "leave on interrupt" {
			key = "skip_leave_on_interrupt"
		}
		if !CanReload(key) && key != "autopilot" {
			keys = append(keys, key)
		}
	})
	slices.Sort(keys)
	return slices.Compact(keys)
}

// SameTrust reports whether t and u verify the same peers against the same CA files.
func (t TLS) SameTrust(u TLS) bool {
	same := func(p, q TLSPort) bool {
		return p.VerifyIncoming == q.VerifyIncoming && p.CAFile == q.CAFile && p.CAPath == q.CAPath
	}
	return same(t.HTTPS, u.HTTPS) && same(t.RPC, u.RPC) &&
		t.VerifyOutgoing == u.VerifyOutgoing && t.VerifyServerName == u.VerifyServerName &&
		t.AutoEncrypt == u.AutoEncrypt
}

// forEachDiff calls report for each setting that differs between two values of the same
// type, in field order. A field with a key tag is a setting. A field without one, or
// whose key ends in a dot, is a group of settings; such a key is the prefix of the keys
// in the group.
func forEachDiff(key string, a, b reflect.Value, report func(key string, a, b reflect.Value)) {
	if key != "" && !strings.HasSuffix(key, ".") {
		if !reflect.DeepEqual(a.Interface(), b.Interface()) {
			report(key, a, b)
		}
		return
	}
	for i := range a.NumField() {
		forEachDiff(key+a.Type().Field(i).Tag.Get("key"), a.Field(i), b.Field(i), report)
	}
}
