package main

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"praetor/api/client"
	"praetor/internal/lib/redact"
	"praetor/internal/lib/slowlock"
)

var debugCommand = command{
	name:     "debug",
	synopsis: "capture agent diagnostics for a bug report",
	scope:    ownAgent,
	about: `
Monitors the agent for a period of time and saves an archive with its
configuration, host information, members, Raft peers, autopilot state, recent
log lines, debug log and periodic metrics. If the agent has enable_debug set,
Go profiles are included too. Press Ctrl-C to stop early and save what has
been captured so far.

    $ praetor debug -duration=1m -output=slow
    Recording n1 for 1m0s: agent, host, members, raft, metrics, logs, pprof
    Saved debug archive: slow.tar.gz

Secrets are redacted, but names, addresses and node metadata are not, so
review the archive before sharing it. index.json lists anything that could
not be captured.`,
	options: func(fs *flag.FlagSet) action {
		r := new(recording)
		fs.DurationVar(&r.duration, "duration", 2*time.Minute, "how long to record")
		fs.DurationVar(&r.interval, "interval", 30*time.Second, "time between captures of metrics and memory")
		fs.StringVar(&r.output, "output", "", "`name` of the archive (default: praetor-debug-TIME)")
		fs.BoolVar(&r.archive, "archive", true, "save a .tar.gz file; if false, save a directory")
		fs.Func("capture", "record only this `part`; may be repeated:\n"+
			strings.Join(debugParts, ", "), func(s string) error {
			if s == "cluster" { // the name used by older Consul versions
				s = "members"
			}
			if !slices.Contains(debugParts, s) {
				return errors.New("expected one of " + strings.Join(debugParts, ", "))
			}
			r.parts = append(r.parts, s)
			return nil
		})
		return r.record
	},
}

var debugParts = []string{"agent", "host", "members", "raft", "metrics", "logs", "pprof"}

const (
	debugTimeFormat   = "2006-01-02T15-04-05Z" // for file names; Windows does not allow colons
	debugExtraTimeout = time.Minute            // for responses due at the end of the recording
)

// recording saves an agent's responses in a directory. It continues after errors,
// because it is typically used on an unhealthy agent.
type recording struct {
	duration, interval time.Duration
	output             string
	archive            bool
	parts              []string

	client *client.Client
	dir    string

	mu      sync.Mutex
	missing []string // files that could not be captured, with their errors
}

func (r *recording) record(ctx context.Context, c *invocation) error {
	if r.duration < time.Second || r.interval < time.Second {
		return usageError("-duration and -interval must be at least 1s")
	}
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, r.duration+debugExtraTimeout)
	defer cancel()
	self, err := c.client.Agent.Self(ctx)
	if err != nil {
		return err
	}
	if r.parts == nil {
		r.parts = slices.Clone(debugParts)
	}
	dir := filepath.Clean(cmp.Or(strings.TrimSuffix(r.output, ".tar.gz"),
		"praetor-debug-"+time.Now().UTC().Format(debugTimeFormat)))
	if _, err := os.Lstat(dir + ".tar.gz"); err == nil && r.archive {
		return fmt.Errorf("%s.tar.gz already exists: choose a different -output", dir)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		return fmt.Errorf("%w: choose a different -output", err)
	}
	r.client, r.dir = c.client, dir
	if r.includes("pprof") && self.DebugConfig["EnableDebug"] != true {
		r.parts = slices.DeleteFunc(r.parts, func(p string) bool { return p == "pprof" })
		r.recordError("pprof", errors.New("enable_debug is not set on the agent"))
	}
	c.stdout.printf("Recording %s for %v: %s\n", self.Config.NodeName, r.duration, strings.Join(r.parts, ", "))
	r.run(ctx)
	r.saveJSON("index.json", map[string]any{
		"AgentVersion": self.Config.Version, "Duration": r.duration.String(), "Interval": r.interval.String(),
		"Targets": r.parts, "Missing": r.missing,
	}, nil)
	for _, m := range r.missing {
		c.stderr.println("Warning: not recorded: " + m)
	}
	if r.archive {
		if err := archiveDir(dir); err != nil {
			return fmt.Errorf("%w; the files are in %s", err, dir)
		}
		dir += ".tar.gz"
	}
	c.stdout.println("Saved debug archive: " + dir)
	return nil
}

func (r *recording) includes(part string) bool { return slices.Contains(r.parts, part) }

func (r *recording) run(ctx context.Context) {
	if r.includes("agent") {
		self, err := r.client.Agent.Self(ctx)
		r.saveJSON("agent.json", self, err)
	}
	if r.includes("host") {
		host, err := r.client.Agent.Host(ctx)
		r.saveJSON("host.json", host, err)
	}
	if r.includes("members") {
		for file, wan := range map[string]bool{"members.json": false, "members-wan.json": true} {
			members, err := r.client.Agent.Members(ctx, wan, "")
			r.saveJSON(file, members, err)
		}
	}
	recordingCtx, cancel := context.WithTimeout(ctx, r.duration)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	if r.includes("raft") { // in the background, because without a leader these are slow
		wg.Go(func() {
			peers, err := r.client.Operator.RaftConfiguration(ctx, true)
			r.saveJSON("raft.json", peers, err)
			state, err := r.client.Operator.State(ctx)
			r.saveJSON("autopilot.json", state, err)
		})
	}
	if r.includes("logs") {
		wg.Go(func() { r.recordError("agent.log", r.followLog(recordingCtx)) })
	}
	if r.includes("pprof") {
		wg.Go(func() { r.profile(ctx, "profile.prof", "profile", r.duration) })
		wg.Go(func() { r.profile(ctx, "trace.out", "trace", min(r.duration, r.interval)) }) // traces grow quickly
	}
	for r.includes("metrics") || r.includes("pprof") {
		r.sample(ctx, time.Now().UTC().Format(debugTimeFormat))
		if !slowlock.Sleep(recordingCtx, r.interval) {
			return
		}
	}
}

// sample captures the current metrics and profiles in subdir.
func (r *recording) sample(ctx context.Context, subdir string) {
	if r.includes("metrics") {
		m, err := r.client.Agent.Metrics(ctx)
		r.saveJSON(subdir+"/metrics.json", m, err)
	}
	if r.includes("pprof") {
		r.profile(ctx, subdir+"/heap.prof", "heap", 0)
		r.profile(ctx, subdir+"/goroutine.prof", "goroutine", 0)
	}
}

func (r *recording) followLog(ctx context.Context) error {
	f, err := os.Create(filepath.Join(r.dir, "agent.log"))
	if err != nil {
		return err
	}
	defer f.Close()
	if err := r.client.Agent.MonitorWithRecent(ctx, "debug", f); ctx.Err() == nil {
		return cmp.Or(err, errors.New("the agent closed the log stream"))
	}
	return nil
}

func (r *recording) profile(ctx context.Context, file, name string, d time.Duration) {
	b, err := r.client.Agent.Profile(ctx, name, int(d/time.Second))
	r.save(file, b, err)
}

func (r *recording) saveJSON(file string, v any, err error) {
	b, marshalErr := json.MarshalIndent(v, "", "\t")
	r.save(file, b, cmp.Or(err, marshalErr))
}

// save writes b to a file. If err is not nil, it records the error instead.
func (r *recording) save(file string, b []byte, err error) {
	if path := filepath.Join(r.dir, file); err == nil {
		err = cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, b, 0o600))
	}
	r.recordError(file, err)
}

func (r *recording) recordError(file string, err error) {
	if err != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.missing = append(r.missing, file+": "+redact.Text(err.Error()))
	}
}

// archiveDir replaces dir with the archive DIR.tar.gz.
func archiveDir(dir string) error {
	f, err := os.OpenFile(dir+".tar.gz", os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	zip := gzip.NewWriter(f)
	files := tar.NewWriter(zip)
	if err := cmp.Or(files.AddFS(os.DirFS(dir)), files.Close(), zip.Close(), f.Close()); err != nil {
		os.Remove(f.Name())
		return err
	}
	return os.RemoveAll(dir)
}
