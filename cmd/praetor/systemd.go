package main

import (
	"log/slog"
	"net"
	"os"
	"strings"
	"time"
)

// Notification messages for a systemd unit with Type=notify; see sd_notify(3).
const (
	systemdReady     = "READY=1"
	systemdReloading = "RELOADING=1"
	systemdStopping  = "STOPPING=1"
)

// systemdTimeout limits how long a notification may block on a full socket.
const systemdTimeout = time.Second

// systemdSocket is the name of systemd's notification socket, or "" if systemd expects
// no notifications. A name that starts with @ is an abstract socket rather than a file;
// see unix(7).
type systemdSocket string

// findSystemd returns the socket named by $NOTIFY_SOCKET and unsets the variable, so
// that scripts run by the agent do not use it.
func findSystemd() systemdSocket {
	defer os.Unsetenv("NOTIFY_SOCKET")
	return systemdSocket(os.Getenv("NOTIFY_SOCKET"))
}

// notify sends lines to systemd as one message.
func (s systemdSocket) notify(log *slog.Logger, lines ...string) {
	if s == "" {
		return
	}
	conn, err := net.Dial("unixgram", string(s))
	if err == nil {
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(systemdTimeout)) // if this fails, so does the write
		_, err = conn.Write([]byte(strings.Join(lines, "\n")))
	}
	if err != nil {
		log.Warn("agent: cannot notify systemd", "state", lines[0], "error", err)
	}
}
