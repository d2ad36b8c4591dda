//go:build unix

package main

import (
	"context"
	"fmt"
	"log/slog"
	"log/syslog"
	"sync"
)

// facilities maps syslog facility names to their codes.
var facilities = map[string]syslog.Priority{
	"AUTH": syslog.LOG_AUTH, "AUTHPRIV": syslog.LOG_AUTHPRIV, "CRON": syslog.LOG_CRON, "FTP": syslog.LOG_FTP,
	"KERN": syslog.LOG_KERN, "LPR": syslog.LOG_LPR, "MAIL": syslog.LOG_MAIL,
	"NEWS": syslog.LOG_NEWS, "UUCP": syslog.LOG_UUCP,
	"USER": syslog.LOG_USER, "DAEMON": syslog.LOG_DAEMON, "SYSLOG": syslog.LOG_SYSLOG,
	"LOCAL0": syslog.LOG_LOCAL0, "LOCAL1": syslog.LOG_LOCAL1, "LOCAL2": syslog.LOG_LOCAL2, "LOCAL3": syslog.LOG_LOCAL3,
	"LOCAL4": syslog.LOG_LOCAL4, "LOCAL5": syslog.LOG_LOCAL5, "LOCAL6": syslog.LOG_LOCAL6, "LOCAL7": syslog.LOG_LOCAL7,
}

// newSyslog returns a handler that logs to syslog. If network is empty, it connects to
// the local syslog daemon.
func newSyslog(network, address, facility string, json bool, level slog.Leveler) (slog.Handler, error) {
	w, err := syslog.Dial(network, address, facilities[facility]|syslog.LOG_INFO, "praetor")
	if err != nil {
		return nil, fmt.Errorf("syslog: %w", err)
	}
	out := &severityWriter{w: w}
	return &syslogHandler{logHandler(out, json, level), out}, nil
}

// syslogHandler passes each record's level to its severityWriter.
type syslogHandler struct {
	slog.Handler
	out *severityWriter
}

func (h *syslogHandler) Handle(ctx context.Context, r slog.Record) error {
	h.out.mu.Lock()
	defer h.out.mu.Unlock()
	h.out.level = r.Level
	return h.Handler.Handle(ctx, r)
}

func (h *syslogHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &syslogHandler{h.Handler.WithAttrs(attrs), h.out}
}

func (h *syslogHandler) WithGroup(name string) slog.Handler {
	return &syslogHandler{h.Handler.WithGroup(name), h.out}
}

// severityWriter sends each line to syslog with the severity that matches its level.
type severityWriter struct {
	w     *syslog.Writer
	mu    sync.Mutex // held while a line is formatted and sent
	level slog.Level // level of the current line
}

func (s *severityWriter) Write(line []byte) (int, error) {
	send := s.w.Debug
	switch {
	case s.level >= slog.LevelError:
		send = s.w.Err
	case s.level >= slog.LevelWarn:
		send = s.w.Warning
	case s.level >= slog.LevelInfo:
		send = s.w.Info
	}
	return len(line), send(string(line))
}
