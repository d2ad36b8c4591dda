//go:build !linux

package process

import "syscall"

func groupAttr() *syscall.SysProcAttr { return nil }

// KillGroup kills only the process itself, which has its own group only on Linux.
func (p *Process) KillGroup() { _ = p.cmd.Process.Kill() }
