package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/netip"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"praetor/api/client"
	"praetor/internal/agent"
	"praetor/internal/agent/config"
	"praetor/internal/agent/telemetry"
	"praetor/internal/lib/redact"
	"praetor/internal/server"
)

// agentCommand runs an agent. It parses its own flags, because they are also
// configuration file settings (see runAgent).
var agentCommand = command{
	name:     "agent",
	synopsis: "run an agent",
	runRaw:   runAgent,
}

// agentFailed prints err and returns the exit code.
func agentFailed(stderr output, err error) int {
	stderr.println("praetor agent:", escapeLines("", err.Error()))
	return exitFailed
}

// leaveTimeout limits how long an agent may take to leave the cluster.
const leaveTimeout = 10 * time.Second

// runAgent runs an agent until it is stopped, and returns the exit code.
func runAgent(ctx context.Context, args []string, s streams) int {
	files := &configFiles{args: args}
	cfg, warnings, err := files.load()
	if errors.Is(err, flag.ErrHelp) {
		config.Usage(s.stdout.raw)
		return exitOK
	}
	if err != nil {
		return agentFailed(s.stderr, err)
	}
	log, level, reopen, err := newLogger(cfg.Log, s.stderr.raw)
	if err != nil {
		return agentFailed(s.stderr, err)
	}
	slog.SetDefault(log) // packages without a logger report panics there
	for _, w := range warnings {
		log.Warn("agent: " + w)
	}
	notifier := findSystemd()
	signals := make(chan os.Signal, 4) // a signal may arrive before the agent is up
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer signal.Stop(signals)
	// If the log's reader goes away, for example when journald restarts, writing to the
	// log must return an error instead of killing the agent. signal.Ignore is not an
	// option, because script checks would inherit the ignored signal.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	// Disable reapOrphans. It waits for any child process, so a watch that called it
	// could consume the exit status of a script check.
	adoptsOrphans = false
	watches := &watchManager{log: log}
	defer watches.update(nil, nil)
	var initialWatches sync.Once
	files.activeTLS.Store(new(cfg.TLS))
	a, err := agent.Start(agent.Options{
		Config: cfg, Version: buildVersion, Log: log,
		Reload: func() (*config.Config, []string, error) {
			if err := reopen(); err != nil {
				log.Warn("agent: cannot reopen the log file; still writing to the old one", "error", err)
			}
			return files.load()
		},
		OnReload: func(a *agent.Agent, next *config.Config) {
			initialWatches.Do(func() {}) // keep the startup watches from replacing the reloaded ones
			level.Set(next.Log.Level)
			files.activeTLS.Store(new(next.TLS))
			watches.update(a, next.Watches)
		},
	})
	if err != nil {
		return agentFailed(s.stderr, redact.Error(err))
	}
	if path := cfg.Storage.PIDFile; path != "" {
		if err := os.WriteFile(path, fmt.Appendln(nil, os.Getpid()), 0o644); err != nil {
			log.Warn("agent: cannot write the PID file", "error", err)
		} else {
			defer os.Remove(path)
		}
	}
	printBanner(s.stdout.raw, cfg, a)
	// The agent is now serving requests. Report readiness without waiting for it to
	// join: when a whole cluster starts, each server would otherwise wait for the
	// others until systemd kills it.
	notifier.notify(log, systemdReady)
	initialWatches.Do(func() { watches.update(a, cfg.Watches) })
	for _, sink := range statsdSinks(cfg.Telemetry, cfg.Node.Name) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		go sink.run(ctx, ownClient(a, a.InternalToken()), time.Tick(statsdInterval), log)
	}
	return supervise(ctx, cfg, files, a, notifier, log, signals, s.stderr)
}

// ownClient returns the configuration of a client that reads from the agent in this process.
func ownClient(a *agent.Agent, token string) client.Config {
	return client.Config{Address: "localhost", Token: token, HTTPClient: &http.Client{Transport: a}}
}

// supervise waits for a signal or for the agent to exit on its own, and returns the
// exit code. If auto_reload_config is set, it also polls the files for changes.
func supervise(
	ctx context.Context, cfg *config.Config, files *configFiles, a *agent.Agent, notifier systemdSocket,
	log *slog.Logger, signals <-chan os.Signal, stderr output,
) int {
	var poll <-chan time.Time
	if cfg.AutoReload {
		poll = time.Tick(filePollInterval)
	}
	for {
		select {
		case <-poll:
			if files.hasStableChange() {
				log.Info("agent: configuration or TLS files changed; reloading")
				a.AutoReload(ctx) // logs any error itself
			}
		case s := <-signals:
			if s == syscall.SIGHUP {
				notifier.notify(log, systemdReloading, monotonicTimeLine())
				a.Reload(ctx) // logs any error itself
				notifier.notify(log, systemdReady)
				continue
			}
			notifier.notify(log, systemdStopping)
			leave := cfg.Leave.OnInterrupt
			if s == syscall.SIGTERM {
				leave = cfg.Leave.OnTerminate
			}
			log.Info("agent: signal received", "signal", s.String(), "graceful_leave", leave)
			return stopAgent(a, leave, log, signals)
		case <-ctx.Done():
			notifier.notify(log, systemdStopping)
			return stopAgent(a, false, log, signals)
		case <-a.Leaving():
			notifier.notify(log, systemdStopping)
			log.Info("agent: left the cluster as requested; stopping")
			a.Stop()
			return exitOK
		case err := <-a.Failed():
			notifier.notify(log, systemdStopping)
			log.Error("agent: fatal error", "error", err)
			defer a.Stop()
			return agentFailed(stderr, err)
		}
	}
}

// stopAgent stops the agent. If leave is true, the agent first tries to leave the
// cluster. A second signal aborts that attempt, and the agent stops even if the attempt
// fails. A server that is needed for quorum does not leave: it remains a member, like a
// failed server, and can rejoin later.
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
			log.Warn("agent: stopping without leaving; this server is still a member of the cluster: restart it, or remove it with 'praetor operator raft remove-peer'", "reason", err)
		} else if err := a.Leave(ctx); err != nil {
			log.Warn("agent: failed to leave the cluster; stopping anyway", "error", err)
		} else {
			log.Info("agent: left the cluster")
		}
		cancel()
	}
	a.Stop()
	log.Info("agent: stopped")
	return exitOK
}

// newLogger returns the agent's logger, its level (which a reload may change), and a
// function that reopens the log file after another program has rotated it.
func newLogger(
	c config.Log, stderr io.Writer,
) (log *slog.Logger, level *slog.LevelVar, reopen func() error, err error) {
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
	// An empty network and address select the local syslog daemon.
	syslogOutput, err := newSyslog("", "", c.Syslog, c.JSON, level)
	if err != nil { // not worth failing startup over
		slog.New(h).Warn("agent: cannot log to syslog", "error", err)
		return slog.New(h), level, reopen, nil
	}
	return slog.New(slog.NewMultiHandler(h, syslogOutput)), level, reopen, nil
}

// logHandler returns a handler that writes each log line with a single call to w.Write.
func logHandler(w io.Writer, json bool, level slog.Leveler) slog.Handler {
	if json {
		return redact.Handler(telemetry.NewLogJSON(w, level))
	}
	return redact.Handler(slog.NewTextHandler(w, &slog.HandlerOptions{Level: level}))
}

// printBanner prints the most important settings. It uses a single write so that log
// lines cannot be interleaved with it.
func printBanner(out io.Writer, cfg *config.Config, a *agent.Agent) {
	w := new(bytes.Buffer)
	defer func() { out.Write(w.Bytes()) }()
	mode := "client"
	if cfg.Server.Enabled {
		mode = "server"
	}
	if cfg.Storage.InMemory {
		mode += " (in-memory, for development only)"
	}
	fmt.Fprintf(w, "==> Praetor agent running!\n")
	row := func(k string, v any) { fmt.Fprintf(w, "%14s: %v\n", k, v) }
	row("Version", version)
	row("Node name", cfg.Node.Name)
	row("Node ID", a.ID())
	row("Datacenter", cfg.Node.Datacenter)
	row("Mode", mode)
	row("HTTP", httpAddresses(cfg))
	if url := webUIURL(cfg); url != "" {
		row("Web UI", url)
	}
	row("DNS", cfg.DNSListen())
	row("Gossip", fmt.Sprintf("%v:%d", cfg.Addresses.Advertise, cfg.Ports.SerfLAN))
	row("Encrypted", a.Encrypted())
	if cfg.Server.Enabled {
		row("Server port", fmt.Sprintf("%v:%d", cfg.Addresses.Advertise, cfg.Ports.Server))
	}
	fmt.Fprintln(w)
}

// webUIURL returns a URL of the web UI, or "" if a browser cannot open it.
func webUIURL(cfg *config.Config) string {
	scheme, addrs := "http", cfg.HTTPListen()
	if len(addrs) == 0 {
		scheme, addrs = "https", cfg.HTTPSListen()
	}
	if !cfg.HTTP.UI.Enabled || len(addrs) == 0 {
		return ""
	}
	addr := addrs[0]
	if addr.Addr().IsUnspecified() {
		addr = netip.AddrPortFrom(cfg.Addresses.Advertise, addr.Port())
	}
	return scheme + "://" + addr.String() + cmp.Or(cfg.HTTP.UI.Path, "/ui/")
}

// httpAddresses returns the addresses and Unix sockets on which the HTTP API listens.
func httpAddresses(cfg *config.Config) []string {
	return slices.Concat(
		mapToStrings(cfg.HTTPListen(), netip.AddrPort.String),
		mapToStrings(cfg.HTTPSListen(), func(a netip.AddrPort) string { return "https://" + a.String() }),
		mapToStrings(cfg.Sockets.HTTP, func(path string) string { return "unix://" + path }),
	)
}
