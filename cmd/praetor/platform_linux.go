package main

import (
	"fmt"
	"syscall"
	"unsafe"
)

// processGroupAttr returns attributes that start a command in its own process group. If
// this process dies, the kernel kills the command.
func processGroupAttr() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// monotonicTimeLine returns the MONOTONIC_USEC line that systemd uses to distinguish
// this reload from earlier ones. It makes a system call because package time does not
// expose the monotonic clock's value.
func monotonicTimeLine() string {
	const monotonic = 1 // CLOCK_MONOTONIC
	var t syscall.Timespec
	_, _, _ = syscall.Syscall(syscall.SYS_CLOCK_GETTIME, monotonic, uintptr(unsafe.Pointer(&t)), 0) // cannot fail
	return fmt.Sprint("MONOTONIC_USEC=", t.Nano()/1000)
}
