//go:build unix

package main

import "syscall"

// terminalStopSignals are the signals that a terminal uses to suspend a process.
var terminalStopSignals = []syscall.Signal{syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU}

// signalGroup sends a signal to a process group created with processGroupAttr.
func signalGroup(leader int, s syscall.Signal) { _ = syscall.Kill(-leader, s) }

// reapOrphans reaps adopted orphans that have exited, which would otherwise remain
// zombies (see wait(2)). It waits for any child, so this process must have no children
// of its own when it is called.
func reapOrphans() {
	for adoptsOrphans {
		pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
		if pid <= 0 && err != syscall.EINTR {
			return
		}
	}
}
