//go:build unix

package probe

import (
	"os/exec"
	"syscall"
)

// setProcessGroup puts the command into a process group of its own. When the command's
// context ends, the whole group is killed.
func setProcessGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}

// killGroup kills the processes that a command has left in its group when it
// ended. The system does not reuse the group's number while a process is in it,
// nor soon after. An error means that no process was left.
//
// In a container, the agent may run as process 1. It then becomes the parent of
// every process whose own parent has ended. Such a process stays as a zombie
// until the agent has waited for it; see wait(2). If the agent is any other
// process, this group has no children of it left, and there is nothing to wait
// for.
func killGroup(cmd *exec.Cmd) {
	group := -cmd.Process.Pid
	_ = syscall.Kill(group, syscall.SIGKILL)
	go func() { // a process that hangs in a system call dies only when the call returns
		for {
			if _, err := syscall.Wait4(group, nil, 0, nil); err != nil && err != syscall.EINTR {
				return
			}
		}
	}()
}
