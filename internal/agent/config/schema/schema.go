// Package schema describes the keys of a configuration file, for the manual and for
// tests. It is not part of the agent.
package schema

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"praetor/internal/agent/config"
)

// A Key describes a configuration file key for the manual.
type Key struct {
	Name           string // full path, such as "dns_config.node_ttl"
	Form           string // type of the value, such as "string"
	Default        string // "" if there is none, or if it depends on other settings
	Reload         bool   // a running agent can reload it
	IgnoredBecause string // why the key has no effect; "" if it has one
}

// Keys returns all keys, sorted by name. An object is represented by its nested keys.
func Keys() []Key { return describe(config.Schema(), "", false) }

// describe returns the keys of t, with prefix prepended to their names.
func describe(t map[string]config.Setting, prefix string, reload bool) []Key {
	var all []Key
	for _, name := range slices.Sorted(maps.Keys(t)) {
		s := t[name]
		k := Key{Name: prefix + name, Form: s.Form, Default: formatDefault(s.Field), IgnoredBecause: s.IgnoredBecause}
		k.Reload = reload || config.CanReload(k.Name)
		_, hasSingular := t[strings.TrimSuffix(name, "s")]
		if s.Keys == nil || hasSingular && strings.HasSuffix(name, "s") { // "services" has the same keys as "service"
			all = append(all, k)
		} else {
			all = append(all, describe(s.Keys, k.Name+".", k.Reload)...)
		}
	}
	return all
}

// formatDefault formats the value that field points to. It returns "" if field is nil.
func formatDefault(field any) string {
	v := reflect.ValueOf(field)
	if !v.IsValid() {
		return ""
	}
	text := fmt.Sprint(v.Elem())
	if _, ok := field.(*time.Duration); ok { // shorten 5m0s to 5m
		for _, suffix := range []string{"m0s", "h0m"} {
			if short, ok := strings.CutSuffix(text, suffix); ok {
				text = short + suffix[:1]
			}
		}
	}
	return text
}
