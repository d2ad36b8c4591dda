package main

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"

	"praetor/internal/agent"
	"praetor/internal/agent/config"
	"praetor/internal/lib/redact"
	"praetor/internal/localcatalog"
)

var validateCommand = command{
	name:     "validate",
	args:     "FILE_OR_DIRECTORY ...",
	synopsis: "check configuration files",
	about: `
Reads configuration files in the order given and runs the agent's startup
checks on the settings, certificates, gossip key and data directory. It does
not open ports or write files, so it is safe while the agent is running. Pass
all the files that the agent will use; only data_dir may be missing, since it
is often set on the command line.

    $ praetor validate /etc/praetor.d
    Configuration is valid!

    $ praetor validate broken.json
    Error! broken.json:3:13: ports.http: expected a number, found "8500"`,
	local: true,
	options: func(fs *flag.FlagSet) action {
		quiet := fs.Bool("quiet", false, "print nothing, not even warnings, if the configuration is valid")
		format := fs.String("config-format", "", "`format` of files without a known extension: json or hcl")
		return func(_ context.Context, c *invocation) error { return validate(c, *format, *quiet) }
	},
}

func validate(c *invocation, format string, quiet bool) error {
	if len(c.args) == 0 {
		return usageError("a file or directory is required")
	}
	var args []string
	if format != "" {
		args = append(args, "-config-format="+format)
	}
	for _, path := range c.args {
		info, err := os.Stat(path)
		switch {
		case err != nil:
			return err
		case info.IsDir():
			args = append(args, "-config-dir="+path)
		default:
			args = append(args, "-config-file="+path)
		}
	}
	// The files may be meant for another machine, so ignore this machine's addresses.
	env := config.OS()
	env.OtherMachine = true
	env.ReadFile = func(name string) ([]byte, error) {
		if info, err := os.Lstat(name); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
			return nil, fmt.Errorf("%s is a named pipe, and reading it could block forever: use a regular file", name)
		}
		return config.OS().ReadFile(name)
	}
	cfg, warnings, err := config.Load(args, env)
	if err == nil && cfg.Log.File != "" {
		_, err = logPath(cfg.Log.File)
	}
	if err == nil {
		err = redact.Error(agent.Check(cfg, slog.New(redact.Handler(warningCollector{&warnings}))))
	}
	if !quiet || err != nil {
		c.warn(warnings...)
	}
	if err != nil {
		return multilineError{err}
	}
	// An agent would start despite invalid definitions, but would not be able to use
	// them.
	if invalid := localcatalog.New(0, localcatalog.Config{}).ReplaceFileDefinitions(0,
		cfg.Definitions.Services, cfg.Definitions.Checks); len(invalid) > 0 {
		return fmt.Errorf("%w; definitions that the agent cannot use: %d", invalid[0], len(invalid))
	}
	if !quiet {
		c.stdout.println("Configuration is valid!")
	}
	return nil
}

// warningCollector is a slog.Handler that collects the warnings of agent.Check as
// lines.
type warningCollector struct{ lines *[]string }

func (w warningCollector) Enabled(_ context.Context, l slog.Level) bool { return l >= slog.LevelWarn }
func (w warningCollector) WithAttrs([]slog.Attr) slog.Handler           { return w }
func (w warningCollector) WithGroup(string) slog.Handler                { return w }

func (w warningCollector) Handle(_ context.Context, r slog.Record) error {
	line := strings.TrimPrefix(r.Message, "agent: ")
	for a := range r.Attrs {
		line += fmt.Sprintf(" %s=%q", a.Key, a.Value)
	}
	*w.lines = append(*w.lines, line)
	return nil
}
