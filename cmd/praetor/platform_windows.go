package main

import (
	"os"
	"syscall"
)

// ownGroup puts a command into its own process group, so that Ctrl-C reaches
// only this process.
func processGroupAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// keyboardStops is empty, because a terminal of Windows stops no process.
var terminalStopSignals []syscall.Signal

// signalGroup kills the leader of a process group. Windows has no other signals,
// so it does nothing for them.
func signalGroup(leader int, s syscall.Signal) {
	if p, err := os.FindProcess(leader); err == nil && s == syscall.SIGKILL {
		_ = p.Kill()
	}
}

// reapOrphans does nothing, because Windows has no zombies.
func reapOrphans() {}

// reloadTime returns "", because there is no systemd on this system.
func reloadTime() string { return "" }
