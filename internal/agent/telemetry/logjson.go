package telemetry

import (
	"io"
	"log/slog"
	"strings"
)

// logTimeFormat is the timestamp format for JSON logs. It matches hclog, Consul's
// logger.
const logTimeFormat = "2006-01-02T15:04:05.000000Z07:00"

// NewLogJSON returns a handler that writes each record as JSON. It uses Consul's keys,
// so that log collectors configured for Consul work unchanged:
//
//	{"@timestamp":"2030-01-02T13:00:00.000000Z","@level":"info","@message":"agent: started","node":"n1"}
func NewLogJSON(w io.Writer, level slog.Leveler) slog.Handler {
	return slog.NewJSONHandler(w, &slog.HandlerOptions{Level: level, ReplaceAttr: consulKey})
}

// consulKey renames slog's built-in attributes to Consul's names. A caller's attribute
// that happens to be called level or time has a different type and keeps its name.
func consulKey(groups []string, a slog.Attr) slog.Attr {
	if len(groups) > 0 {
		return a
	}
	switch v := a.Value.Any().(type) {
	case slog.Level:
		if a.Key == slog.LevelKey {
			return slog.String("@level", levelName(v))
		}
	case string:
		if a.Key == slog.MessageKey {
			return slog.String("@message", v)
		}
	default:
		if a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime {
			return slog.String("@timestamp", a.Value.Time().Format(logTimeFormat))
		}
	}
	return a
}

// levelName returns slog's name for l in lower case, or "trace" for levels below debug.
func levelName(l slog.Level) string {
	if l < slog.LevelDebug {
		return "trace"
	}
	return strings.ToLower(l.String())
}
