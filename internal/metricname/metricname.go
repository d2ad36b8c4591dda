// Package metricname defines the metrics that an agent reports, and the rules that turn
// their names into the names that a monitoring system sees.
//
// The table in metrics.txt is the source of the HELP texts and of
// docs/reference/metrics.md. After changing it, run
//
//	go test ./internal/metricname -rewrite
package metricname

import (
	_ "embed"
	"strings"
	"sync"
)

// DefaultPrefix is the first component of the names in the table, except for those of
// the standard process metrics.
const DefaultPrefix = "consul"

// A Definition describes one metric.
type Definition struct {
	Name   string // such as "consul.raft.apply"
	Type   string // "gauge", "counter" or "summary"
	Labels []string
	Help   string
	Group  string // heading in the reference
}

//go:embed metrics.txt
var table string

// All returns the definitions in the order of the table. The caller must not modify them.
var All = sync.OnceValue(func() (all []Definition) {
	group := ""
	for line := range strings.Lines(table) {
		if heading, ok := strings.CutPrefix(line, "# "); ok {
			group = strings.TrimSpace(heading)
		} else if head, help, ok := strings.Cut(line, ": "); ok {
			f := strings.Fields(head)
			all = append(all, Definition{
				Type: f[0], Name: f[1], Labels: f[2:], Help: strings.TrimSpace(help), Group: group,
			})
		}
	}
	return all
})

// Lookup returns the definition of the metric with the given name.
func Lookup(name string) (Definition, bool) {
	for _, d := range All() {
		if d.Name == name {
			return d, true
		}
	}
	return Definition{}, false
}

// IsStandard reports whether name is one of the metrics that Prometheus client libraries
// report for every Go process. As in Consul, these appear only in the Prometheus format,
// and Rules do not apply to them.
func IsStandard(name string) bool {
	return strings.HasPrefix(name, "go_") || strings.HasPrefix(name, "process_")
}

// Prometheus returns name with an underscore for each character that Prometheus does not
// allow in a metric name.
func Prometheus(name string) string {
	if name != "" && '0' <= name[0] && name[0] <= '9' {
		name = "_" + name
	}
	return strings.Map(func(r rune) rune {
		isLetter := 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z'
		if isLetter || '0' <= r && r <= '9' {
			return r
		}
		return '_'
	}, name)
}

// Rules holds the settings that rename and filter metrics.
type Rules struct {
	Prefix  string   // replaces DefaultPrefix; "" removes it
	Filters []string // name prefixes, each preceded by + to allow or - to block
	Default bool     // whether to report a metric that no filter matches
}

// Apply returns the name under which a metric is reported, or "" if it is blocked.
// Filters match the new name. The longest match decides, and blocking wins a tie.
func (r Rules) Apply(name string) string {
	if rest, ok := strings.CutPrefix(name, DefaultPrefix+"."); ok {
		if name = rest; r.Prefix != "" {
			name = r.Prefix + "." + rest
		}
	}
	allowed, longest := r.Default, 0
	for _, f := range r.Filters {
		matches := f != "" && strings.HasPrefix(name, f[1:])
		if matches && (len(f) > longest || len(f) == longest && f[0] == '-') {
			allowed, longest = f[0] == '+', len(f)
		}
	}
	if !allowed {
		return ""
	}
	return name
}

// WithHost returns a name that Apply returned, with host inserted after the prefix.
func WithHost(name, prefix, host string) string {
	if host == "" {
		return name
	}
	if rest, ok := strings.CutPrefix(name, prefix+"."); ok {
		return prefix + "." + host + "." + rest
	}
	return host + "." + name
}
