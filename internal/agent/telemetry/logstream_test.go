package telemetry

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// newStreamedLog returns a LogStream, a logger attached to it, and the buffer that the
// logger writes to.
func newStreamedLog() (*LogStream, *slog.Logger, *bytes.Buffer) {
	var buf bytes.Buffer
	stream := new(LogStream)
	base := slog.NewTextHandler(&buf, &slog.HandlerOptions{Level: slog.LevelInfo})
	return stream, slog.New(stream.Wrap(base)), &buf
}

// Each listener must receive the levels that it requested, with the logger's
// attributes, regardless of the base handler's level. It must receive nothing logged
// before it started or after it stopped.
func TestListenersReceiveRequestedLevels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stream, log, base := newStreamedLog()
		log.Warn("before")
		if log.Enabled(t.Context(), slog.LevelDebug) {
			t.Error("debug level is enabled without a debug listener")
		}
		ctx, cancel := context.WithCancel(t.Context())
		var all, severe strings.Builder
		writeTo := func(b *strings.Builder) func([]byte) error {
			return func(line []byte) error { b.Write(line); return nil }
		}
		go stream.Listen(ctx, slog.LevelDebug, false, writeTo(&all))
		go stream.Listen(ctx, slog.LevelError, true, writeTo(&severe))
		synctest.Wait()
		wan := log.With("pool", "wan").WithGroup("raft")
		wan.Debug("fine", "term", 3)
		wan.Error("bad", "term", 4)
		synctest.Wait()
		cancel()
		synctest.Wait()
		log.Error("after")
		for _, want := range []string{"level=DEBUG msg=fine pool=wan raft.term=3\n", "level=ERROR msg=bad pool=wan raft.term=4\n"} {
			if !strings.Contains(all.String(), want) {
				t.Errorf("listener got %s, want %s", all.String(), want)
			}
		}
		if got := severe.String(); !strings.Contains(got, `"@message":"bad","pool":"wan","raft":{"term":4}}`) ||
			strings.Contains(got, "fine") {
			t.Errorf("JSON listener got %s, want only the error line", got)
		}
		if got := base.String(); strings.Contains(got, "fine") || strings.Count(got, "\n") != 3 {
			t.Errorf("base handler got %s, want 3 lines and no debug line", got)
		}
		for _, b := range []*strings.Builder{&all, &severe} {
			if strings.Contains(b.String(), "before") || strings.Contains(b.String(), "after") {
				t.Errorf("listener got a line logged while it was not listening: %s", b.String())
			}
		}
		if n := len(stream.Listeners()); n != 0 {
			t.Errorf("%d listeners remain, want 0", n)
		}
	})
}

// Logging must not block on a slow listener. Excess lines are dropped and counted, and
// a notice appears where they are missing.
func TestSlowListenerDoesNotBlockLogging(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stream, log, _ := newStreamedLog()
		ctx, cancel := context.WithCancel(t.Context())
		var got []string
		release := make(chan struct{})
		go stream.Listen(ctx, slog.LevelInfo, false, func(line []byte) error {
			if line == nil {
				return nil
			}
			<-release
			got = append(got, string(line))
			return nil
		})
		synctest.Wait()
		for i := range 2000 {
			log.Info(fmt.Sprint("line ", i)) // would hang if logging blocked
		}
		close(release)
		synctest.Wait()
		log.Info("afterward")
		synctest.Wait()
		cancel()
		// One line was being written while the queue filled.
		const kept = logQueueSize + 1
		if len(got) != kept+2 {
			t.Fatalf("got %d lines, want %d plus the drop notice and one later line", len(got), kept)
		}
		if want := fmt.Sprintf("lines=%d", 2000-kept); !strings.Contains(got[kept], want) ||
			!strings.Contains(got[kept], "dropped log lines") {
			t.Errorf("got %s, want a line with %s", got[kept], want)
		}
		if !strings.Contains(got[kept+1], "afterward") {
			t.Errorf("last line = %s, want the line logged after the notice", got[kept+1])
		}
	})
}

// Once a client has received the response header, it must not miss any line.
func TestListenSignalsStartBeforeFirstLine(t *testing.T) {
	stream, log, _ := newStreamedLog()
	var got []string
	stop := errors.New("enough")
	stream.Listen(t.Context(), slog.LevelInfo, false, func(line []byte) error {
		if got = append(got, string(line)); len(got) == 2 {
			return stop
		}
		log.Info("first line")
		return nil
	})
	if len(got) != 2 || got[0] != "" || !strings.Contains(got[1], "first line") {
		t.Errorf("got %q, want an empty write followed by the line", got)
	}
}

// JSON logs use Consul's keys and level names, and leave the caller's attributes
// unchanged.
func TestJSONLogUsesConsulKeys(t *testing.T) {
	var b strings.Builder
	h := NewLogJSON(&b, slog.LevelDebug-4)
	at := time.Date(2030, 1, 2, 13, 0, 0, 5000, time.UTC)
	for _, level := range []slog.Level{slog.LevelDebug - 4, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
		r := slog.NewRecord(at, level, "agent: said", 0)
		r.Add("node", "n1", "level", 3, slog.Group("raft", "msg", "vote"))
		if err := h.Handle(t.Context(), r); err != nil {
			t.Fatal(err)
		}
	}
	var want strings.Builder
	for _, level := range []string{"trace", "debug", "info", "warn", "error"} {
		fmt.Fprintf(&want, `{"@timestamp":"2030-01-02T13:00:00.000005Z","@level":%q,"@message":"agent: said",`+
			`"node":"n1","level":3,"raft":{"msg":"vote"}}`+"\n", level)
	}
	if b.String() != want.String() {
		t.Errorf("got\n%swant\n%s", b.String(), want.String())
	}
}

// A disconnected client is removed when the next line is logged. The number of
// listeners is limited.
func TestListenersAreRemovedAndLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stream, log, _ := newStreamedLog()
		errGone := errors.New("gone")
		go stream.Listen(t.Context(), slog.LevelInfo, false, func(line []byte) error {
			if line == nil {
				return nil
			}
			return errGone
		})
		synctest.Wait()
		log.Info("is anybody there?")
		synctest.Wait()
		if n := len(stream.Listeners()); n != 0 {
			t.Errorf("%d listeners remain, want 0", n)
		}
		ctx, cancel := context.WithCancel(t.Context())
		rejected := 0
		for range maxLogListeners + 3 {
			go stream.Listen(ctx, slog.LevelInfo, false, func(line []byte) error {
				if strings.Contains(string(line), "too many") {
					rejected++
				}
				return nil
			})
			synctest.Wait()
		}
		if rejected != 3 || len(stream.Listeners()) != maxLogListeners {
			t.Errorf("%d rejected and %d listening, want 3 and %d", rejected, len(stream.Listeners()), maxLogListeners)
		}
		cancel()
		synctest.Wait()
	})
}
