package config

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/internal/lib/hcl"
	"praetor/internal/lib/redact"
	"praetor/internal/lib/spelling"
)

// maxErrors is the maximum number of errors reported for one file.
const maxErrors = 10

// decoder collects the errors and warnings for one file.
type decoder struct {
	source
	path     []string
	secret   bool // the current path is inside a secret setting
	forAPI   bool // the definitions will be sent to an agent
	errs     []error
	warnings []string
}

// A setter stores a value in the configuration, or reports an error to the
// decoder.
type setter func(*decoder, *hcl.Value)

// A Setting describes one configuration key and how to store its value.
type Setting struct {
	set            setter
	Form           string // type of the value, such as "string"
	Field          any    // pointer to the destination; nil if there is no single field
	Keys           table  // nested keys, for an object
	IgnoredBecause string // why the key has no effect; "" if it has one
	secret         bool   // the value must not appear in messages
}

// A table maps the keys of an object to their settings. Together, the tables form the
// complete schema.
type table map[string]Setting

// fail records an error about a key or value. It redacts the message, because the input
// may be a misplaced secret.
func (d *decoder) fail(offset int, format string, args ...any) {
	d.report(offset, redact.Strict(fmt.Sprintf(format, args...)))
}

func (d *decoder) report(offset int, problem string) {
	if len(d.errs) < maxErrors {
		d.errs = append(d.errs, d.errorAt(offset, redact.Strict(strings.Join(d.path, ".")), problem))
	}
}

func (d *decoder) warn(offset int, format string, args ...any) {
	d.warnings = append(d.warnings, d.formatWarning(offset, format, args...))
}

// formatWarning formats a warning without recording it, so that the caller can decide
// later whether it applies.
func (d *decoder) formatWarning(offset int, format string, args ...any) string {
	return fmt.Sprintf("%s:%d: %s: %s", d.name, d.line(offset), strings.Join(d.path, "."), fmt.Sprintf(format, args...))
}

// expectKind reports whether v has kind k, and records an error if it does not.
func (d *decoder) expectKind(v *hcl.Value, k hcl.Kind) bool {
	if v.Kind == k {
		return true
	}
	// Do not print a value that may be a secret. A scalar found in place of a list or
	// object may be one, because there is no nested key that says what it holds.
	if d.secret || k == hcl.Object || k == hcl.List || !isHarmless(v.Text) {
		d.fail(v.Offset, "expected %v, found %v", k, v.Kind)
	} else {
		d.fail(v.Offset, "expected %v, found %v", k, v)
	}
	return false
}

// withKey calls f with key appended to the current path.
func (d *decoder) withKey(key string, f func()) {
	d.path = append(d.path, key)
	f()
	d.path = d.path[:len(d.path)-1]
}

// object decodes the members of v using t. Key matching ignores case and underscores,
// as in early Consul versions.
func (d *decoder) object(v *hcl.Value, t table) {
	if v = mergeBlocks(v); !d.expectKind(v, hcl.Object) {
		return
	}
	last := map[string]int{} // index of each key's last occurrence, which wins
	for i, m := range v.Members {
		if key, ok := t.find(m.Key); ok {
			last[key] = i
		}
	}
	for i, m := range v.Members {
		key, ok := t.find(m.Key)
		d.withKey(m.Key, func() {
			switch {
			case !ok:
				d.fail(m.Offset, "unknown key %q%s", m.Key, didYouMean(m.Key, t))
			case i < last[key]:
				d.warn(m.Offset, "is overridden by a duplicate on line %d", d.line(v.Members[last[key]].Offset))
			case m.Value.Kind != hcl.Null: // null is the same as an absent key
				outer := d.secret
				d.secret = outer || t[key].secret
				t[key].set(d, m.Value)
				d.secret = outer
			}
		})
	}
}

// find returns the canonical spelling of key in t.
func (t table) find(key string) (string, bool) {
	if _, ok := t[key]; ok {
		return key, true
	}
	for _, k := range slices.Sorted(maps.Keys(t)) {
		if foldKey(k) == foldKey(key) {
			return k, true
		}
	}
	return "", false
}

func foldKey(key string) string { return strings.ToLower(strings.ReplaceAll(key, "_", "")) }

// didYouMean suggests the key in t that is most similar to key, if there is one.
func didYouMean(key string, t table) string {
	return spelling.DidYouMean(foldKey(key), slices.Sorted(maps.Keys(t)), foldKey)
}

func object(t table) Setting {
	return Setting{Form: "object", Keys: t, set: func(d *decoder, v *hcl.Value) { d.object(v, t) }}
}

func text(p *string) Setting {
	return Setting{Form: "string", Field: p, set: func(d *decoder, v *hcl.Value) {
		if d.expectKind(v, hcl.String) {
			*p = v.Text
		}
	}}
}

func boolean(p *bool) Setting {
	return Setting{Form: "boolean", Field: p, set: func(d *decoder, v *hcl.Value) {
		if d.expectKind(v, hcl.Bool) {
			*p = v.True
		}
	}}
}

// optionalBool is like boolean, for a setting that has no fixed default.
func optionalBool(p **bool) Setting {
	return Setting{Form: "boolean", set: func(d *decoder, v *hcl.Value) {
		if d.expectKind(v, hcl.Bool) {
			*p = &v.True
		}
	}}
}

// number returns a setting for an integer. An out-of-range value is not worth stopping
// the agent for, so it is clamped with a warning. If the value is zero or negative and
// lo is positive, the current value (usually the default) is kept instead.
func number[T int | uint32 | uint64](p *T, lo, hi int) Setting {
	return integer(p, func(d *decoder, v *hcl.Value, n int) {
		if warning := storeClamped(p, n, lo, hi); warning != "" {
			d.warn(v.Offset, "%s", warning)
		}
	})
}

// storeClamped sets *p to n, adjusted as described at [number]. It returns a warning if
// the stored value differs from n.
func storeClamped[T int | uint32 | uint64](p *T, n, lo, hi int) (warning string) {
	if n > 0 || lo <= 0 || int(*p) < lo {
		*p = T(min(max(n, lo), hi))
	}
	if int(*p) != n {
		warning = fmt.Sprintf("%d is not between %d and %d; using %d", n, lo, hi, *p)
	}
	return warning
}

// strictNumber returns a setting for an integer that must not be clamped, such as a
// port. An out-of-range value is an error.
func strictNumber(p *int, lo, hi int) Setting {
	return integer(p, func(d *decoder, v *hcl.Value, n int) {
		if n < lo || n > hi {
			d.fail(v.Offset, "expected an integer from %d to %d, found %s", lo, hi, v.Text)
			return
		}
		*p = n
	})
}

func integer(p any, set func(*decoder, *hcl.Value, int)) Setting {
	return Setting{Form: "integer", Field: p, set: func(d *decoder, v *hcl.Value) {
		if !d.expectKind(v, hcl.Number) {
			return
		}
		const maxExact = 1 << 53 // a float64 represents all integers up to this exactly
		n, err := strconv.ParseFloat(v.Text, 64)
		if err != nil || n != math.Trunc(n) {
			d.fail(v.Offset, "expected an integer, found %s", v.Text)
			return
		}
		set(d, v, int(min(max(n, -maxExact), maxExact)))
	}}
}

// rate returns a setting for a number of requests per second. A negative number means
// no limit.
func rate(p *float64) Setting {
	return Setting{Form: "number", Field: p, set: func(d *decoder, v *hcl.Value) {
		if !d.expectKind(v, hcl.Number) {
			return
		}
		n, err := strconv.ParseFloat(v.Text, 64)
		if err != nil {
			d.fail(v.Offset, "expected a number of requests per second, or -1 for no limit, found %s", v.Text)
			return
		}
		if n == 0 {
			d.warn(v.Offset, "0 would reject every request; using no limit instead")
			n = -1
		}
		*p = n
	}}
}

func duration(p *time.Duration) Setting {
	return Setting{Form: "duration", Field: p, set: func(d *decoder, v *hcl.Value) {
		if v.Kind == hcl.Number {
			d.fail(v.Offset, "expected a duration with a unit, such as \"%ss\", found %v", v.Text, v)
			return
		}
		if !d.expectKind(v, hcl.String) || v.Text == "" { // treat "" as unset: some clients send every key
			return
		}
		t, err := time.ParseDuration(v.Text)
		if err != nil {
			d.fail(v.Offset, "expected a duration such as \"30s\" or \"5m\", found %q", v.Text)
			return
		}
		if t < 0 {
			d.warn(v.Offset, "%v is negative; using 0s", t)
		}
		*p = max(t, 0)
	}}
}

// stringList returns a setting that appends a list of strings to *p.
func stringList(p *[]string) Setting {
	return listOf(Setting{Form: "string", set: func(d *decoder, v *hcl.Value) {
		if isNull(v) || d.expectKind(v, hcl.String) {
			*p = append(*p, v.Text)
		}
	}})
}

// isNull reports whether v is null. Generated configuration files use null in lists and
// maps to mean an empty string.
func isNull(v *hcl.Value) bool { return v.Kind == hcl.Null }

// listOf returns a setting that applies item to each element of a list. A single object
// is accepted as a list of one.
func listOf(item Setting) Setting {
	return Setting{Form: "list of " + item.Form + "s", Keys: item.Keys, set: func(d *decoder, v *hcl.Value) {
		if v.Block || v.Kind == hcl.Object && item.Form == "object" {
			v = &hcl.Value{Kind: hcl.List, Offset: v.Offset, Items: []*hcl.Value{v}}
		}
		if !d.expectKind(v, hcl.List) {
			return
		}
		for i, value := range v.Items {
			d.withKey(strconv.Itoa(i), func() { item.set(d, value) })
		}
	}}
}

// mapSetting returns a setting that calls set for each member of an object with
// arbitrary keys.
func mapSetting(form string, set func(d *decoder, key string, v *hcl.Value)) Setting {
	return Setting{Form: form, set: func(d *decoder, v *hcl.Value) {
		if v = mergeBlocks(v); !d.expectKind(v, hcl.Object) {
			return
		}
		for _, m := range v.Members {
			d.withKey(m.Key, func() { set(d, m.Key, m.Value) })
		}
	}}
}

func stringMap(p *map[string]string) Setting {
	return mapSetting("pairs of strings", func(d *decoder, key string, v *hcl.Value) {
		if isNull(v) || d.expectKind(v, hcl.String) {
			if *p == nil {
				*p = map[string]string{}
			}
			(*p)[key] = v.Text
		}
	})
}

// parsed returns a setting that passes a string to set and reports its error. field
// points to the variable that set assigns, so that the manual can show its default. It is
// nil if the variable does not print like the configured value.
func parsed(field any, set func(string) error) Setting {
	return Setting{Form: "string", Field: field, set: func(d *decoder, v *hcl.Value) {
		if d.expectKind(v, hcl.String) {
			if err := set(v.Text); err != nil {
				d.fail(v.Offset, "%v", err)
			}
		}
	}}
}

// unsupported returns a setting that warns that a Consul key has no effect in Praetor.
func unsupported(reason string) Setting {
	return Setting{
		IgnoredBecause: reason, set: func(d *decoder, v *hcl.Value) { d.warn(v.Offset, "has no effect: %s", reason) },
	}
}

// ignored is the setting for keys that request behavior that is always enabled.
var ignored = Setting{IgnoredBecause: "this behavior is always enabled", set: func(*decoder, *hcl.Value) {}}
