package process

import "syscall"

// groupAttr starts a process in its own group, and has the kernel kill it if the thread
// that started it exits. A test that panics or times out therefore leaves no agents.
func groupAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// KillGroup kills the process group. It also works just after the process has exited.
func (p *Process) KillGroup() { _ = syscall.Kill(-p.PID(), syscall.SIGKILL) }
