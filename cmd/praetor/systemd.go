package main

import (
	"log/slog"
	"net"
	"os"
	"strings"
	"time"
)

// The messages to systemd, for a unit with Type=notify (sd_notify(3)).
const (
	systemdReady     = "READY=1"
	systemdReloading = "RELOADING=1"
	systemdStopping  = "STOPPING=1"
)

// systemdTimeout bounds how long a message waits for room in the socket.
const systemdTimeout = time.Second

// systemd is the name of the socket for messages to systemd, or "" if systemd
// does not expect any. A name that begins with @ is an abstract socket, not a
// file (unix(7)).
type systemd string

// findSystemd returns the socket from the environment, and removes it there,
// because the scripts that the agent runs must not use it.
func findSystemd() systemd {
	defer os.Unsetenv("NOTIFY_SOCKET")
	return systemd(os.Getenv("NOTIFY_SOCKET"))
}

// notify sends one message.
func (s systemd) notify(log *slog.Logger, lines ...string) {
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
		log.Warn("agent: cannot tell systemd", "what", lines[0], "error", err)
	}
}
