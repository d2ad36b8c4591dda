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

// maxErrors is the number of problems that are reported for one file.
const maxErrors = 10

// decoder collects the errors and warnings about one file.
type decoder struct {
	source
	path     []string
	secret   bool // the path leads through a secret setting
	forAPI   bool // definitions are read to be sent to an agent
	errs     []error
	warnings []string
}

// A setter stores a value in the configuration, or reports an error to the
// decoder.
type setter func(*decoder, *hcl.Value)

// A setting is what a key of a file stands for.
type setting struct {
	set            setter
	form           string // what its value looks like, such as "string"
	field          any    // a pointer to what it sets, nil if that is not one field
	keys           table  // those of an object
	ignoredBecause string // why the key has no effect, "" if it has one
	secret         bool   // no message repeats its value
}

// A table has the keys of an object. The tables are the whole schema.
type table map[string]setting

// fail rejects a key or a value, which may be a secret in the wrong place.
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

// formatWarning returns the text of a warning. The caller may decide later whether it
// applies.
func (d *decoder) formatWarning(offset int, format string, args ...any) string {
	return fmt.Sprintf("%s:%d: %s: %s", d.name, d.line(offset), strings.Join(d.path, "."), fmt.Sprintf(format, args...))
}

// expectKind reports whether the value has that kind, and adds an error if not.
func (d *decoder) expectKind(v *hcl.Value, k hcl.Kind) bool {
	if v.Kind == k {
		return true
	}
	// In the place of a list or an object, a value belongs to an unknown key.
	if d.secret || k == hcl.Object || k == hcl.List || !isHarmless(v.Text) {
		d.fail(v.Offset, "expected %v, found %v", k, v.Kind)
	} else {
		d.fail(v.Offset, "expected %v, found %v", k, v)
	}
	return false
}

// withKey runs f with key added to the path.
func (d *decoder) withKey(key string, f func()) {
	d.path = append(d.path, key)
	f()
	d.path = d.path[:len(d.path)-1]
}

// object stores the members of v according to the table. Case and underscores
// in keys do not matter, as in Consul's first versions.
func (d *decoder) object(v *hcl.Value, t table) {
	if v = mergeBlocks(v); !d.expectKind(v, hcl.Object) {
		return
	}
	last := map[string]int{} // of each key, the index of the member that counts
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
				d.warn(m.Offset, "is here again in line %d, and only that counts", d.line(v.Members[last[key]].Offset))
			case m.Value.Kind != hcl.Null: // null means the same as no key
				outer := d.secret
				d.secret = outer || t[key].secret
				t[key].set(d, m.Value)
				d.secret = outer
			}
		})
	}
}

// find returns the table's spelling of a key.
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

// didYouMean suggests the most similar key of the table, if there is one.
func didYouMean(key string, t table) string {
	return spelling.DidYouMean(foldKey(key), slices.Sorted(maps.Keys(t)), foldKey)
}

func object(t table) setting {
	return setting{form: "object", keys: t, set: func(d *decoder, v *hcl.Value) { d.object(v, t) }}
}

func text(p *string) setting {
	return setting{form: "string", field: p, set: func(d *decoder, v *hcl.Value) {
		if d.expectKind(v, hcl.String) {
			*p = v.Text
		}
	}}
}

func boolean(p *bool) setting {
	return setting{form: "boolean", field: p, set: func(d *decoder, v *hcl.Value) {
		if d.expectKind(v, hcl.Bool) {
			*p = v.True
		}
	}}
}

// optionalBool is boolean for a setting that has no fixed default.
func optionalBool(p **bool) setting {
	return setting{form: "boolean", set: func(d *decoder, v *hcl.Value) {
		if d.expectKind(v, hcl.Bool) {
			*p = &v.True
		}
	}}
}

// number stores a whole number. A number beyond a limit is not worth stopping
// an agent for: there is a warning, and the limit is used. Instead of 0, where
// that is too little, it is the default.
func number(p *int, lo, hi int) setting {
	return integer(p, func(d *decoder, v *hcl.Value, n int) {
		if warning := storeClamped(p, n, lo, hi); warning != "" {
			d.warn(v.Offset, "%s", warning)
		}
	})
}

// storeClamped sets *p to n, or to what is used instead, and then returns a warning.
func storeClamped(p *int, n, lo, hi int) (warning string) {
	if n > 0 || lo <= 0 || *p < lo {
		*p = min(max(n, lo), hi)
	}
	if *p != n {
		warning = fmt.Sprintf("%d is not between %d and %d, so %d is used", n, lo, hi, *p)
	}
	return warning
}

// strictNumber stores a whole number for which no other can stand, such as a port.
func strictNumber(p *int, lo, hi int) setting {
	return integer(p, func(d *decoder, v *hcl.Value, n int) {
		if n < lo || n > hi {
			d.fail(v.Offset, "expected a whole number from %d to %d, found %s", lo, hi, v.Text)
			return
		}
		*p = n
	})
}

func integer(p *int, set func(*decoder, *hcl.Value, int)) setting {
	return setting{form: "integer", field: p, set: func(d *decoder, v *hcl.Value) {
		if !d.expectKind(v, hcl.Number) {
			return
		}
		const maxExact = 1 << 53 // up to here, a float64 holds every whole number
		n, err := strconv.ParseFloat(v.Text, 64)
		if err != nil || n != math.Trunc(n) {
			d.fail(v.Offset, "expected a whole number, found %s", v.Text)
			return
		}
		set(d, v, int(min(max(n, -maxExact), maxExact)))
	}}
}

// rate stores a number of requests per second. A negative number means no limit.
func rate(p *float64) setting {
	return setting{form: "number", field: p, set: func(d *decoder, v *hcl.Value) {
		if !d.expectKind(v, hcl.Number) {
			return
		}
		n, err := strconv.ParseFloat(v.Text, 64)
		if err != nil {
			d.fail(v.Offset, "expected a number a second, or -1 for no bound, found %s", v.Text)
			return
		}
		if n == 0 {
			d.warn(v.Offset, "0 would reject every request, so there is no limit")
			n = -1
		}
		*p = n
	}}
}

func seconds(p *uint32) setting {
	n := 0
	read := number(&n, 0, 1<<31-1)
	return setting{form: "integer", field: p, set: func(d *decoder, v *hcl.Value) {
		n = int(*p)
		read.set(d, v)
		*p = uint32(n)
	}}
}

func duration(p *time.Duration) setting {
	return setting{form: "duration", field: p, set: func(d *decoder, v *hcl.Value) {
		if v.Kind == hcl.Number {
			d.fail(v.Offset, "expected a duration with its unit, such as \"%ss\", found %v", v.Text, v)
			return
		}
		if !d.expectKind(v, hcl.String) || v.Text == "" { // some clients send every key
			return
		}
		t, err := time.ParseDuration(v.Text)
		if err != nil {
			d.fail(v.Offset, "expected a duration such as \"30s\" or \"5m\", found %q", v.Text)
			return
		}
		if t < 0 {
			d.warn(v.Offset, "%v is negative, so it counts as 0s", t)
		}
		*p = max(t, 0)
	}}
}

// stringList appends a list of strings.
func stringList(p *[]string) setting {
	return listOf(setting{form: "string", set: func(d *decoder, v *hcl.Value) {
		if isNull(v) || d.expectKind(v, hcl.String) {
			*p = append(*p, v.Text)
		}
	}})
}

// isNull reports whether a value is null. Programs that write configuration
// files have it in lists and in pairs, where it stands for an empty text.
func isNull(v *hcl.Value) bool { return v.Kind == hcl.Null }

// listOf sets each item of a list. An object may stand for a list of one.
func listOf(item setting) setting {
	return setting{form: "list of " + item.form + "s", keys: item.keys, set: func(d *decoder, v *hcl.Value) {
		if v.Block || v.Kind == hcl.Object && item.form == "object" {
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

// pairs calls set for each member of an object with arbitrary keys.
func pairs(form string, set func(d *decoder, key string, v *hcl.Value)) setting {
	return setting{form: form, set: func(d *decoder, v *hcl.Value) {
		if v = mergeBlocks(v); !d.expectKind(v, hcl.Object) {
			return
		}
		for _, m := range v.Members {
			d.withKey(m.Key, func() { set(d, m.Key, m.Value) })
		}
	}}
}

func stringMap(p *map[string]string) setting {
	return pairs("pairs of strings", func(d *decoder, key string, v *hcl.Value) {
		if isNull(v) || d.expectKind(v, hcl.String) {
			if *p == nil {
				*p = map[string]string{}
			}
			(*p)[key] = v.Text
		}
	})
}

// parsed passes a string to a function, which may return an error. field points
// to what the function sets; it is nil where that has another form.
func parsed(field any, set func(string) error) setting {
	return setting{form: "string", field: field, set: func(d *decoder, v *hcl.Value) {
		if d.expectKind(v, hcl.String) {
			if err := set(v.Text); err != nil {
				d.fail(v.Offset, "%v", err)
			}
		}
	}}
}

// unsupported warns that a key of Consul has no effect here.
func unsupported(reason string) setting {
	return setting{ignoredBecause: reason, set: func(d *decoder, v *hcl.Value) { d.warn(v.Offset, "has no effect: %s", reason) }}
}

// ignored is a key for behavior that is always on.
var ignored = setting{ignoredBecause: "this is always so", set: func(*decoder, *hcl.Value) {}}
