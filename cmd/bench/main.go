package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"
)

// bench holds the settings and state of one run.
type bench struct {
	conns     int
	watchers  int
	waiters   int // for -only waiters
	keys      int // for -only large
	valueSize int // value size in bytes, for -only large
	services  int // for -only services
	agents    int // for -only storm
	scaleSize int // for -only scale
	rounds    int
	durations phaseDurations
	idleTime  time.Duration // idle time after the soak test
	targets   []target
	cluster   *cluster // nil if no cluster was started
	figures   []figure // recorded by a custom workload
	lastStep  string   // name of its latest step
	out       io.Writer
}

// options holds the command-line options that select what to run.
type options struct {
	addr, dns, pids, only, program string
	against, roles                 string
	start, bare, secure, asJSON    bool
	extraArgs                      []string // unexpected positional arguments
}

func main() {
	if len(os.Args) > 1 {
		switch os.Args[1] {
		case bareCommand:
			exit(serveBare(os.Args[2], os.Args[3]))
		case holdCommand:
			exit(holdQueries(os.Args[2:]))
		}
	}
	b, o := parseFlags()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	exit(b.run(ctx, o))
}

func exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// comparisonDefaults holds the defaults of -against: short rounds, so that the programs
// see the same background load.
var comparisonDefaults = []string{
	"-rounds=3", "-for=1s", "-warmup=200ms", "-targets=leader,client,cached", "-only=kv-put,kv-get,health,dns-a",
}

func parseFlags() (*bench, options) {
	b, o := &bench{out: os.Stdout}, options{}
	flag.StringVar(&o.addr, "addr", "", "`HOST:PORT` of the agents to measure, separated by commas")
	flag.StringVar(&o.dns, "dns", "", "`HOST:PORT` of their DNS servers, in the same order")
	flag.StringVar(&o.pids,
		"pids", "", "`PID` of their processes if they run on this host, in the same order, to report their CPU time")
	flag.BoolVar(&o.start, "start", false, "start three servers and a client, and measure them and the bare handlers")
	flag.StringVar(&o.program, "program", "", "praetor binary `FILE` to start; built from source by default")
	flag.StringVar(&o.against,
		"against", "", "compare with these `PROGRAMS`, separated by commas: a praetor, consul or etcd binary, a git revision, bare, or open (the same binary without -secure);\n"+
			"implies -start, and changes the defaults to "+strings.Join(comparisonDefaults, " "))
	flag.BoolVar(&o.secure, "secure", false, "start clusters with tokens, mutual TLS between agents and a gossip key")
	flag.StringVar(&o.roles, "targets", strings.Join(defaultRoles, ","),
		"measure at these `AGENTS` of a started cluster: leader, follower, client, cached (a client with dns_config.use_cache; DNS only)")
	flag.StringVar(&bindAddr, "bind", bindAddr, "loopback `ADDRESS` on which started programs listen")
	flag.BoolVar(&o.bare, "bare", false, "measure bare net/http and miekg/dns handlers too")
	flag.StringVar(&o.only,
		"only", "", "run only these `WORKLOADS`, separated by commas; default: all except waiters, soak, large, scale, services and storm")
	flag.BoolVar(&o.asJSON, "json", false, "print JSON; times are in microseconds")
	flag.IntVar(&b.conns, "conns", 64, "number of concurrent connections")
	flag.IntVar(&b.watchers, "watchers", 5000, "number of watchers in the fanout workload")
	flag.IntVar(&b.waiters, "n", 50000, "number of blocking queries in the waiters workload")
	flag.IntVar(&b.keys, "keys", 1_000_000, "number of keys in the large workload")
	flag.IntVar(&b.valueSize, "value", 100, "value size in bytes in the large workload")
	flag.IntVar(&b.services, "services", 8000, "number of services in the services workload")
	flag.IntVar(&b.scaleSize, "size", 10000,
		"number of keys at the start of the scale workload; nodes, sessions and watchers are in proportion")
	flag.IntVar(&b.agents, "agents", 5000, "number of agents in the storm workload")
	flag.IntVar(&b.rounds, "rounds", 1, "number of times to measure each target")
	flag.DurationVar(&b.durations.warmup, "warmup", 2*time.Second, "warm-up time before each measurement")
	flag.DurationVar(&b.durations.measure, "for", 5*time.Second, "duration of each measurement, or of the soak test")
	flag.DurationVar(&b.idleTime, "rest", 0,
		"idle time between the soak test and the final report; tombstones last for 15 minutes")
	flag.Usage = usage
	flag.Parse()
	o.extraArgs = flag.Args()
	if o.against != "" {
		defaults := comparisonDefaults
		if customWorkloads[o.only] != nil {
			defaults = nil // these take minutes for one round
		}
		// Parse again, so that the command line overrides the defaults.
		flag.CommandLine.Parse(slices.Concat(defaults, os.Args[1:]))
	}
	return b, o
}

func usage() {
	fmt.Fprintln(flag.CommandLine.Output(),
		"bench benchmarks agents that serve Consul's HTTP API and DNS.\n\nWorkloads:")
	for _, w := range workloads {
		fmt.Fprintf(flag.CommandLine.Output(), "  %-18s %s\n", w.name, w.description)
	}
	fmt.Fprint(flag.CommandLine.Output(),
		"  waiters            memory and goroutines of -n blocking queries, and their effect on writes\n"+
			"  soak               short-lived clients that watch, write and register, for the duration set by -for\n"+
			"  large              save, delete and restore -keys keys and copy them to a new server, under write load\n"+
			"  scale              cost of requests with small results, before and after the state grows tenfold from -size keys\n"+
			"  services           register -services services, each with a check, on one agent\n"+
			"  storm              restart -agents simulated agents simultaneously, under write load\n\n"+
			"  bench -start                       run the default workloads on a new cluster\n"+
			"  bench -against HEAD~1,consul       compare with another revision and with Consul\n"+
			"  bench -secure -against open        measure the cost of tokens and TLS\n"+
			"  bench -addr 10.0.0.1:8500,10.0.0.2:8500 -only kv-put,kv-get -rounds 3\n\nOptions:\n")
	flag.PrintDefaults()
}

// progress prints a line to standard error.
func progress(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) }

func splitList(s string) []string {
	return strings.FieldsFunc(s, func(r rune) bool { return r == ',' })
}

// check rejects invalid options before anything is built or started.
func (b *bench) check(o options) error {
	switch start := o.start || o.against != ""; {
	case len(o.extraArgs) > 0:
		return fmt.Errorf("unexpected arguments: %s; run with -h for usage", strings.Join(o.extraArgs, " "))
	case o.addr != "" && (start || o.secure):
		return errors.New("-addr cannot be combined with -start, -against or -secure")
	case o.addr == "" && !start:
		return errors.New("no target to measure: use -start, -against or -addr; run with -h for usage")
	case b.rounds < 1 || b.conns < 1 || b.durations.measure <= 0:
		return errors.New("-rounds, -conns and -for must be positive")
	case !net.ParseIP(bindAddr).To4().IsLoopback():
		return fmt.Errorf("-bind: %q is not an IPv4 loopback address", bindAddr)
	}
	for role := range strings.SplitSeq(o.roles, ",") {
		if role != "cached" && !slices.Contains(defaultRoles, role) {
			return fmt.Errorf("-targets: unknown target %q; use leader, follower, client or cached", role)
		}
	}
	if customWorkloads[o.only] != nil {
		return nil
	}
	_, err := selectWorkloads(o.only)
	return err
}

func (b *bench) run(ctx context.Context, o options) error {
	if err := b.check(o); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "praetor-bench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	var programs []program
	if o.addr == "" {
		programs, err = findPrograms(ctx, o, dir)
	} else if b.targets, err = resolveTargets(kindPraetor, splitList(o.addr), splitList(o.dns)); err == nil {
		err = addPIDs(b.targets, splitList(o.pids))
	}
	if err != nil {
		return err
	}
	if custom := customWorkloads[o.only]; custom != nil {
		return b.runCustom(ctx, o, programs, custom)
	}
	if (o.bare || o.start && o.against == "") && !slices.Contains(splitList(o.against), "bare") {
		programs = append(programs, program{name: "bare", kind: kindBare})
	}
	stop, err := b.start(ctx, programs, splitList(o.roles))
	defer stop()
	if err != nil {
		return err
	}
	chosen, _ := selectWorkloads(o.only) // already checked
	rows, err := b.measure(ctx, chosen)
	if o.asJSON {
		return errors.Join(err, writeJSON(b.out, rows))
	}
	writeTable(b.out, rows) // includes the rows completed before an error
	if o.against != "" {
		writeComparison(b.out, rows)
	}
	return err
}

// runCustom runs a workload that prints its own report.
func (b *bench) runCustom(
	ctx context.Context, o options, programs []program, custom func(context.Context, *bench) error,
) error {
	if o.against == "" {
		stop, err := b.start(ctx, programs, defaultRoles)
		defer stop()
		if err != nil {
			return err
		}
		return custom(ctx, b)
	}
	out := b.out
	if o.asJSON {
		b.out = os.Stderr
	}
	rows, err := b.compareCustom(ctx, programs, custom)
	if o.asJSON {
		return errors.Join(err, writeJSON(out, rows))
	}
	if len(rows) > 0 {
		writeFigures(out, programs, rows)
	}
	return err
}

// start starts the programs concurrently and adds their agents with the given roles to
// the targets. The caller must call stop, even after an error.
func (b *bench) start(ctx context.Context, programs []program, roles []string) (stop func(), err error) {
	clusters := make([]*cluster, len(programs))
	stop = func() {
		for _, c := range clusters {
			if c != nil {
				c.stop()
			}
		}
	}
	targets := make([][]target, len(programs))
	err = runWorkers(len(programs), func(i int) (err error) {
		p := programs[i]
		p.cached = slices.Contains(roles, "cached")
		progress("starting %s", p.name)
		if clusters[i], err = p.start(ctx); err == nil {
			targets[i], err = clusters[i].targets()
		}
		if err != nil {
			return fmt.Errorf("%s: %w", p.name, err)
		}
		return nil
	})
	if err != nil {
		return stop, err
	}
	// Order by role, so that the targets of a ratio are measured back to back.
	for _, role := range append(slices.Clone(roles), "bare") {
		for i, all := range targets {
			if j := slices.IndexFunc(all, func(t target) bool { return t.role == role }); j >= 0 {
				t := all[j]
				t.name, t.program, t.pids = role, programs[i].name, clusters[i].pids()
				t.baseline = i > 0 || role == "bare"
				b.targets = append(b.targets, t)
			}
		}
	}
	if len(programs) > 0 && programs[0].kind != kindBare {
		b.cluster = clusters[0]
		b.printIdleMemory()
	}
	return stop, nil
}

// printIdleMemory prints the memory usage of the idle agents.
func (b *bench) printIdleMemory() {
	for _, p := range b.cluster.agents {
		progress("%s idle: %.1f MiB resident", p.name, float64(residentBytes(p.PID()))/(1<<20))
	}
}

// measure runs the workloads in order, each against every target.
func (b *bench) measure(ctx context.Context, chosen []workload) (rows []row, err error) {
	for _, t := range b.targets {
		if t.kind == kindBare || t.kind == kindEtcd {
			continue
		}
		if err := populate(ctx, t); err != nil {
			return nil, fmt.Errorf("%s: %w", t, err)
		}
		defer func() {
			if e := cleanUp(t.http); err == nil {
				err = e
			}
		}()
	}
	for _, w := range chosen {
		progress("%s: %s", w.name, w.description)
		results, err := b.measureOne(ctx, w)
		if err == nil && b.cluster != nil {
			err = checkRoles(b.targets)
		}
		if err != nil {
			return rows, fmt.Errorf("%s: %w", w.name, err)
		}
		setRatios(results)
		rows = append(rows, results...)
	}
	return rows, nil
}
