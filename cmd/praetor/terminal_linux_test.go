package main

import (
	"fmt"
	"os"
	"syscall"
	"testing"
	"unsafe"

	"praetor/internal/dev/process"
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
func testLockTerminalInput(t *testing.T, p *process.Agent) {
	user, in := openTerminal(t)
	cmd := process.Praetor(t, "lock", p.AddrFlag(), "-pass-stdin", "typed", "read word; echo got $word")
	cmd.Stdin, cmd.SysProcAttr = in, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	lockCmd := process.Background(t, cmd)
	if _, err := user.WriteString("hello\n"); err != nil {
		t.Fatal(err)
	}
	if code := lockCmd.Wait(t); code != 0 || lockCmd.Output() != "got hello\n" {
		t.Errorf("exit %d: %s", code, lockCmd.Output())
	}
}
