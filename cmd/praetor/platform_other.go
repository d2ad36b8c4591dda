//go:build unix && !linux

package main

import "syscall"

// ownGroup puts a command into its own process group. If this process is killed
// with SIGKILL, the command lives on; only Linux can prevent that.
func processGroupAttr() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// reloadTime returns "", because there is no systemd on this system.
func reloadTime() string { return "" }
