package main

import (
	"fmt"
	"syscall"
	"unsafe"
)

// processGroupAttr puts a command into its own process group. If this process dies, the
// kernel kills the command.
func processGroupAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// reloadTime returns the line by which systemd tells this reload from an
// earlier one. It has the microseconds of the monotonic clock, which package
// time does not provide.
func reloadTime() string {
	const monotonic = 1 // CLOCK_MONOTONIC
	var t syscall.Timespec
	_, _, _ = syscall.Syscall(syscall.SYS_CLOCK_GETTIME, monotonic, uintptr(unsafe.Pointer(&t)), 0) // cannot fail
	return fmt.Sprint("MONOTONIC_USEC=", t.Nano()/1000)
}
