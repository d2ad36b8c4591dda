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

// newStreamedLog returns a log with a LogStream, and the buffer that the log writes to.
func newStreamedLog() (*LogStream, *slog.Logger, *bytes.Buffer) {
	var buf bytes.Buffer
	stream := new(LogStream)
	base := slog.NewTextHandler(&buf, &slog.HandlerOptions{Level: slog.LevelInfo})
	return stream, slog.New(stream.Wrap(base)), &buf
}

// Each listener must get the levels that it asked for, with the log's
// attributes, whatever the log itself writes. It must get nothing from before
// or after it listened.
func TestListenersReceiveRequestedLevels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stream, log, base := newStreamedLog()
		log.Warn("before")
		if log.Enabled(t.Context(), slog.LevelDebug) {
			t.Error("debug lines are made though nobody wants them")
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
				t.Errorf("heard %s, want %s", all.String(), want)
			}
		}
		if got := severe.String(); !strings.Contains(got, `"@message":"bad","pool":"wan","raft":{"term":4}}`) || strings.Contains(got, "fine") {
			t.Errorf("as JSON: %s", got)
		}
		if got := base.String(); strings.Contains(got, "fine") || strings.Count(got, "\n") != 3 {
			t.Errorf("the log itself has %s", got)
		}
		for _, b := range []*strings.Builder{&all, &severe} {
			if strings.Contains(b.String(), "before") || strings.Contains(b.String(), "after") {
				t.Errorf("heard outside of its time: %s", b.String())
			}
		}
		if n := len(stream.All()); n != 0 {
			t.Errorf("%d listeners are left", n)
		}
	})
}

// The log must not wait for a slow listener. It drops lines, counts them, and
// says so at the place where they are missing.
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
			log.Info(fmt.Sprint("line ", i)) // would block for ever
		}
		close(release)
		synctest.Wait()
		log.Info("behind")
		synctest.Wait()
		cancel()
		// One line was being written while the queue filled.
		const kept = logQueueSize + 1
		if len(got) != kept+2 {
			t.Fatalf("%d lines, want %d, a word on the others, and one behind", len(got), kept)
		}
		if want := fmt.Sprintf("lines=%d", 2000-kept); !strings.Contains(got[kept], want) || !strings.Contains(got[kept], "left out") {
			t.Errorf("got %s, want a line with %s", got[kept], want)
		}
		if !strings.Contains(got[kept+1], "behind") {
			t.Errorf("got %s at the end", got[kept+1])
		}
	})
}

// Once a client has received the header of the answer, it must not miss a line.
func TestListenSignalsStartBeforeFirstLine(t *testing.T) {
	stream, log, _ := newStreamedLog()
	var got []string
	stop := errors.New("enough")
	stream.Listen(t.Context(), slog.LevelInfo, false, func(line []byte) error {
		if got = append(got, string(line)); len(got) == 2 {
			return stop
		}
		log.Info("at once")
		return nil
	})
	if len(got) != 2 || got[0] != "" || !strings.Contains(got[1], "at once") {
		t.Errorf("heard %q, want nothing, and then the line", got)
	}
}

// A log in JSON has Consul's keys and levels. It must not change the attributes
// of its callers.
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
		t.Errorf("the log has\n%swant\n%s", b.String(), want.String())
	}
}

// A client that has gone is removed at the next line. The number of listeners
// is limited.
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
		if n := len(stream.All()); n != 0 {
			t.Errorf("%d listeners are left", n)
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
		if rejected != 3 || len(stream.All()) != maxLogListeners {
			t.Errorf("%d refused, %d listen; want 3 and %d", rejected, len(stream.All()), maxLogListeners)
		}
		cancel()
		synctest.Wait()
	})
}
