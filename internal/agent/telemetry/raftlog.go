package telemetry

import (
	"context"
	"log/slog"
	"regexp"

	"praetor/internal/server"
)

// RaftLog writes the server core's trace events to the agent's log in readable form: it
// replaces node IDs with names and logs repeated messages at debug level.
type RaftLog struct {
	log  *slog.Logger
	name func(id string) string // returns a node's name, or the ID if it is unknown
	last string                 // the previous message, without its numbers
}

// NewRaftLog returns a RaftLog that writes to log. name returns a node's name.
func NewRaftLog(log *slog.Logger, name func(id string) string) *RaftLog {
	return &RaftLog{log: log, name: name}
}

var (
	uuidInText = regexp.MustCompile(`[0-9a-f]{8}-([0-9a-f]{4}-){3}[0-9a-f]{12}`)
	numbers    = regexp.MustCompile(` [0-9]+( |$)`) // standalone numbers only, not digits in names
)

// Log logs one event. Gossip events are logged at debug level, because package gossip
// already logs the resulting membership changes. Repeated messages, such as the
// pre-votes of a partitioned server, are also logged at debug level.
func (l *RaftLog) Log(e server.TraceEvent) {
	level := slog.LevelInfo
	pattern := numbers.ReplaceAllString(e.What, " ")
	if e.Gossip != nil {
		level = slog.LevelDebug
	} else if e.Warn {
		level = slog.LevelWarn
	} else if pattern == l.last {
		level = slog.LevelDebug
	} else {
		l.last = pattern
	}
	var attrs []slog.Attr
	if e.Term > 0 {
		attrs = append(attrs, slog.Uint64("term", uint64(e.Term)))
	}
	l.log.LogAttrs(context.Background(), level, WithNames(e.What, l.name), attrs...)
}

// WithNames replaces the node IDs in text with node names.
func WithNames(text string, name func(id string) string) string {
	return uuidInText.ReplaceAllStringFunc(text, name)
}
