package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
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
	rounds    int
	durations phaseDurations
	idleTime  time.Duration // idle time after the soak test
	targets   []target
	cluster   *cluster // nil if no cluster was started
	out       io.Writer
}

// options holds the command-line options that select what to run.
type options struct {
	addr, dns, pids, only, program string
	start, bare, asJSON            bool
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

func parseFlags() (*bench, options) {
	b, o := &bench{out: os.Stdout}, options{}
	flag.StringVar(&o.addr, "addr", "", "`HOST:PORT` of the agents to measure, separated by commas")
	flag.StringVar(&o.dns, "dns", "", "`HOST:PORT` of their DNS servers, in the same order")
	flag.StringVar(&o.pids, "pids", "", "`PID` of their processes if they run on this host, in the same order, to report their CPU time")
	flag.BoolVar(&o.start, "start", false, "start three servers and a client, and measure them and the bare handlers")
	flag.StringVar(&o.program, "program", "", "praetor binary `FILE` to start; built from source by default")
	flag.BoolVar(&o.bare, "bare", false, "measure bare net/http and miekg/dns handlers too")
	flag.StringVar(&o.only, "only", "", "run only these `WORKLOADS`, separated by commas; default: all except waiters, soak, large, services and storm")
	flag.BoolVar(&o.asJSON, "json", false, "print JSON; times are in microseconds")
	flag.IntVar(&b.conns, "conns", 64, "number of concurrent connections")
	flag.IntVar(&b.watchers, "watchers", 5000, "number of watchers in the fanout workload")
	flag.IntVar(&b.waiters, "n", 50000, "number of blocking queries in the waiters workload")
	flag.IntVar(&b.keys, "keys", 1_000_000, "number of keys in the large workload")
	flag.IntVar(&b.valueSize, "value", 100, "value size in bytes in the large workload")
	flag.IntVar(&b.services, "services", 8000, "number of services in the services workload")
	flag.IntVar(&b.agents, "agents", 5000, "number of agents in the storm workload")
	flag.IntVar(&b.rounds, "rounds", 1, "number of times to measure each target")
	flag.DurationVar(&b.durations.warmup, "warmup", 2*time.Second, "warm-up time before each measurement")
	flag.DurationVar(&b.durations.measure, "for", 5*time.Second, "duration of each measurement, or of the soak test")
	flag.DurationVar(&b.idleTime, "rest", 0, "idle time between the soak test and the final report; tombstones last for 15 minutes")
	flag.Usage = usage
	flag.Parse()
	o.extraArgs = flag.Args()
	return b, o
}

func usage() {
	fmt.Fprintln(flag.CommandLine.Output(), "bench benchmarks agents that serve Consul's HTTP API and DNS.\n\nWorkloads:")
	for _, w := range workloads {
		fmt.Fprintf(flag.CommandLine.Output(), "  %-18s %s\n", w.name, w.description)
	}
	fmt.Fprint(flag.CommandLine.Output(), "  waiters            memory and goroutines of -n blocking queries, and their effect on writes\n"+
		"  soak               short-lived clients that watch, write and register, for the duration set by -for\n"+
		"  large              save, delete and restore -keys keys and copy them to a new server, under write load\n"+
		"  services           register -services services, each with a check, on one agent\n"+
		"  storm              restart -agents simulated agents simultaneously, under write load\n\n"+
		"  bench -start                       run the default workloads on a new cluster\n"+
		"  bench -addr 10.0.0.1:8500,10.0.0.2:8500 -only kv-put,kv-get -rounds 3\n\nOptions:\n")
	flag.PrintDefaults()
}

func (b *bench) run(ctx context.Context, o options) error {
	if err := b.findTargets(ctx, o); err != nil {
		return err
	}
	if b.cluster != nil {
		defer b.cluster.stop()
	}
	if custom := customWorkloads[o.only]; custom != nil {
		return custom(ctx, b)
	}
	chosen, err := selectWorkloads(o.only)
	if err != nil {
		return err
	}
	if o.bare || o.start {
		dir, err := os.MkdirTemp("", "praetor-bench-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		p, t, err := startBare(dir)
		if err != nil {
			return err
		}
		defer p.stop()
		b.targets = append(b.targets, t)
	}
	rows, err := b.measure(ctx, chosen)
	if o.asJSON {
		return errors.Join(err, writeJSON(b.out, rows))
	}
	writeTable(b.out, rows) // includes the rows completed before an error
	return err
}

// findTargets starts the cluster, or queries the agents at the given addresses for
// their roles.
func (b *bench) findTargets(ctx context.Context, o options) (err error) {
	split := func(s string) []string { return strings.FieldsFunc(s, func(r rune) bool { return r == ',' }) }
	switch {
	case len(o.extraArgs) > 0:
		return fmt.Errorf("unexpected arguments: %s; run with -h for usage", strings.Join(o.extraArgs, " "))
	case o.start && o.addr != "":
		return errors.New("-start and -addr are mutually exclusive")
	case o.start:
		if b.cluster, err = startCluster(ctx, o.program); err != nil {
			return err
		}
		b.printIdleMemory()
		if b.targets, err = b.cluster.targets(); err != nil {
			b.cluster.stop()
		}
	case o.addr != "":
		if b.targets, err = resolveTargets(split(o.addr), split(o.dns)); err == nil {
			err = addPIDs(b.targets, split(o.pids))
		}
	default:
		err = errors.New("no target to measure: use -start or -addr; run with -h for usage")
	}
	return err
}

// printIdleMemory prints the memory usage of the idle agents.
func (b *bench) printIdleMemory() {
	for i, pid := range b.cluster.pids() {
		name := fmt.Sprintf("server %d", i+1)
		if i == numServers {
			name = "client"
		}
		fmt.Fprintf(os.Stderr, "%s idle: %.1f MiB resident\n", name, float64(residentBytes(pid))/(1<<20))
	}
}

// measure runs the workloads in order, each against every target.
func (b *bench) measure(ctx context.Context, chosen []workload) (rows []row, err error) {
	for _, t := range b.targets {
		if t.role == "bare" {
			continue
		}
		if err := populate(t.http); err != nil {
			return nil, err
		}
		defer func() {
			if e := cleanUp(t.http); err == nil {
				err = e
			}
		}()
	}
	for _, w := range chosen {
		fmt.Fprintf(os.Stderr, "%s: %s\n", w.name, w.description)
		results, err := b.measureOne(ctx, w)
		if err != nil {
			return rows, fmt.Errorf("%s: %w", w.name, err)
		}
		setRatios(results)
		rows = append(rows, results...)
	}
	return rows, nil
}

func (b *bench) measureOne(ctx context.Context, w workload) (rows []row, err error) {
	samples := make([][]*sample, len(b.targets))
	settings := *b
	if w.conns > 0 {
		settings.conns = w.conns
	}
	for range b.rounds {
		for i, t := range b.targets {
			if t.role == "bare" && !w.bare {
				continue
			}
			s, err := w.run(ctx, &settings, t)
			if errors.Is(err, errSkip) {
				continue
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", t.name, err)
			}
			samples[i] = append(samples[i], s)
		}
	}
	for i, t := range b.targets {
		if len(samples[i]) > 0 {
			rows = append(rows, summarize(w, t, samples[i]))
		}
	}
	return rows, nil
}
