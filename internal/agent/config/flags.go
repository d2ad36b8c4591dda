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

// option is a command-line flag with all its names.
type option struct {
	names []string // the first one is shown by -h
	arg   string   // name of its value in the help text; "" for a switch
	help  string
	set   func(c *builder, value string) error
}

// flagGroup is a group of flags with its title in the help text.
type flagGroup struct {
	title   string
	options []option
}

// flagGroups has all flags.
var flagGroups = []flagGroup{
	{"Try it out", []option{
		{[]string{"dev"}, "", "A server of its own in memory, on loopback: nothing to configure, nothing kept.", nil},
	}},
	{"Configuration files (JSON or HCL; flags win over files)", []option{
		{[]string{"config-file"}, "FILE", "Read this file. Can be given several times; later ones win, services and checks add up.", nil},
		{[]string{"config-dir"}, "DIR", "Read every *.json and *.hcl file of this folder, in the order of their names. Can be given several times.", nil},
		{[]string{"hcl"}, "TEXT", "Settings in HCL, as in a file; they override files and other flags. Can be given several times.", nil},
		{[]string{"config-format"}, "FORMAT", "json or hcl, for files whose names do not say it.", nil},
		{[]string{"auto-reload-config"}, "", "Reload when these files, or the TLS files that they name, have changed.", boolFlag(func(c *builder) *bool { return &c.AutoReload })},
		{[]string{"data-dir"}, "DIR", "Where the agent keeps what must survive a restart. Needed unless -dev.", stringFlag(func(c *builder) *string { return &c.Storage.Dir })},
		{[]string{"pid-file"}, "FILE", "Write the process ID there.", stringFlag(func(c *builder) *string { return &c.Storage.PIDFile })},
	}},
	{"Who this agent is", []option{
		{[]string{"node"}, "NAME", "The node's name, unique in the datacenter. Default: the host's name.", stringFlag(func(c *builder) *string { return &c.Node.Name })},
		{[]string{"node-id"}, "UUID", "The node's identity over renames and moves. Default: made up once and kept.", stringFlag(func(c *builder) *string { return &c.Node.ID })},
		{[]string{"node-meta"}, "KEY:VALUE", "A pair of the node's metadata. Can be given several times.", (*builder).addMeta},
		{[]string{"datacenter", "dc"}, "NAME", "The datacenter. Default: dc1.", stringFlag(func(c *builder) *string { return &c.Node.Datacenter })},
		{[]string{"disable-host-node-id"}, "", "Accepted for Consul's sake: node IDs are always random here.", (*builder).setDisableHostNodeID},
	}},
	{"Servers (three or five in a datacenter; all the others are clients)", []option{
		{[]string{"server"}, "", "Be a server: keep the data and vote.", boolFlag(func(c *builder) *bool { return &c.Server.Enabled })},
		{[]string{"bootstrap-expect"}, "N", "Hold the first election when N servers know each other. Give all servers the same N.", strictNumberFlag(func(c *builder) *int { return &c.Server.Expect }, 0, 99)},
		{[]string{"bootstrap"}, "", "Be the first server, alone: the same as -bootstrap-expect=1. Never on two servers.", boolFlag(func(c *builder) *bool { return &c.bootstrap })},
	}},
	{"Finding the others", []option{
		{[]string{"retry-join", "join"}, "ADDRESS", "An agent to join, host or host:port; tried until one answers. Can be given several times.", listFlag(func(c *builder) *[]string { return &c.Join.LAN })},
		{[]string{"retry-interval"}, "TIME", "Between two attempts. Default: 30s.", durationFlag(func(c *builder) *time.Duration { return &c.Join.Interval })},
		{[]string{"retry-max"}, "N", "Attempts before the agent gives up and exits. Default: 0, never.", numberFlag(func(c *builder) *int { return &c.Join.Max }, 0, 1<<31-1)},
		{[]string{"retry-interval-wan"}, "TIME", "The same for -retry-join-wan.", durationFlag(func(c *builder) *time.Duration { return &c.Join.IntervalWAN })},
		{[]string{"rejoin"}, "", "Join the members known before, even after a leave.", boolFlag(func(c *builder) *bool { return &c.Join.Rejoin })},
		{[]string{"retry-join-wan", "join-wan"}, "ADDRESS", "A server of another datacenter, for servers to join; 'praetor members -wan' shows them. Can be given several times.", listFlag(func(c *builder) *[]string { return &c.Join.WAN })},
		{[]string{"secure"}, "", "Let nobody do anything without a token. The servers of a new cluster make the first one, and write it to management.token in the data directory. Needs -encrypt, unless -bind is a loopback address.", boolFlag(func(c *builder) *bool { return &c.ACL.Secure })},
		{[]string{"disable-keyring-file"}, "", "Do not keep the key in the data directory: it must be given at each start.", boolFlag(func(c *builder) *bool { return &c.Encrypt.NoFile })},
		{[]string{"encrypt"}, "KEY", "Encrypt gossip with this key, 16, 24 or 32 bytes in base64, the same on all agents; 'praetor keygen' makes one. A file keeps it from who lists processes. Kept in the data directory, and what is there wins later.", stringFlag(func(c *builder) *string { return &c.encrypt })},
	}},
	{"Addresses and ports (a port of -1 is off)", []option{
		{[]string{"bind"}, "IP", "Listen here for other agents. Default: 0.0.0.0, all.", stringFlag(func(c *builder) *string { return &c.bind })},
		{[]string{"advertise"}, "IP", "What other agents are told to use. Default: -bind, or the host's private address.", stringFlag(func(c *builder) *string { return &c.advertise })},
		{[]string{"advertise-wan"}, "IP", "The same for other datacenters. Default: -advertise.", stringFlag(func(c *builder) *string { return &c.advertiseWAN })},
		{[]string{"client"}, "IP", "Listen here for HTTP and DNS; several in quotes. Default: 127.0.0.1. Open it only with -secure or acl.enabled. In a file, addresses.http can also name a unix socket, unix:///PATH, and http_config.allow_write_http_from says who may write.", stringFlag(func(c *builder) *string { return &c.client })},
		{[]string{"allow-unprotected"}, "", "Start although the files have default_policy deny without acl.enabled: whoever reaches a port may read and write everything.", boolFlag(func(c *builder) *bool { return &c.allowUnprotected })},
		{[]string{"allow-write-http-from"}, "NETWORK", "Only clients of this network, such as 10.0.0.0/8, may write over HTTP. Can be given several times.", (*builder).addWriteNetwork},
		{[]string{"http-port"}, "PORT", "Default: 8500.", portFlag(func(c *builder) *int { return &c.Ports.HTTP })},
		{[]string{"dns-port"}, "PORT", "Default: 8600.", portFlag(func(c *builder) *int { return &c.Ports.DNS })},
		{[]string{"server-port"}, "PORT", "Default: 8300.", portFlag(func(c *builder) *int { return &c.Ports.Server })},
		{[]string{"serf-lan-port"}, "PORT", "Default: 8301.", portFlag(func(c *builder) *int { return &c.Ports.SerfLAN })},
		{[]string{"serf-wan-port"}, "PORT", "Default: 8302.", portFlag(func(c *builder) *int { return &c.Ports.SerfWAN })},
		{[]string{"serf-lan-bind"}, "IP", "Listen here for gossip in the datacenter. Default: -bind.", stringFlag(func(c *builder) *string { return &c.serfLAN })},
		{[]string{"serf-wan-bind"}, "IP", "Listen here for gossip between datacenters. Default: -bind.", stringFlag(func(c *builder) *string { return &c.serfWAN })},
		{[]string{"serf-lan-allowed-cidrs"}, "NETWORK", "Keep out members at other addresses, in the datacenter. Can be given several times.", listFlag(func(c *builder) *[]string { return &c.allowedLAN })},
		{[]string{"serf-wan-allowed-cidrs"}, "NETWORK", "The same between datacenters.", listFlag(func(c *builder) *[]string { return &c.allowedWAN })},
		{[]string{"https-port"}, "PORT", "For HTTPS, usually 8501; needs cert_file and key_file. Off by default.", portFlag(func(c *builder) *int { return &c.Ports.HTTPS })},
	}},
	{"DNS", []option{
		{[]string{"domain"}, "NAME", "The zone that is answered. Default: consul.", stringFlag(func(c *builder) *string { return &c.DNS.Domain })},
		{[]string{"alt-domain"}, "NAME", "A second zone with the same content.", stringFlag(func(c *builder) *string { return &c.DNS.AltDomain })},
		{[]string{"recursor"}, "IP", "A DNS server for all other zones, IP or IP:PORT. Can be given several times.", listFlag(func(c *builder) *[]string { return &c.recursors })},
	}},
	{"Checks", []option{
		{[]string{"enable-local-script-checks"}, "", "Run script checks from configuration files.", boolFlag(func(c *builder) *bool { return &c.Checks.LocalScripts })},
		{[]string{"enable-script-checks"}, "", "Run script checks also from the HTTP API: whoever reaches it runs programs on this host.", boolFlag(func(c *builder) *bool { return &c.Checks.Scripts })},
		{[]string{"check_output_max_size", "check-output-max-size"}, "BYTES", "Of a check's output that are kept. Default and most: 4096.", numberFlag(func(c *builder) *int { return &c.Checks.OutputMax }, 1, catalog.MaxOutput)},
	}},
	{"Logging and the rest", []option{
		{[]string{"log-level"}, "LEVEL", "trace, debug, info, warn or error. Default: info.", (*builder).setLogLevel},
		{[]string{"log-json"}, "", "Log lines as JSON.", boolFlag(func(c *builder) *bool { return &c.Log.JSON })},
		{[]string{"log-file"}, "FILE", "Append log lines to this file, not to standard error. In a folder, it is consul.log. SIGHUP opens it again.", stringFlag(func(c *builder) *string { return &c.Log.File })},
		{[]string{"log-rotate-bytes"}, "N", "Begin a new log file before one has more bytes. Default: 0, no limit.", numberFlag(func(c *builder) *int { return &c.Log.MaxBytes }, 0, math.MaxInt)},
		{[]string{"log-rotate-duration"}, "TIME", "Begin a new log file when one is that old. Default: 0, no limit.", durationFlag(func(c *builder) *time.Duration { return &c.Log.MaxAge })},
		{[]string{"log-rotate-max-files"}, "N", "Old log files to keep; -1 is none. Default: 0, all.", numberFlag(func(c *builder) *int { return &c.Log.MaxFiles }, -1, 1<<20)},
		{[]string{"syslog"}, "", "Send log lines to syslog too.", boolFlag(func(c *builder) *bool { return &c.syslog })},
	}},
	{"The web page", []option{
		{[]string{"ui"}, "", "Have the web page at /ui/. On with -dev.", boolFlag(func(c *builder) *bool { return &c.HTTP.UI.Enabled })},
		{[]string{"ui-content-path"}, "PATH", "Have it elsewhere. Default: /ui/.", (*builder).setUIPath},
		{[]string{"ui-dir"}, "DIR", "Serve this folder instead of the built-in page.", (*builder).setUIDir},
	}},
}

func stringFlag(field func(*builder) *string) func(*builder, string) error {
	return func(c *builder, s string) error { *field(c) = s; return nil }
}

func listFlag(field func(*builder) *[]string) func(*builder, string) error {
	return func(c *builder, s string) error { *field(c) = append(*field(c), s); return nil }
}

func boolFlag(field func(*builder) *bool) func(*builder, string) error {
	return func(c *builder, s string) (err error) {
		if *field(c), err = strconv.ParseBool(s); err != nil {
			return fmt.Errorf("%q is neither true nor false", s)
		}
		return nil
	}
}

// numberFlag treats a number beyond a limit as number does.
func numberFlag(field func(*builder) *int, lo, hi int) func(*builder, string) error {
	return func(c *builder, s string) error {
		n, err := strconv.Atoi(s)
		if err != nil && !errors.Is(err, strconv.ErrRange) {
			return fmt.Errorf("%q is no whole number", s)
		}
		if warning := storeClamped(field(c), n, lo, hi); warning != "" {
			c.warnings = append(c.warnings, warning)
		}
		return nil
	}
}

func strictNumberFlag(field func(*builder) *int, lo, hi int) func(*builder, string) error {
	return func(c *builder, s string) error {
		n, err := strconv.Atoi(s)
		if err != nil || n < lo || n > hi {
			return fmt.Errorf("%q is no whole number from %d to %d", s, lo, hi)
		}
		*field(c) = n
		return nil
	}
}

func durationFlag(field func(*builder) *time.Duration) func(*builder, string) error {
	return func(c *builder, s string) error {
		d, err := time.ParseDuration(s)
		if err != nil {
			return fmt.Errorf("%q is no duration such as \"30s\"", s)
		}
		*field(c) = max(d, 0)
		return nil
	}
}

func (c *builder) addMeta(s string) error {
	key, val, _ := strings.Cut(s, ":")
	if key == "" {
		return fmt.Errorf("%q is not key:value", s)
	}
	if c.Node.Meta == nil {
		c.Node.Meta = map[string]string{}
	}
	c.Node.Meta[key] = val
	return nil
}

func (c *builder) setDisableHostNodeID(s string) error {
	on, err := strconv.ParseBool(s)
	if err == nil && !on {
		c.warnings = append(c.warnings, "has no effect: node IDs are always random here; -node-id gives another")
	}
	return err
}

// arguments is the parsed command line.
type arguments struct {
	dev         bool
	files       []configPath           // in the order given
	hcl         bool                   // files whose names do not say otherwise are HCL
	hclSnippets []string               // of -hcl
	beforeFiles []func(*builder) error // flags whose entries come before those of files
	afterFiles  []func(*builder) error // all other flags

	warnings []string // of flags that have no effect
}

// configPath is a -config-file or a -config-dir.
type configPath struct {
	name  string
	isDir bool
}

// parseArgs parses the command line. The error is flag.ErrHelp if -h was given.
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
		return nil, fmt.Errorf("command line: %s%s; -h lists the flags", redact.Strict(err.Error()), similarFlag(err.Error()))
	}
	if fs.NArg() > 0 {
		stray, i := strconv.Quote(fs.Arg(0)), len(args)-fs.NArg()
		if redact.LooksSecret(fs.Arg(0)) || !isHarmless(fs.Arg(0)) || i > 0 && redact.IsSecretName(strings.TrimSuffix(args[i-1], "=")) {
			stray = fmt.Sprintf("argument %d", i+1) // it may be a secret that has lost its flag
		}
		return nil, fmt.Errorf("command line: %s is not a flag; flags begin with - and stand before anything else", stray)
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
			a.hcl = s == "hcl"
			return nil
		}
		if err := o.set(&builder{}, s); err != nil { // try it now, so that the error names the flag
			return err
		}
		steps := &a.afterFiles
		if slices.Contains([]string{"recursor", "retry-join", "retry-join-wan"}, o.names[0]) { // the lists whose order matters
			steps = &a.beforeFiles
		}
		*steps = append(*steps, func(c *builder) error {
			before := len(c.warnings)
			err := o.set(c, s)
			for i := range c.warnings[before:] {
				c.warnings[before+i] = "-" + name + ": " + c.warnings[before+i]
			}
			return err
		})
		return nil
	}
	if o.arg == "" {
		fs.BoolFunc(name, o.help, handle)
	} else {
		fs.Func(name, o.help, handle)
	}
}

// unsupported warns that a flag of Consul has no effect here.
func (a *arguments) unsupported(name, reason string) func(string) error {
	return func(string) error {
		a.warnings = append(a.warnings, fmt.Sprintf("-%s has no effect: %s", name, reason))
		return nil
	}
}

// similarFlag suggests the flag that is most similar to the unknown one in an
// error message.
func similarFlag(message string) string {
	name, ok := strings.CutPrefix(message, "flag provided but not defined: -")
	if !ok {
		return ""
	}
	known := table{}
	for _, g := range flagGroups {
		for _, o := range g.options {
			known[o.names[0]] = setting{}
		}
	}
	return strings.ReplaceAll(didYouMean(name, known), `"`, "")
}

// Usage writes the help text of the agent command.
func Usage(w io.Writer) {
	fmt.Fprint(w, `Usage: praetor agent [flags]

Runs an agent: one on every host of a datacenter. Three or five of them are
servers, which keep the data; the others are clients, which watch over the
services of their host and pass questions on.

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
