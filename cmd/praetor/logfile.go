package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"praetor/internal/agent/config"
)

// logName is the name of the log in a folder, for which scripts look.
const logName = "consul.log"

// logFile is the file for the log. When it is too large or too old, it gets the
// time into its name, and a new one begins:
//
//	consul.log  consul-1765432100000000000.log  consul-1765345700000000000.log
//
// Other programs may move it too, and then tell the agent to open a new one.
type logFile struct {
	path     string
	maxBytes int64         // 0 means no limit
	maxAge   time.Duration // 0 means no limit
	keep     int           // old files; 0 means all, -1 none
	now      func() time.Time

	mu      sync.Mutex
	f       *os.File
	size    int64
	started time.Time
}

// logPath returns the file that log_file names, or an error if there can be no such file.
func logPath(path string) (string, error) {
	if info, err := os.Stat(path); strings.HasSuffix(path, "/") || err == nil && info.IsDir() {
		path = filepath.Join(path, logName)
	}
	if _, err := os.Stat(path); errors.Is(err, syscall.ENOTDIR) {
		return "", fmt.Errorf("log file: %w", err)
	}
	return path, nil
}

// openLogFile opens the log file that is configured.
func openLogFile(c config.Log) (*logFile, error) {
	path, err := logPath(c.File)
	if err != nil {
		return nil, err
	}
	l := &logFile{path: path, maxBytes: int64(c.MaxBytes), maxAge: c.MaxAge, keep: c.MaxFiles, now: time.Now}
	if err := os.MkdirAll(filepath.Dir(l.path), 0o750); err != nil {
		return nil, fmt.Errorf("log file: %w", err)
	}
	l.started = l.now()
	if old := l.rotatedFiles(); len(old) > 0 { // the agent may have been restarted since
		l.started = old[len(old)-1].at
	}
	return l, l.reopen()
}

// reopen opens the file with the log's name, which may be a new one. If that
// fails, the log continues in the old file.
func (l *logFile) reopen() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.open()
}

func (l *logFile) open() error {
	f, err := os.OpenFile(l.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return fmt.Errorf("log file: %w", err)
	}
	l.size = 0
	if info, err := f.Stat(); err == nil {
		l.size = info.Size()
	}
	if l.f != nil {
		l.f.Close()
	}
	l.f = f
	return nil
}

// Write implements io.Writer. It gets one whole line at a time.
func (l *logFile) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	tooLarge := l.maxBytes > 0 && l.size+int64(len(b)) > l.maxBytes
	tooOld := l.maxAge > 0 && l.now().Sub(l.started) >= l.maxAge
	if l.size > 0 && (tooLarge || tooOld) {
		l.rotate()
	}
	n, err := l.f.Write(b)
	l.size += int64(n)
	return n, err
}

// rotate begins a new file. If it cannot, the log continues in the old one, and
// the next line tries again.
func (l *logFile) rotate() {
	now := l.now()
	if os.Rename(l.path, l.rotatedName(strconv.FormatInt(now.UnixNano(), 10))) != nil || l.open() != nil {
		return
	}
	l.started = now
	if l.keep == 0 {
		return
	}
	old := l.rotatedFiles()
	for _, f := range old[:max(0, len(old)-max(l.keep, 0))] {
		os.Remove(f.path)
	}
}

// rotatedName returns the name of an old file.
func (l *logFile) rotatedName(timestamp string) string {
	ext := filepath.Ext(l.path)
	return strings.TrimSuffix(l.path, ext) + "-" + timestamp + ext
}

// rotatedLog is a file that was begun anew at a time.
type rotatedLog struct {
	path string
	at   time.Time
}

// rotatedFiles returns the old files, the oldest first.
func (l *logFile) rotatedFiles() []rotatedLog {
	entries, _ := os.ReadDir(filepath.Dir(l.path))
	var out []rotatedLog
	for _, e := range entries {
		path := filepath.Join(filepath.Dir(l.path), e.Name())
		stamp := path[strings.LastIndexByte(path, '-')+1:]
		ns, err := strconv.ParseInt(strings.TrimSuffix(stamp, filepath.Ext(l.path)), 10, 64)
		if err == nil && path == l.rotatedName(strconv.FormatInt(ns, 10)) {
			out = append(out, rotatedLog{path, time.Unix(0, ns)})
		}
	}
	slices.SortFunc(out, func(a, b rotatedLog) int { return a.at.Compare(b.at) })
	return out
}
