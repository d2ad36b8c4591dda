package config

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/catalog"
	"praetor/internal/lib/redact"
)

// option is a command-line flag and its aliases.
type option struct {
	names []string // the first one is shown by -h
	arg   string   // placeholder for the value in -h; "" for a boolean flag
	help  string
	set   func(b *builder, value string) error
}

// flagGroup is a titled section of flags in the help text.
type flagGroup struct {
	title   string
	options []option
}

// flagGroups lists all flags.
var flagGroups = []flagGroup{
	{"Try it out", []option{
		{[]string{"dev"}, "", "Run a single in-memory server on loopback. Needs no configuration and stores nothing on disk.", nil},
	}},
	{"Configuration files (JSON or HCL; flags override files)", []option{
		{
			[]string{"config-file"},
			"FILE", "Read this file. Can be repeated; later files override earlier ones, and services and checks accumulate.", nil,
		},
		{
			[]string{"config-dir"},
			"DIR", "Read every *.json and *.hcl file in this directory, in name order. Can be repeated.", nil,
		},
		{
			[]string{"hcl"},
			"TEXT", "Settings in HCL, as in a file; they override files and other flags. Can be repeated.", nil,
		},
		{[]string{"config-format"}, "FORMAT", "Format of files whose extension does not indicate one: json or hcl.",
			nil},
		{
			[]string{"auto-reload-config"},
			"", "Reload when the configuration files or the TLS files they refer to change.", boolFlag(func(
				b *builder,
			) *bool {
				return &b.AutoReload
			}),
		},
		{[]string{"data-dir"}, "DIR", "Directory for the agent's persistent state. Required unless -dev is set.",
			stringFlag(func(b *builder) *string { return &b.Storage.Dir })},
		{[]string{"pid-file"}, "FILE", "Write the process ID to this file.",
			stringFlag(func(b *builder) *string { return &b.Storage.PIDFile })},
	}},
	{"Node identity", []option{
		{[]string{"node"}, "NAME", "Node name, unique in the datacenter. Default: the hostname.",
			stringFlag(func(b *builder) *string { return &b.Node.Name })},
		{
			[]string{"node-id"}, "UUID",
			"Node ID, which stays the same across name and address changes. Default: generated once and stored.", stringFlag(func(
				b *builder,
			) *string {
				return &b.Node.ID
			}),
		},
		{[]string{"node-meta"}, "KEY:VALUE", "Add a key/value pair to the node's metadata. Can be repeated.",
			(*builder).addMeta},
		{[]string{"datacenter", "dc"}, "NAME", "Datacenter name. Default: dc1.",
			stringFlag(func(b *builder) *string { return &b.Node.Datacenter })},
		{[]string{"disable-host-node-id"}, "", "Accepted for compatibility with Consul. Node IDs are always random.",
			(*builder).setDisableHostNodeID},
	}},
	{"Servers (three or five per datacenter; all other agents are clients)", []option{
		{[]string{"server"}, "", "Run as a server, which stores the data and votes in elections.",
			boolFlag(func(b *builder) *bool { return &b.Server.Enabled })},
		{
			[]string{"bootstrap-expect"}, "N",
			"Hold the first election once N servers have discovered each other. Use the same N on all servers.", strictNumberFlag(func(
				b *builder,
			) *int {
				return &b.Server.BootstrapExpect
			}, 0, 99),
		},
		{
			[]string{"bootstrap"}, "", "Bootstrap the cluster from this server alone, like -bootstrap-expect=1. Never set this on more than one server.",
			boolFlag(func(b *builder) *bool { return &b.bootstrap }),
		},
	}},
	{"Joining a cluster", []option{
		{
			[]string{"retry-join", "join"}, "ADDRESS",
			"Agent to join, as host or host:port. Retries until one responds. Can be repeated.", listFlag(func(
				b *builder,
			) *[]string {
				return &b.Join.LAN
			}),
		},
		{[]string{"retry-interval"}, "TIME", "Time between join attempts. Default: 30s.",
			durationFlag(func(b *builder) *time.Duration { return &b.Join.Interval })},
		{[]string{"retry-max"}, "N", "Number of join attempts before the agent exits. Default: 0 (no limit).",
			numberFlag(func(b *builder) *int { return &b.Join.MaxAttempts }, 0, 1<<31-1)},
		{[]string{"retry-interval-wan"}, "TIME", "Time between -retry-join-wan attempts.",
			durationFlag(func(b *builder) *time.Duration { return &b.Join.IntervalWAN })},
		{[]string{"rejoin"}, "", "Rejoin previously known members, even after a graceful leave.",
			boolFlag(func(b *builder) *bool { return &b.Join.Rejoin })},
		{
			[]string{"retry-join-wan", "join-wan"}, "ADDRESS",
			"Server in another datacenter to join (servers only); 'praetor members -wan' lists the joined servers. Can be repeated.", listFlag(func(
				b *builder,
			) *[]string {
				return &b.Join.WAN
			}),
		},
		{
			[]string{"secure"}, "", "Require a token for every operation. The servers of a new cluster create the first token and write it to management.token in the data directory. Requires -encrypt unless -bind is a loopback address.",
			boolFlag(func(b *builder) *bool { return &b.ACL.Secure }),
		},
		{
			[]string{"disable-keyring-file"},
			"", "Do not store the gossip key in the data directory. The key must then be supplied at every start.", boolFlag(func(
				b *builder,
			) *bool {
				return &b.Encrypt.NoKeyringFile
			}),
		},
		{
			[]string{"encrypt"}, "KEY",
			"Encrypt gossip with this key: 16, 24 or 32 bytes in base64, the same on all agents. 'praetor keygen' generates one. Set it in a file to hide it from process listings. The key is stored in the data directory, and the stored keyring takes precedence on later starts.", stringFlag(func(
				b *builder,
			) *string {
				return &b.encrypt
			}),
		},
	}},
	{"Addresses and ports (-1 disables a port)", []option{
		{[]string{"bind"}, "IP", "Address to listen on for other agents. Default: 0.0.0.0 (all addresses).",
			stringFlag(func(b *builder) *string { return &b.bind })},
		{
			[]string{"advertise"}, "IP",
			"Address to advertise to other agents. Default: -bind, or the host's private address.", stringFlag(func(
				b *builder,
			) *string {
				return &b.advertise
			}),
		},
		{[]string{"advertise-wan"}, "IP", "Address to advertise to other datacenters. Default: -advertise.",
			stringFlag(func(b *builder) *string { return &b.advertiseWAN })},
		{
			[]string{"client"}, "IP", "Address to listen on for HTTP and DNS, or a quoted, space-separated list. Default: 127.0.0.1. Expose it only with -secure or acl.enabled. In a file, addresses.http also accepts a Unix socket (unix:///PATH), and http_config.allow_write_http_from restricts which clients may write.",
			stringFlag(func(b *builder) *string { return &b.clientAddr }),
		},
		{
			[]string{"allow-unprotected"},
			"", "Start even if the files set default_policy to deny without acl.enabled. Anyone who can reach a port then has full read and write access.", boolFlag(func(
				b *builder,
			) *bool {
				return &b.allowUnprotected
			}),
		},
		{
			[]string{"allow-write-http-from"},
			"NETWORK", "Allow HTTP writes only from this network, such as 10.0.0.0/8. Can be repeated.",
			(*builder).addWriteNetwork,
		},
		{[]string{"http-port"}, "PORT", "HTTP API port. Default: 8500.",
			portFlag(func(b *builder) *int { return &b.Ports.HTTP })},
		{[]string{"dns-port"}, "PORT", "DNS port. Default: 8600.",
			portFlag(func(b *builder) *int { return &b.Ports.DNS })},
		{[]string{"server-port"}, "PORT", "Server RPC port. Default: 8300.",
			portFlag(func(b *builder) *int { return &b.Ports.Server })},
		{[]string{"serf-lan-port"}, "PORT", "LAN gossip port. Default: 8301.",
			portFlag(func(b *builder) *int { return &b.Ports.SerfLAN })},
		{[]string{"serf-wan-port"}, "PORT", "WAN gossip port. Default: 8302.",
			portFlag(func(b *builder) *int { return &b.Ports.SerfWAN })},
		{[]string{"serf-lan-bind"}, "IP", "Address to listen on for LAN gossip. Default: -bind.",
			stringFlag(func(b *builder) *string { return &b.serfLAN })},
		{[]string{"serf-wan-bind"}, "IP", "Address to listen on for WAN gossip. Default: -bind.",
			stringFlag(func(b *builder) *string { return &b.serfWAN })},
		{[]string{"serf-lan-allowed-cidrs"}, "NETWORK", "Accept LAN members only from this network. Can be repeated.",
			listFlag(func(b *builder) *[]string { return &b.allowedLAN })},
		{[]string{"serf-wan-allowed-cidrs"}, "NETWORK", "Accept WAN members only from this network. Can be repeated.",
			listFlag(func(b *builder) *[]string { return &b.allowedWAN })},
		{
			[]string{"https-port"}, "PORT",
			"HTTPS port, usually 8501. Requires cert_file and key_file. Disabled by default.", portFlag(func(
				b *builder,
			) *int {
				return &b.Ports.HTTPS
			}),
		},
	}},
	{"DNS", []option{
		{[]string{"domain"}, "NAME", "DNS zone to serve. Default: consul.",
			stringFlag(func(b *builder) *string { return &b.DNS.Domain })},
		{[]string{"alt-domain"}, "NAME", "Additional DNS zone that serves the same records.",
			stringFlag(func(b *builder) *string { return &b.DNS.AltDomain })},
		{[]string{"recursor"}, "IP", "Upstream DNS server for all other zones, as IP or IP:PORT. Can be repeated.",
			listFlag(func(b *builder) *[]string { return &b.recursors })},
	}},
	{"Checks", []option{
		{[]string{"enable-local-script-checks"}, "", "Run script checks from configuration files.",
			boolFlag(func(b *builder) *bool { return &b.Checks.LocalScripts })},
		{
			[]string{"enable-script-checks"},
			"", "Also run script checks registered through the HTTP API. Anyone who can reach the API can then run programs on this host.", boolFlag(func(
				b *builder,
			) *bool {
				return &b.Checks.Scripts
			}),
		},
		{
			[]string{"check_output_max_size", "check-output-max-size"},
			"BYTES", "Bytes of output to keep for each check. Default and maximum: 4096.", numberFlag(func(
				b *builder,
			) *int {
				return &b.Checks.OutputMax
			}, 1, catalog.MaxOutput),
		},
	}},
	{"Logging", []option{
		{[]string{"log-level"}, "LEVEL", "trace, debug, info, warn or error. Default: info.", (*builder).setLogLevel},
		{[]string{"log-json"}, "", "Write logs as JSON.", boolFlag(func(b *builder) *bool { return &b.Log.JSON })},
		{
			[]string{"log-file"}, "FILE",
			"Append logs to this file instead of standard error. For a directory, the file is named consul.log. SIGHUP reopens the file.", stringFlag(func(
				b *builder,
			) *string {
				return &b.Log.File
			}),
		},
		{[]string{"log-rotate-bytes"}, "N", "Rotate the log file before it exceeds N bytes. Default: 0 (no limit).",
			numberFlag(func(b *builder) *int { return &b.Log.MaxBytes }, 0, math.MaxInt)},
		{
			[]string{"log-rotate-duration"},
			"TIME", "Rotate the log file when it reaches this age. Default: 0 (no limit).", durationFlag(func(
				b *builder,
			) *time.Duration {
				return &b.Log.MaxAge
			}),
		},
		{
			[]string{"log-rotate-max-files"},
			"N", "Number of rotated log files to keep; -1 keeps none. Default: 0 (keep all).", numberFlag(func(
				b *builder,
			) *int {
				return &b.Log.MaxFiles
			}, -1, 1<<20),
		},
		{[]string{"syslog"}, "", "Also send logs to syslog.", boolFlag(func(b *builder) *bool { return &b.syslog })},
	}},
	{"Web UI", []option{
		{[]string{"ui"}, "", "Serve the web UI at /ui/. Enabled by -dev.",
			boolFlag(func(b *builder) *bool { return &b.HTTP.UI.Enabled })},
		{[]string{"ui-content-path"}, "PATH", "URL path of the web UI. Default: /ui/.", (*builder).setUIPath},
		{[]string{"ui-dir"}, "DIR", "Serve this directory instead of the built-in web UI.", (*builder).setUIDir},
	}},
}

func stringFlag(field func(*builder) *string) func(*builder, string) error {
	return func(b *builder, s string) error { *field(b) = s; return nil }
}

func listFlag(field func(*builder) *[]string) func(*builder, string) error {
	return func(b *builder, s string) error { *field(b) = append(*field(b), s); return nil }
}

func boolFlag(field func(*builder) *bool) func(*builder, string) error {
	return func(b *builder, s string) (err error) {
		if *field(b), err = strconv.ParseBool(s); err != nil {
			return fmt.Errorf("%q is neither true nor false", s)
		}
		return nil
	}
}

// numberFlag returns the setter for an integer flag. Like [number], it clamps an
// out-of-range value.
func numberFlag(field func(*builder) *int, lo, hi int) func(*builder, string) error {
	return func(b *builder, s string) error {
		n, err := strconv.Atoi(s)
		if err != nil && !errors.Is(err, strconv.ErrRange) {
			return fmt.Errorf("%q is not an integer", s)
		}
		if warning := storeClamped(field(b), n, lo, hi); warning != "" {
			b.warnings = append(b.warnings, warning)
		}
		return nil
	}
}

func strictNumberFlag(field func(*builder) *int, lo, hi int) func(*builder, string) error {
	return func(b *builder, s string) error {
		n, err := strconv.Atoi(s)
		if err != nil || n < lo || n > hi {
			return fmt.Errorf("%q is not an integer from %d to %d", s, lo, hi)
		}
		*field(b) = n
		return nil
	}
}

func durationFlag(field func(*builder) *time.Duration) func(*builder, string) error {
	return func(b *builder, s string) error {
		d, err := time.ParseDuration(s)
		if err != nil {
			return fmt.Errorf("%q is not a duration such as \"30s\"", s)
		}
		*field(b) = max(d, 0)
		return nil
	}
}

func (b *builder) addMeta(s string) error {
	key, val, _ := strings.Cut(s, ":")
	if key == "" {
		return fmt.Errorf("%q is not in the form key:value", s)
	}
	if b.Node.Meta == nil {
		b.Node.Meta = map[string]string{}
	}
	b.Node.Meta[key] = val
	return nil
}

func (b *builder) setDisableHostNodeID(s string) error {
	on, err := strconv.ParseBool(s)
	if err == nil && !on {
		b.warnings = append(b.warnings, "has no effect: node IDs are always random; use -node-id to set a specific ID")
	}
	return err
}

// arguments is the parsed command line.
type arguments struct {
	dev         bool
	files       []configPath     // in the order given
	defaultHCL  bool             // parse files as HCL by default
	hclSnippets []string         // values of -hcl
	beforeFiles []func(*builder) // join and recursor flags, whose values precede those in files
	afterFiles  []func(*builder) // all other flags, applied after the files

	warnings []string // about flags that have no effect
}

// configPath is the value of a -config-file or -config-dir flag.
type configPath struct {
	name  string
	isDir bool
}

// parseArgs parses the command line. It returns flag.ErrHelp for -h.
func parseArgs(args []string) (*arguments, error) {
	a := &arguments{}
	fs := flag.NewFlagSet("agent", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	for _, g := range flagGroups {
		for _, o := range g.options {
			for _, name := range o.names {
				a.define(fs, o, name)
			}
		}
	}
	for name, reason := range unsupportedFlags {
		fs.Func(name, "", a.unsupported(name, reason))
	}
	for name, reason := range unsupportedBoolFlags {
		fs.BoolFunc(name, "", a.unsupported(name, reason))
	}
	if err := fs.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return nil, err
		}
		return nil, fmt.Errorf("command line: %s%s; -h lists the flags",
			redact.Strict(err.Error()), similarFlag(err.Error()))
	}
	if fs.NArg() > 0 {
		stray, i := strconv.Quote(fs.Arg(0)), len(args)-fs.NArg()
		if redact.LooksSecret(fs.Arg(0)) || !isHarmless(fs.Arg(0)) ||
			i > 0 && redact.IsSecretName(strings.TrimSuffix(args[i-1], "=")) {
			stray = fmt.Sprintf("argument %d", i+1) // it may be a secret separated from its flag
		}
		return nil, fmt.Errorf("command line: %s is not a flag; flags start with - and must come before other arguments", stray)
	}
	return a, nil
}

func (a *arguments) define(fs *flag.FlagSet, o option, name string) {
	handle := func(s string) error {
		switch name {
		case "dev":
			dev, err := strconv.ParseBool(s)
			a.dev = dev
			return err
		case "config-file", "config-dir":
			a.files = append(a.files, configPath{name: s, isDir: name == "config-dir"})
			return nil
		case "hcl":
			a.hclSnippets = append(a.hclSnippets, s)
			return nil
		case "config-format":
			if s != "json" && s != "hcl" {
				return errors.New("expected json or hcl")
			}
			a.defaultHCL = s == "hcl"
			return nil
		}
		if err := o.set(&builder{}, s); err != nil { // validate now, so that the error names the flag
			return err
		}
		steps := &a.afterFiles
		if slices.Contains([]string{"recursor", "retry-join", "retry-join-wan"}, o.names[0]) {
			// lists whose order matters
			steps = &a.beforeFiles
		}
		*steps = append(*steps, func(b *builder) {
			before := len(b.warnings)
			_ = o.set(b, s) // s is known to be valid
			for i := range b.warnings[before:] {
				b.warnings[before+i] = "-" + name + ": " + b.warnings[before+i]
			}
		})
		return nil
	}
	if o.arg == "" {
		fs.BoolFunc(name, o.help, handle)
	} else {
		fs.Func(name, o.help, handle)
	}
}

// unsupported returns a flag handler that warns that a Consul flag has no effect in
// Praetor.
func (a *arguments) unsupported(name, reason string) func(string) error {
	return func(string) error {
		a.warnings = append(a.warnings, fmt.Sprintf("-%s has no effect: %s", name, reason))
		return nil
	}
}

// similarFlag returns a spelling suggestion for the unknown flag named in an error
// message from package flag.
func similarFlag(message string) string {
	name, ok := strings.CutPrefix(message, "flag provided but not defined: -")
	if !ok {
		return ""
	}
	known := table{}
	for _, g := range flagGroups {
		for _, o := range g.options {
			known[o.names[0]] = Setting{}
		}
	}
	return strings.ReplaceAll(didYouMean(name, known), `"`, "")
}

// Usage writes the help text of the agent command.
func Usage(w io.Writer) {
	fmt.Fprint(w, `Usage: praetor agent [flags]

Runs an agent. Run one agent on every host in a datacenter. Three or five of
them are servers, which store the data. The others are clients, which monitor
the services on their host and forward requests to the servers.

  praetor agent -dev                                        to try it out
  praetor agent -server -bootstrap-expect=3 -data-dir=DIR -retry-join=10.0.0.2
  praetor agent -data-dir=DIR -retry-join=10.0.0.1          a client
`)
	for _, g := range flagGroups {
		fmt.Fprintf(w, "\n%s\n", g.title)
		for _, o := range g.options {
			left := "-" + o.names[0]
			if o.arg != "" {
				left += "=" + o.arg
			}
			if len(o.names) > 1 {
				left += " (or -" + strings.Join(o.names[1:], ", -") + ")"
			}
			fmt.Fprintf(w, "  %s\n%s", left, wrapText(o.help, 68, "        "))
		}
	}
}

// wrapText breaks text into indented lines of at most width characters.
func wrapText(text string, width int, indent string) string {
	var lines []string
	for _, word := range strings.Fields(text) {
		last := len(lines) - 1
		if last < 0 || len(lines[last])+1+len(word) > width {
			lines = append(lines, word)
		} else {
			lines[last] += " " + word
		}
	}
	return indent + strings.Join(lines, "\n"+indent) + "\n"
}
