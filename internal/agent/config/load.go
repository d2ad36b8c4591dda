package config

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"praetor/catalog"
	"praetor/internal/datadir"
	"praetor/internal/lib/redact"
	"praetor/internal/lib/textfile"
	"praetor/internal/state"
	"praetor/kv"
	"praetor/swim"
)

// Environment gives Load access to the machine. Tests can provide their own.
type Environment struct {
	Hostname   func() (string, error)
	Interfaces func() ([]Interface, error)
	LookupHost func(name string) ([]string, error) // nil to accept only IP addresses
	// the configuration is for another machine, whose interfaces are unknown
	OtherMachine bool
	ReadFile     func(name string) ([]byte, error)   // reads at most maxFileSize+1 bytes
	ReadDir      func(name string) ([]string, error) // sorted names of the files in a directory
}

// UnknownDir is the data directory used when [Environment.OtherMachine] is set and the
// configuration specifies none. The agent usually gets its data directory from the
// command line.
const UnknownDir = "(unknown)"

// OS returns the environment of this machine.
func OS() Environment {
	return Environment{
		Hostname: os.Hostname, Interfaces: osInterfaces, LookupHost: net.LookupHost,
		ReadFile: readFile, ReadDir: readDir,
	}
}

func readFile(name string) ([]byte, error) { return textfile.ReadAtMost(name, maxFileSize+1) }

func readDir(name string) ([]string, error) {
	entries, err := os.ReadDir(name)
	var names []string
	for _, e := range entries {
		if !e.IsDir() {
			names = append(names, e.Name())
		}
	}
	return names, err
}

func osInterfaces() ([]Interface, error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	// Only Linux has this file, in which the default route has the destination
	// 00000000. On other systems, no interface is marked as the default.
	routes, _ := os.ReadFile("/proc/net/route")
	var out []Interface
	for _, i := range all {
		addrs, err := i.Addrs()
		if err != nil {
			return nil, err
		}
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				out = append(out, Interface{
					i.Name, p, i.Flags, strings.Contains(string(routes), "\n"+i.Name+"\t00000000\t"),
				})
			}
		}
	}
	return out, nil
}

// Load builds the configuration from args, which exclude the program and command names,
// and from the files that args name. Each warning is one line about a setting that is
// ineffective or dangerous. The error is flag.ErrHelp for -h. Any other error describes
// the problem and its location, and may list several problems in one file. Warnings and
// errors never contain secrets.
func Load(args []string, env Environment) (*Config, []string, error) {
	c, warnings, err := load(args, env)
	for i, w := range warnings {
		warnings[i] = redact.Text(w)
	}
	if fileErr := new(*Error); !errors.As(err, fileErr) {
		// an *Error is already redacted, and its caret must stay aligned
		err = redact.Error(err)
	}
	return c, warnings, err
}

func load(args []string, env Environment) (*Config, []string, error) {
	a, err := parseArgs(args)
	if err != nil {
		return nil, nil, err
	}
	b := defaults()
	if a.dev {
		b.applyDevDefaults()
	}
	for _, apply := range a.beforeFiles {
		apply(b)
	}
	warnings, err := b.readFiles(a.files, a.defaultHCL, env)
	warnings = append(a.warnings, warnings...)
	if err != nil {
		return nil, warnings, err
	}
	for _, apply := range a.afterFiles {
		apply(b)
	}
	for _, text := range a.hclSnippets {
		w, err := b.merge("-hcl", true, []byte(text))
		if warnings = append(warnings, w...); err != nil {
			return nil, warnings, err
		}
	}
	if env.OtherMachine && b.Storage.Dir == "" {
		b.Storage.Dir = UnknownDir
	}
	warnings = append(warnings, b.warnings...)
	more, err := b.finish(env)
	return &b.Config, append(warnings, more...), err
}

// defaults returns the configuration without any files or flags.
func defaults() *builder {
	return &builder{
		Config: Config{
			Node:  Node{Datacenter: "dc1"},
			Ports: Ports{Server: 8300, SerfLAN: 8301, SerfWAN: 8302, HTTP: 8500, HTTPS: -1, DNS: 8600},
			Join: Join{
				Interval: 30 * time.Second, IntervalWAN: 30 * time.Second,
				ReapAfterLAN: swim.DefaultLAN().ReapAfter, ReapAfterWAN: swim.DefaultWAN().ReapAfter,
			},
			Autopilot: Autopilot{AutopilotConfig: state.DefaultAutopilot},
			History:   defaultHistory(),
			Encrypt:   Encrypt{VerifyIncoming: true, VerifyOutgoing: true},
			GossipLAN: gossipOf(swim.DefaultLAN()), GossipWAN: gossipOf(swim.DefaultWAN()),
			Raft: Raft{
				Heartbeat: 50 * time.Millisecond, ElectionMin: 250 * time.Millisecond,
				ElectionMax: 500 * time.Millisecond, LeaderWait: 7 * time.Second,
				SnapshotThreshold: 16384, SnapshotInterval: 30 * time.Second, TrailingLogs: 10000,
			},
			Limits: Limits{
				HTTPConns: 200, BlockingQueries: 50000, KVValueBytes: kv.DefaultMaxValue,
				TxnBodyBytes: kv.DefaultMaxValue, Rate: Rate{Mode: "disabled", Read: -1, Write: -1},
				SessionTTLMin: 10 * time.Second,
			},
			HTTP:      HTTP{UseCache: true, MaxHeaderBytes: 64 << 10},
			Checks:    Checks{OutputDelay: 5 * time.Minute, OutputMax: catalog.MaxOutput},
			Log:       Log{Level: slog.LevelInfo},
			Telemetry: Telemetry{Prefix: "consul", FilterDefault: true},
			DNS: DNS{
				Domain: "consul", AllowStale: true, MaxStale: 10 * 365 * 24 * time.Hour,
				UDPLimit: 3, OfferTCP: true, NodeMetaTXT: true,
				SOA: SOA{Refresh: 3600, Retry: 600, Expire: 86400}, Recursors: Recursors{Timeout: 2 * time.Second},
			},
		},
		bind: "0.0.0.0", clientAddr: "127.0.0.1", raftMultiplier: 1, syslogFacility: "LOCAL0",
	}
}

// applyDevDefaults sets the defaults for -dev. Files and flags override them.
func (b *builder) applyDevDefaults() {
	b.Storage.InMemory = true
	b.Server.Enabled, b.bootstrap = true, true
	b.bind, b.clientAddr = "127.0.0.1", "127.0.0.1"
	b.Log.Level = slog.LevelDebug
	b.HTTP.UI.Enabled = true
}

// readFiles merges the files in command-line order.
func (b *builder) readFiles(paths []configPath, isHCL bool, env Environment) (warnings []string, err error) {
	for _, p := range paths {
		var w []string
		if !p.isDir {
			w, err = b.readFile(p.name, isHCL, env)
		}
		if p.isDir || errors.Is(err, syscall.EISDIR) {
			w, err = b.readDir(p.name, isHCL, env)
		}
		warnings = append(warnings, w...)
		if err != nil {
			return warnings, err
		}
	}
	return warnings, nil
}

// readDir merges the files in a directory. As in Consul, -config-dir may name a file,
// and -config-file a directory.
func (b *builder) readDir(dir string, isHCL bool, env Environment) (warnings []string, err error) {
	names, err := env.ReadDir(dir)
	if errors.Is(err, syscall.ENOTDIR) {
		return b.readFile(dir, isHCL, env)
	}
	if err != nil {
		return nil, fmt.Errorf("-config-dir: %w", err)
	}
	for _, base := range slices.Sorted(slices.Values(names)) {
		name := filepath.Join(dir, base)
		if ext := extension(name); ext != ".json" && ext != ".hcl" || b.isStateFile(name, env) {
			continue
		}
		if filepath.Ext(name) != extension(name) {
			warnings = append(warnings, fmt.Sprintf("%s is ignored, as in Consul: its name must end in %s",
				name, extension(name)))
			continue
		}
		w, err := b.readFile(name, isHCL, env)
		warnings = append(warnings, w...)
		if err != nil {
			return warnings, err
		}
	}
	return warnings, nil
}

func (b *builder) readFile(name string, isHCL bool, env Environment) ([]string, error) {
	text, err := env.ReadFile(name)
	if err != nil {
		return nil, fmt.Errorf("-config-file: %w", err)
	}
	if datadir.IsJSONFile(filepath.Base(name)) {
		b.stateNameClashes = append(b.stateNameClashes, name)
	}
	return b.merge(name, isHCL || extension(name) == ".hcl", text)
}

// merge adds the settings of one file.
func (b *builder) merge(name string, isHCL bool, text []byte) ([]string, error) {
	text, err := textfile.ToUTF8(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return []string{name + " is empty"}, nil
	}
	src := source{name, text}
	v, err := src.parse(isHCL)
	if err != nil {
		return nil, err
	}
	d := decoder{source: src}
	d.object(v, b.keys())
	return d.warnings, errors.Join(d.errs...)
}
