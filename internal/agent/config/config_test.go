package config

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"praetor/internal/dev/script"
	"praetor/internal/localcatalog"
)

// fakeMachine provides the in-memory files, hostname and interfaces for a script.
type fakeMachine struct {
	files map[string]string
	addrs []string
}

func (m *fakeMachine) env() Environment {
	return Environment{
		Hostname: func() (string, error) { return "host1", nil },
		Interfaces: func() ([]Interface, error) {
			var out []Interface
			for n, s := range m.addrs {
				addr, name, ok := strings.Cut(s, "@")
				if !ok {
					addr, name = s+"/24", fmt.Sprintf("eth%d", n)
				}
				out = append(out, Interface{name, netip.MustParsePrefix(addr), net.FlagUp, n == 1})
			}
			return out, nil
		},
		ReadFile: func(name string) ([]byte, error) {
			if text, ok := m.files[name]; ok {
				return []byte(text), nil
			}
			for file := range m.files {
				if strings.HasPrefix(file, name+"/") {
					return nil, &fs.PathError{Op: "read", Path: name, Err: syscall.EISDIR}
				}
			}
			return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
		},
		ReadDir: func(dir string) ([]string, error) {
			var names []string
			for _, name := range slices.Sorted(maps.Keys(m.files)) {
				if rest, ok := strings.CutPrefix(name, dir+"/"); ok {
					names = append(names, rest)
				}
			}
			if names == nil {
				return nil, &fs.PathError{Op: "open", Path: dir, Err: fs.ErrNotExist}
			}
			return names, nil
		},
	}
}

// TestScripts runs configuration text through Load. The script commands are:
//
//	file NAME         create a file with the input as its contents
//	interfaces ADDR.. set the machine's addresses, each ADDR or ADDR/BITS@NAME;
//	                  the default route uses the second
//	load              load the arguments in the input; print non-default settings
//	reload            like load, but reload on top of the last loaded configuration
//	unusable          like load, but print the definitions the agent cannot use
//	usage             print the help text
func TestScripts(t *testing.T) {
	script.RunDir(t, "testdata", "*.txt", func(t *testing.T) func(script.Command) string {
		m := &fakeMachine{files: map[string]string{}, addrs: []string{"127.0.0.1", "10.0.0.7", "203.0.113.9"}}
		base, _, err := Load([]string{"-data-dir=/data"}, m.env())
		if err != nil {
			t.Fatal(err)
		}
		running := base
		return func(c script.Command) string {
			switch c.Verb {
			case "file":
				m.files[c.Arg(0)] = c.Input
				return ""
			case "interfaces":
				m.addrs = c.Args
				return ""
			case "load", "reload":
				next, warnings, err := Load(strings.Fields(c.Input), m.env())
				if err != nil {
					return prefixLines(warnings, "warning: ") + "error: " + err.Error()
				}
				if c.Verb == "load" {
					running = next
					return prefixLines(warnings, "warning: ") + formatChanges(base, next)
				}
				merged, more := Reload(running, next)
				return prefixLines(append(warnings, more...), "warning: ") + formatChanges(running, merged)
			case "unusable":
				next, _, err := Load(strings.Fields(c.Input), m.env())
				if err != nil {
					return "error: " + err.Error()
				}
				return fmt.Sprint(errors.Join(localcatalog.New(0, localcatalog.Config{}).ReplaceFileDefinitions(0,
					next.Definitions.Services, next.Definitions.Checks)...))
			case "usage":
				var b strings.Builder
				Usage(&b)
				return b.String()
			}
			t.Fatalf("%s: unknown verb %q", c.Pos, c.Verb)
			return ""
		}
	})
}

func prefixLines(list []string, prefix string) string {
	var b strings.Builder
	for _, s := range list {
		b.WriteString(prefix + s + "\n")
	}
	return b.String()
}

// formatChanges formats the settings in which b differs from a.
func formatChanges(a, b *Config) string {
	var out []string
	forEachDiff("", reflect.ValueOf(*a), reflect.ValueOf(*b), func(path string, _, value reflect.Value) {
		out = append(out, flatten(path, value)...)
	})
	if len(out) == 0 {
		return "same as the defaults"
	}
	return strings.Join(out, "\n")
}

// flatten formats v as one line per setting, omitting zero values.
func flatten(path string, v reflect.Value) []string {
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if _, ok := v.Interface().(fmt.Stringer); ok {
		return []string{fmt.Sprintf("%s = %v", path, v)}
	}
	var out []string
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if !v.Field(i).IsZero() {
				out = append(out, flatten(strings.TrimPrefix(path+"."+v.Type().Field(i).Name, "."), v.Field(i))...)
			}
		}
		return out
	case reflect.Slice:
		if v.Len() > 0 && v.Index(0).Kind() == reflect.Struct && v.Index(0).Type() != reflect.TypeFor[netip.AddrPort]() &&
			v.Index(0).Type() != reflect.TypeFor[netip.Addr]() {
			for i := range v.Len() {
				out = append(out, flatten(fmt.Sprintf("%s[%d]", path, i), v.Index(i))...)
			}
			return out
		}
		if v.Type().Elem().Kind() == reflect.String {
			return []string{fmt.Sprintf("%s = %q", path, v)}
		}
	case reflect.String:
		return []string{fmt.Sprintf("%s = %q", path, v)}
	}
	return []string{fmt.Sprintf("%s = %v", path, v)}
}

func TestHelpFlagReturnsErrHelp(t *testing.T) {
	for _, arg := range []string{"-h", "--help"} {
		if _, _, err := Load([]string{arg}, (&fakeMachine{}).env()); !errors.Is(err, flag.ErrHelp) {
			t.Errorf("Load(%s) = %v, want flag.ErrHelp", arg, err)
		}
	}
}

// The tables must have the canonical spelling of each key, because suggestions
// use it. No two keys of a table may differ only in case and underscores.
func TestKeysAreDistinct(t *testing.T) {
	checkDistinctKeys(t, "", defaults().keys())
}

func checkDistinctKeys(t *testing.T, prefix string, keys table) {
	seen := map[string]string{}
	for key, s := range keys {
		if key != strings.ToLower(key) {
			t.Errorf("key %q is not in lower case", prefix+key)
		}
		if other, ok := seen[foldKey(key)]; ok {
			t.Errorf("keys %q and %q differ only in case or underscores", prefix+key, prefix+other)
		}
		seen[foldKey(key)] = key
		checkDistinctKeys(t, prefix+key+".", s.Keys)
	}
}

func TestFlagsAreDistinct(t *testing.T) {
	seen := map[string]bool{}
	for _, g := range flagGroups {
		for _, o := range g.options {
			for _, name := range o.names {
				if seen[name] {
					t.Errorf("flag -%s is defined twice", name)
				}
				seen[name] = true
				if o.set == nil && !slices.Contains([]string{"dev", "config-file", "config-dir", "config-format", "hcl"}, name) {
					// arguments.define handles these flags
					t.Errorf("flag -%s has no setter", name)
				}
			}
		}
	}
}

func FuzzMerge(f *testing.F) {
	f.Add([]byte(`{"service": {"name": "web", "check": {"http": "http://localhost", "interval": "10s"}}}`))
	f.Add([]byte(`{"ports": {"http": "x"}, "dns_config": {"service_ttl": {"*": "5s"}}}`))
	f.Add([]byte("{\"a\": [1,\n\t\xff"))
	f.Fuzz(func(t *testing.T, text []byte) {
		c := defaults()
		_, err := c.merge("f.json", false, text)
		if err == nil {
			return
		}
		var e *Error
		if errors.As(err, &e) && (e.Line < 1 || e.Column < 1 || e.Line > strings.Count(string(text), "\n")+1) {
			t.Errorf("error points outside of the file: %v", e)
		}
	})
}

func TestTaggedAddresses(t *testing.T) {
	ip := netip.MustParseAddr
	for _, test := range []struct {
		Addresses
		want map[string]string
	}{
		{Addresses{Advertise: ip("10.0.0.7"), AdvertiseWAN: ip("2001:db8::9")},
			map[string]string{"lan": "10.0.0.7", "lan_ipv4": "10.0.0.7", "wan": "2001:db8::9", "wan_ipv6": "2001:db8::9"}},
		{Addresses{
			Advertise: ip("10.0.0.7"), AdvertiseWAN: ip("192.0.2.7"), LAN6: ip("fd00::7"), WAN4: ip("192.0.2.8"), WAN6: ip("2001:db8::9"),
		},
			map[string]string{"lan": "10.0.0.7", "lan_ipv4": "10.0.0.7", "lan_ipv6": "fd00::7",
				"wan": "192.0.2.7", "wan_ipv4": "192.0.2.8", "wan_ipv6": "2001:db8::9"}},
	} {
		if got := test.Tagged(); !maps.Equal(got, test.want) {
			t.Errorf("Tagged() = %v, want %v", got, test.want)
		}
	}
}

func TestRecursorHostnameResolvesToAllAddressesIPv4First(t *testing.T) {
	env := (&fakeMachine{}).env()
	env.LookupHost = func(string) ([]string, error) { return []string{"2001:db8::1", "9.9.9.9", "203.0.113.1"}, nil }
	c, _, err := Load([]string{"-dev", "-recursor=dns.example:5353", "-recursor=1.1.1.1"}, env)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(c.DNS.Recursors.Addrs), "[9.9.9.9:5353 203.0.113.1:5353 [2001:db8::1]:5353 1.1.1.1:53]"; got != want {
		t.Errorf("recursors = %s, want %s", got, want)
	}
}
