package main

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"praetor/internal/agent/config"
	"praetor/internal/dev/process"
)

// joinedContents returns the contents of the files in dir, joined by "|". They are
// sorted by name, so rotated files come first.
func joinedContents(t *testing.T, dir string) string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, string(b))
	}
	return strings.Join(out, "|")
}

func TestLogFileLimitsSizeAgeAndCount(t *testing.T) {
	dir := t.TempDir()
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	open := func() *logFile {
		l, err := openLogFile(config.Log{File: dir + "/", MaxBytes: 4, MaxAge: time.Hour, MaxFiles: 2})
		if err != nil {
			t.Fatal(err)
		}
		l.now, l.started = func() time.Time { return now }, now
		return l
	}
	l := open()
	for _, step := range []struct {
		after time.Duration
		line  string
		want  string
	}{
		{0, "aa", "aa"},
		{time.Minute, "bb", "aabb"},
		{time.Minute, "c", "aabb|c"},
		{time.Minute, "longer than the limit", "aabb|c|longer than the limit"},
		{time.Minute, "d", "c|longer than the limit|d"},
		{time.Hour, "e", "longer than the limit|d|e"},
	} {
		now = now.Add(step.after)
		if _, err := l.Write([]byte(step.line)); err != nil {
			t.Fatal(err)
		}
		// consul.log sorts after consul-TIME.log.
		if got := joinedContents(t, dir); got != step.want {
			t.Errorf("after %q: %s, want %s", step.line, got, step.want)
		}
	}
	if l := open(); l.size != 1 {
		t.Errorf("reopened file has %d bytes, want 1", l.size)
	}
}

// A log file's age carries over when the agent restarts.
func TestLogFileAgeSurvivesRestart(t *testing.T) {
	dir := t.TempDir()
	started := time.Now().Add(-time.Hour).Round(0)
	for _, name := range []string{fmt.Sprintf("consul-%d.log", started.UnixNano()), "consul-other.log", "consul.log"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	l, err := openLogFile(config.Log{File: dir})
	if err != nil {
		t.Fatal(err)
	}
	if !l.started.Equal(started) {
		t.Errorf("started = %v, want %v", l.started, started)
	}
}

func TestSyslogGetsEachLineWithItsSeverity(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	daemon, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer daemon.Close()
	h, err := newSyslog("unixgram", path, "LOCAL3", false, slog.LevelInfo)
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(h).With("pool", "wan")
	log.Debug("not sent")
	log.Info("joined")
	log.Error("lost")
	for _, want := range []string{"<158>", "<155>"} { // facility 19 times 8, plus the severity
		b := make([]byte, 1000)
		if err := daemon.SetReadDeadline(time.Now().Add(process.Timeout)); err != nil {
			t.Fatal(err)
		}
		n, err := daemon.Read(b)
		if line := string(b[:n]); err != nil || !strings.HasPrefix(line, want) || !strings.Contains(line, "pool=wan") {
			t.Errorf("got %q, %v, want %s", line, err, want)
		}
	}
}

func TestLogFileRotationReplacesMissingFile(t *testing.T) {
	dir := t.TempDir()
	l, err := openLogFile(config.Log{File: dir + "/", MaxBytes: 4})
	if err != nil {
		t.Fatal(err)
	}
	l.Write([]byte("old"))
	if err := os.Remove(l.path); err != nil {
		t.Skipf("this system cannot remove an open file: %v", err)
	}
	l.Write([]byte("new"))
	if got := joinedContents(t, dir); got != "new" {
		t.Errorf("log files contain %q, want %q", got, "new")
	}
}
