package main

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"praetor/internal/dev/process"
)

// fakeSystemd listens on a notification socket as systemd does. It returns a function
// that waits for the next message.
func fakeSystemd(t *testing.T, name string) func() string {
	t.Helper()
	conn, err := net.ListenPacket("unixgram", name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return func() string {
		t.Helper()
		b := make([]byte, 1000)
		_ = conn.SetReadDeadline(time.Now().Add(process.Timeout))
		n, _, err := conn.ReadFrom(b)
		if err != nil {
			t.Fatal("systemd received no message: ", err)
		}
		return string(b[:n])
	}
}

func TestSystemdNotifyOnFileAndAbstractSockets(t *testing.T) {
	for _, name := range []string{filepath.Join(t.TempDir(), "notify"), fmt.Sprint("@praetor-test-", os.Getpid())} {
		receive := fakeSystemd(t, name)
		systemdSocket(name).notify(slog.New(slog.DiscardHandler), "A=1", "B=2")
		if got := receive(); got != "A=1\nB=2" {
			t.Errorf("%s: received %q", name, got)
		}
	}
}

// systemd kills a Type=notify unit that does not report readiness. A server that is
// waiting for other servers must still report it, because they may be waiting for this
// one.
func TestAgentReportsStateToSystemd(t *testing.T) {
	t.Parallel()
	name := fmt.Sprint("@praetor-agent-", os.Getpid())
	receive := fakeSystemd(t, name)
	p := &process.Agent{T: t, Wrapper: []string{"env", "NOTIFY_SOCKET=" + name}}
	p.Args = []string{"-server", "-bootstrap-expect=3"}
	p.Start()
	if got := receive(); got != "READY=1" {
		t.Fatalf("received %q, want READY=1", got)
	}
	if resp, err := p.Do("GET", "/v1/agent/self", ""); err != nil || resp.Status != 200 {
		t.Errorf("the agent reported readiness but does not respond: %v, %v", resp, err)
	}
	p.Signal(syscall.SIGHUP)
	if got := receive(); !strings.HasPrefix(got, "RELOADING=1\nMONOTONIC_USEC=") {
		t.Errorf("received %q, want RELOADING=1", got)
	}
	if got := receive(); got != "READY=1" {
		t.Errorf("received %q after the reload, want READY=1", got)
	}
	p.Signal(syscall.SIGTERM)
	if got := receive(); got != "STOPPING=1" {
		t.Errorf("received %q, want STOPPING=1", got)
	}
}
