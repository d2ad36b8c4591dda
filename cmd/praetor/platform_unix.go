//go:build unix

package main

import "syscall"

// terminalStopSignals are the signals by which a terminal stops a process.
var terminalStopSignals = []syscall.Signal{syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU}

// signalGroup sends a signal to a process group that ownGroup has made.
func signalGroup(leader int, s syscall.Signal) { _ = syscall.Kill(-leader, s) }

// reapOrphans waits for orphans that have ended. Without that they would stay
// zombies (wait(2)). Process 1 has no other children at this point.
func reapOrphans() {
	for adoptsOrphans {
		pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
		if pid <= 0 && err != syscall.EINTR {
			return
		}
	}
}
