//go:build unix

package probe

import (
	"os/exec"
	"syscall"
)

// setProcessGroup makes cmd run in its own process group. The whole group is killed
// when the command's context is done.
func setProcessGroup(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
}

// killGroup kills the processes that remain in a command's group after the command has
// exited. The system does not reuse a group ID while the group has members, or soon
// afterward. An error from kill means that no process was left.
//
// In a container, the agent may run as PID 1 and become the parent of every orphaned
// process. Such a process remains a zombie until the agent waits for it; see wait(2).
// If the agent is not PID 1, it has no children left in the group, so there is nothing
// to wait for.
func killGroup(cmd *exec.Cmd) {
	group := -cmd.Process.Pid
	_ = syscall.Kill(group, syscall.SIGKILL)
	go func() { // a process stuck in a system call dies only when the call returns
		for {
			if _, err := syscall.Wait4(group, nil, 0, nil); err != nil && err != syscall.EINTR {
				return
			}
		}
	}()
}
