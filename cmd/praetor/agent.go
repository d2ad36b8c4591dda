package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	"praetor/internal/agent"
	"praetor/internal/agent/config"
	"praetor/internal/agent/telemetry"
	"praetor/internal/lib/redact"
	"praetor/internal/server"
)

// agentCommand runs an agent. It parses its own options, because they are
// settings of the configuration files too (see runAgent).
var agentCommand = command{
	name:     "agent",
	usage:    "[options]",
	synopsis: "run an agent",
	runRaw: func(ctx context.Context, args []string, s streams) int {
		return runAgent(ctx, args, s.stdout, s.stderr)
	},
}

// leaveTimeout bounds how long an agent takes to leave the cluster.
const leaveTimeout = 10 * time.Second

// runAgent runs an agent until it is told to stop.
func runAgent(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	files := &configFiles{args: args}
	cfg, warnings, err := files.load()
	if errors.Is(err, flag.ErrHelp) {
		config.Usage(stdout)
		return exitOK
	}
	if err != nil {
		fmt.Fprintf(stderr, "praetor agent: %v\n", err)
		return exitFailed
	}
	log, level, reopen, err := newLog(cfg.Log, stderr)
	if err != nil {
		fmt.Fprintf(stderr, "praetor agent: %v\n", err)
		return exitFailed
	}
	for _, w := range warnings {
		log.Warn("agent: " + w)
	}
	manager := findSystemd()
	signals := make(chan os.Signal, 4) // a signal may come before the agent is up
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer signal.Stop(signals)
	// When the reader of the log is gone, for example after a restart of
	// journald, a write to the log must return an error and not end the agent.
	// signal.Ignore would not do, because script checks would inherit it.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	adoptsOrphans = false // a watch must not wait for the children of a check
	apiPipe := newPipe()
	watches := &watches{log: log, agent: apiPipe.clientConfig()}
	defer watches.update(nil)
	var initialWatches sync.Once
	files.setActiveTLS(cfg.TLS)
	a, err := agent.Start(agent.Options{
		Config: cfg, Version: build, Log: log, Listener: apiPipe,
		Reload: func() (*config.Config, []string, error) {
			if err := reopen(); err != nil {
				log.Warn("agent: the log goes on in the old file", "error", err)
			}
			return files.load()
		},
		Reloaded: func(next *config.Config) {
			initialWatches.Do(func() {}) // the watches of the start must not replace these
			level.Set(next.Log.Level)
			files.setActiveTLS(next.TLS)
			watches.update(next.Watches)
		},
	})
	if err != nil {
		fmt.Fprintf(stderr, "praetor agent: %v\n", redact.Error(err))
		return exitFailed
	}
	defer writePID(cfg.Storage.PIDFile, log)()
	printBanner(stdout, cfg, a)
	// The agent answers requests now. Do not wait until it has joined: when a
	// whole cluster starts, each server would wait for the others until systemd
	// ends it.
	manager.notify(log, systemdReady)
	initialWatches.Do(func() { watches.update(cfg.Watches) })
	if cfg.Statsd.Address != "" {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		ticker := time.NewTicker(statsdInterval)
		defer ticker.Stop()
		clientConfig := apiPipe.clientConfig()
		clientConfig.Token = a.InternalToken()
		go reportToStatsd(ctx, cfg.Statsd, cfg.Node.Name, clientConfig, ticker.C, log)
	}
	return supervise(ctx, cfg, files, a, manager, log, signals, stderr)
}

// supervise waits for a signal, or until the agent ends by itself. Meanwhile it polls
// the files, if auto_reload_config is on.
func supervise(ctx context.Context, cfg *config.Config, files *configFiles, a *agent.Agent, manager systemd, log *slog.Logger, signals <-chan os.Signal, stderr io.Writer) int {
	var poll <-chan time.Time
	if cfg.AutoReload {
		poll = time.Tick(filePollInterval)
	}
	for {
		select {
		case <-poll:
			if files.hasStableChange() {
				log.Info("agent: reloading, because configuration or TLS files have changed")
				a.AutoReload(ctx) // reports its own failure
			}
		case s := <-signals:
			if s == syscall.SIGHUP {
				manager.notify(log, systemdReloading, reloadTime())
				a.Reload(ctx) // reports its own failure
				manager.notify(log, systemdReady)
				continue
			}
			manager.notify(log, systemdStopping)
			leave := cfg.Leave.OnInterrupt
			if s == syscall.SIGTERM {
				leave = cfg.Leave.OnTerminate
			}
			log.Info("agent: signal received", "signal", s.String(), "leaves", leave)
			return stopAgent(a, leave, log, signals)
		case <-ctx.Done():
			manager.notify(log, systemdStopping)
			return stopAgent(a, false, log, signals)
		case <-a.Leaving():
			manager.notify(log, systemdStopping)
			log.Info("agent: has left, as it was asked to, and stops")
			a.Stop()
			return exitOK
		case err := <-a.Failed():
			manager.notify(log, systemdStopping)
			log.Error("agent: cannot go on", "error", err)
			fmt.Fprintf(stderr, "praetor agent: %v\n", err)
			a.Stop()
			return exitFailed
		}
	}
}

// stopAgent stops the agent. If leave is true, the agent first leaves the cluster;
// another signal interrupts that. It stops in any case. A server that the
// others need does not leave: it stays a member, like a failed one, and can
// come back.
func stopAgent(a *agent.Agent, leave bool, log *slog.Logger, signals <-chan os.Signal) int {
	if leave {
		ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
		go func() {
			select {
			case <-signals:
				cancel()
			case <-ctx.Done():
			}
		}()
		if err := a.LeaveRaft(ctx, server.SignalLeaveTimeout); err != nil {
			log.Warn("agent: stops without leaving, and is still a member of the cluster: start it again, or take it out with 'praetor operator raft remove-peer'", "reason", err)
		} else if err := a.Leave(ctx); err != nil {
			log.Warn("agent: stops without having left", "error", err)
		} else {
			log.Info("agent: has left the cluster")
		}
		cancel()
	}
	a.Stop()
	log.Info("agent: stopped")
	return exitOK
}

// newLog returns the agent's log, its level, which a reload may change, and a
// function that opens the log file again after another program has moved it.
func newLog(c config.Log, stderr io.Writer) (log *slog.Logger, level *slog.LevelVar, reopen func() error, err error) {
	w, reopen := stderr, func() error { return nil }
	if c.File != "" {
		f, err := openLogFile(c)
		if err != nil {
			return nil, nil, nil, err
		}
		w, reopen = f, f.reopen
	}
	level = new(slog.LevelVar)
	level.Set(c.Level)
	h := logHandler(w, c.JSON, level)
	if c.Syslog == "" {
		return slog.New(h), level, reopen, nil
	}
	syslogOutput, err := newSyslog("", "", c.Syslog, c.JSON, level)
	if err != nil { // the agent is worth more than this copy of its log
		slog.New(h).Warn("agent: nothing goes to syslog", "error", err)
		return slog.New(h), level, reopen, nil
	}
	return slog.New(slog.NewMultiHandler(h, syslogOutput)), level, reopen, nil
}

// logHandler writes the lines of the log, one with each call of w.Write.
func logHandler(w io.Writer, json bool, level slog.Leveler) slog.Handler {
	if json {
		return redact.Handler(telemetry.NewLogJSON(w, level))
	}
	return redact.Handler(slog.NewTextHandler(w, &slog.HandlerOptions{Level: level}))
}

// writePID writes the process ID to a file, if one is configured, and returns a
// function that removes the file.
func writePID(path string, log *slog.Logger) (remove func()) {
	if path == "" {
		return func() {}
	}
	if err := os.WriteFile(path, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o644); err != nil {
		log.Warn("agent: cannot write the PID file", "error", err)
		return func() {}
	}
	return func() { os.Remove(path) }
}

// printBanner prints the most important settings. It uses a single write, so that no
// log line comes between.
func printBanner(out io.Writer, cfg *config.Config, a *agent.Agent) {
	w := new(bytes.Buffer)
	defer func() { out.Write(w.Bytes()) }()
	mode := "client"
	if cfg.Server.Enabled {
		mode = "server"
	}
	if cfg.Storage.Memory {
		mode += " (all in memory: for development only)"
	}
	fmt.Fprintf(w, "==> Praetor agent running!\n")
	row := func(k string, v any) { fmt.Fprintf(w, "%14s: %v\n", k, v) }
	row("Version", version)
	row("Node name", cfg.Node.Name)
	row("Node ID", a.ID())
	row("Datacenter", cfg.Node.Datacenter)
	row("Mode", mode)
	row("HTTP", httpAddresses(cfg))
	row("DNS", cfg.DNSListen())
	row("Gossip", fmt.Sprintf("%v:%d", cfg.Addresses.Advertise, cfg.Ports.SerfLAN))
	row("Encrypted", a.Encrypted())
	if cfg.Server.Enabled {
		row("Server port", fmt.Sprintf("%v:%d", cfg.Addresses.Advertise, cfg.Ports.Server))
	}
	fmt.Fprintln(w)
}

// httpAddresses returns the addresses and unix sockets of the HTTP API.
func httpAddresses(cfg *config.Config) []string {
	var addrs []string
	for _, a := range cfg.HTTPListen() {
		addrs = append(addrs, a.String())
	}
	for _, a := range cfg.HTTPSListen() {
		addrs = append(addrs, "https://"+a.String())
	}
	for _, path := range cfg.Sockets.HTTP {
		addrs = append(addrs, "unix://"+path)
	}
	return addrs
}
