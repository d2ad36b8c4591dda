package telemetry

import (
	"io"
	"log/slog"
	"strings"
	"testing"
)

func TestRecentLogIsBounded(t *testing.T) {
	var s LogStream
	log := slog.New(s.Wrap(slog.NewTextHandler(io.Discard, nil)))
	for i := range maxRecentLines + 5 {
		log.Info("line", "i", i)
	}
	log.Warn(strings.Repeat("x", 2*maxRecentLineBytes))
	if lines := s.Recent(slog.LevelDebug); len(lines) != maxRecentLines || !strings.HasSuffix(string(lines[0]), " i=6\n") {
		t.Errorf("got %d lines, starting with %s", len(lines), lines[0])
	}
	if lines := s.Recent(slog.LevelWarn); len(lines) != 1 || len(lines[0]) != maxRecentLineBytes {
		t.Errorf("got %q, want one truncated line", lines)
	}
}
