//go:build unix && !linux

package main

import "syscall"

// processGroupAttr returns attributes that start a command in its own process group. If
// this process is killed with SIGKILL, the command keeps running; only Linux can
// prevent that.
func processGroupAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// monotonicTimeLine returns "", because there is no systemd on this system.
func monotonicTimeLine() string { return "" }
