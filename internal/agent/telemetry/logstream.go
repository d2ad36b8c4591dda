package telemetry

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"praetor/internal/lib/redact"
)

// LogStream streams the agent's log to clients, each at its own level. Logging never
// blocks on a listener: each listener has a queue, and lines that do not fit are
// counted and dropped.
type LogStream struct {
	mu        sync.Mutex // held while the list of listeners changes; guards recent
	listeners atomic.Pointer[[]*listener]
	recent    []recentLine // oldest first
}

// recentLine is a line that the agent has logged at its own log level.
type recentLine struct {
	level slog.Level
	text  []byte
}

// remember adds a line to the recent lines, and drops the oldest if there are too many.
func (s *LogStream) remember(level slog.Level, text []byte) {
	if len(text) > maxRecentLineBytes {
		text = slices.Concat(text[:maxRecentLineBytes-4], []byte("...\n"))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.recent = append(s.recent[max(0, len(s.recent)+1-maxRecentLines):], recentLine{level, text})
}

// Recent returns the latest lines of at least the given level as text, oldest first.
func (s *LogStream) Recent(level slog.Level) (lines [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.recent {
		if l.level >= level {
			lines = append(lines, l.text)
		}
	}
	return lines
}

// listener is a client that reads the log over HTTP.
type listener struct {
	level   slog.Level
	asJSON  bool
	lines   chan []byte
	dropped atomic.Uint64 // since the last line that was queued
}

const (
	logQueueSize    = 512 // lines queued per listener
	maxLogListeners = 32  // concurrent listeners

	maxRecentLines     = 500
	maxRecentLineBytes = 2048
)

// Wrap returns a handler that redacts each record and passes it to base and to all
// listeners.
func (s *LogStream) Wrap(base slog.Handler) slog.Handler {
	return redact.Handler(&streamHandler{
		stream: s, base: base, withContext: func(h slog.Handler) slog.Handler { return h },
	})
}

// Listeners returns the current listeners.
func (s *LogStream) Listeners() []*listener {
	if ls := s.listeners.Load(); ls != nil {
		return *ls
	}
	return nil
}

// add adds a listener. It returns false if there are too many already.
func (s *LogStream) add(l *listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.Listeners()) >= maxLogListeners {
		return false
	}
	ls := append(slices.Clone(s.Listeners()), l)
	s.listeners.Store(&ls)
	return true
}

func (s *LogStream) remove(l *listener) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ls := slices.DeleteFunc(slices.Clone(s.Listeners()), func(other *listener) bool { return other == l })
	s.listeners.Store(&ls)
}

// streamHandler is a slog.Handler that also sends records to the listeners. It
// remembers the attributes and groups added to it.
type streamHandler struct {
	stream      *LogStream
	base        slog.Handler
	withContext func(slog.Handler) slog.Handler // adds the attributes and groups of base to a new handler
}

// Enabled implements slog.Handler.
func (h *streamHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.base.Enabled(ctx, level) ||
		slices.ContainsFunc(h.stream.Listeners(), func(l *listener) bool { return level >= l.level })
}

// Handle implements slog.Handler.
func (h *streamHandler) Handle(ctx context.Context, r slog.Record) error {
	for _, l := range h.stream.Listeners() {
		if r.Level >= l.level {
			l.queue(h.render(ctx, r, l.asJSON))
		}
	}
	if !h.base.Enabled(ctx, r.Level) {
		return nil
	}
	h.stream.remember(r.Level, h.render(ctx, r, false))
	return h.base.Handle(ctx, r)
}

// render formats r as one line.
func (h *streamHandler) render(ctx context.Context, r slog.Record, asJSON bool) []byte {
	var b bytes.Buffer
	var out slog.Handler = slog.NewTextHandler(&b, &slog.HandlerOptions{Level: r.Level})
	if asJSON {
		out = NewLogJSON(&b, r.Level)
	} else {
		b.WriteString("[" + r.Level.String() + "] ") // tools that read Consul's log expect this prefix
	}
	_ = h.withContext(out).Handle(ctx, r) // writing to a buffer never fails
	return b.Bytes()
}

// WithAttrs implements slog.Handler.
func (h *streamHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return &streamHandler{h.stream, h.base.WithAttrs(attrs), func(out slog.Handler) slog.Handler {
		return h.withContext(out).WithAttrs(attrs)
	}}
}

// WithGroup implements slog.Handler.
func (h *streamHandler) WithGroup(name string) slog.Handler {
	return &streamHandler{h.stream, h.base.WithGroup(name), func(out slog.Handler) slog.Handler {
		return h.withContext(out).WithGroup(name)
	}}
}

func (l *listener) queue(line []byte) {
	select {
	case l.lines <- line:
	default:
		l.dropped.Add(1)
	}
}

// Listen calls write with each log line until ctx is done or write fails. The first
// call passes nil to signal that streaming has started.
func (s *LogStream) Listen(ctx context.Context, level slog.Level, asJSON bool, write func([]byte) error) {
	l := &listener{level: level, asJSON: asJSON, lines: make(chan []byte, logQueueSize)}
	if !s.add(l) {
		_ = write(l.formatNotice("agent: too many clients are already streaming the log", "limit", maxLogListeners))
		return
	}
	defer s.remove(l)
	if write(nil) != nil { // sends the HTTP header, so the client knows streaming has started
		return
	}
	for {
		select {
		case line := <-l.lines:
			if write(line) != nil {
				return
			}
		case <-ctx.Done():
			return
		}
		// Report dropped lines once the queue is empty, so that the notice appears
		// where the lines are missing.
		if n := l.dropped.Load(); n > 0 && len(l.lines) == 0 {
			l.dropped.Add(^(n - 1)) // subtracts n
			if write(l.formatNotice("agent: dropped log lines here because the client is reading too slowly",
				"lines", n)) != nil {
				return
			}
		}
	}
}

// formatNotice formats a warning intended only for this listener.
func (l *listener) formatNotice(msg string, args ...any) []byte {
	var b bytes.Buffer
	var h slog.Handler = slog.NewTextHandler(&b, nil)
	if l.asJSON {
		h = NewLogJSON(&b, slog.LevelInfo)
	}
	slog.New(h).Warn(msg, args...)
	return b.Bytes()
}
