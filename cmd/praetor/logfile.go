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

// defaultLogName is the file name used when log_file is a directory. Existing scripts
// depend on it.
const defaultLogName = "consul.log"

// logFile is a rotating log file. When the file gets too large or too old, it is
// renamed to include a timestamp and a new file is started:
//
//	consul.log  consul-1765432100000000000.log  consul-1765345700000000000.log
//
// Another program may also move the file and then signal the agent to reopen it.
type logFile struct {
	path     string
	maxBytes int64         // 0 means no limit
	maxAge   time.Duration // 0 means no limit
	maxFiles int           // rotated files to retain; 0 means all, -1 none
	now      func() time.Time

	mu      sync.Mutex
	f       *os.File
	size    int64
	started time.Time
}

// logPath resolves the log_file setting to a file path. It returns an error if no file
// can exist at that path.
func logPath(path string) (string, error) {
	if info, err := os.Stat(path); strings.HasSuffix(path, "/") || err == nil && info.IsDir() {
		path = filepath.Join(path, defaultLogName)
	}
	if _, err := os.Stat(path); errors.Is(err, syscall.ENOTDIR) {
		return "", fmt.Errorf("log file: %w", err)
	}
	return path, nil
}

// openLogFile opens the configured log file.
func openLogFile(c config.Log) (*logFile, error) {
	path, err := logPath(c.File)
	if err != nil {
		return nil, err
	}
	l := &logFile{path: path, maxBytes: int64(c.MaxBytes), maxAge: c.MaxAge, maxFiles: c.MaxFiles, now: time.Now}
	if err := os.MkdirAll(filepath.Dir(l.path), 0o750); err != nil {
		return nil, fmt.Errorf("log file: %w", err)
	}
	l.started = l.now()
	if old := l.rotatedFiles(); len(old) > 0 { // the current file dates from the last rotation
		l.started = old[len(old)-1].rotatedAt
	}
	return l, l.reopen()
}

// reopen opens the file at l.path, which may be a new file. If that fails, logging
// continues to the old file.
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

// Write implements io.Writer. Each call must contain one complete line.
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

// rotate renames the current file, starts a new one, and deletes the oldest rotated
// files beyond l.maxFiles. If the new file cannot be started, logging continues to the
// old one.
func (l *logFile) rotate() {
	now := l.now()
	// The file is missing if the last rotation renamed it but could not open a new one.
	err := os.Rename(l.path, l.rotatedName(strconv.FormatInt(now.UnixNano(), 10)))
	if err != nil && !os.IsNotExist(err) || l.open() != nil {
		return
	}
	l.started = now
	if l.maxFiles == 0 {
		return
	}
	old := l.rotatedFiles()
	for _, f := range old[:max(0, len(old)-max(l.maxFiles, 0))] {
		os.Remove(f.path)
	}
}

// rotatedName returns the path of the rotated file with the given timestamp.
func (l *logFile) rotatedName(timestamp string) string {
	ext := filepath.Ext(l.path)
	return strings.TrimSuffix(l.path, ext) + "-" + timestamp + ext
}

// rotatedLog is a rotated log file and the time it was rotated.
type rotatedLog struct {
	path      string
	rotatedAt time.Time
}

// rotatedFiles returns the rotated files, oldest first.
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
	slices.SortFunc(out, func(a, b rotatedLog) int { return a.rotatedAt.Compare(b.rotatedAt) })
	return out
}
