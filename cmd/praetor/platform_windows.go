package main

import (
	"errors"
	"log/slog"
	"os"
	"syscall"
)

// processGroupAttr returns attributes that start a command in its own process group, so
// that Ctrl-C reaches only this process.
func processGroupAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// terminalStopSignals is empty, because Windows terminals do not suspend processes.
var terminalStopSignals []syscall.Signal

// signalGroup kills the leader of a process group if s is SIGKILL. It ignores other
// signals, which Windows does not support.
func signalGroup(leader int, s syscall.Signal) {
	if p, err := os.FindProcess(leader); err == nil && s == syscall.SIGKILL {
		_ = p.Kill()
	}
}

// reapOrphans does nothing, because Windows has no zombies.
func reapOrphans() {}

// monotonicTimeLine returns "", because there is no systemd on this system.
func monotonicTimeLine() string { return "" }

// newSyslog fails, because this system has no syslog.
func newSyslog(_, _, _ string, _ bool, _ slog.Leveler) (slog.Handler, error) {
	return nil, errors.New("syslog is not available on this system")
}
