package main

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"unsafe"
)

// openTerminal opens a pseudoterminal. Text written to user arrives at program as if it
// had been typed.
func openTerminal(t testing.TB) (user, program *os.File) {
	t.Helper()
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Skip(err)
	}
	t.Cleanup(func() { user.Close() })
	var locked, number uint32
	for request, arg := range map[uintptr]*uint32{syscall.TIOCSPTLCK: &locked, syscall.TIOCGPTN: &number} {
		if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, user.Fd(), request, uintptr(unsafe.Pointer(arg))); errno != 0 {
			t.Fatal(errno)
		}
	}
	program, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|syscall.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { program.Close() })
	return user, program
}

// testLockTerminalInput checks that lock passes terminal input to its command.
func testLockTerminalInput(t *testing.T, p *agentProcess) {
	user, in := openTerminal(t)
	lockCmd := newBackgroundCmd(t, "lock", "-http-addr="+p.ip+":8500", "-pass-stdin", "typed", "read word; echo got $word")
	lockCmd.cmd.Stdin = in
	lockCmd.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	lockCmd.start(t)
	if _, err := user.WriteString("hello\n"); err != nil {
		t.Fatal(err)
	}
	if code := lockCmd.wait(t); code != 0 || lockCmd.out.String() != "got hello\n" {
		t.Errorf("exit %d: %s", code, &lockCmd.out)
	}
}
