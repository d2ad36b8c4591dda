package wal

import (
	"errors"
	"os"
	"syscall"
)

// datasync calls fdatasync, which persists the file's size but not its timestamps,
// saving a second disk write.
func datasync(f *os.File) error {
	return runSyscall(f, "fdatasync", syscall.Fdatasync)
}

// allocate extends the file by n zero bytes at the offset.
func allocate(f *os.File, offset, n int64) error {
	err := runSyscall(f, "fallocate", func(fd int) error { return syscall.Fallocate(fd, 0, offset, n) })
	if errors.Is(err, syscall.EOPNOTSUPP) || errors.Is(err, syscall.ENOSYS) {
		return writeZeros(f, offset, n)
	}
	return err
}

// lock takes an exclusive lock on the directory, held until dir is closed.
func lock(dir *os.File) error {
	return runSyscall(dir, "flock", func(fd int) error { return syscall.Flock(fd, syscall.LOCK_EX|syscall.LOCK_NB) })
}

// runSyscall runs a system call on an open file, retrying if it is interrupted by a
// signal.
func runSyscall(f *os.File, name string, call func(fd int) error) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var callErr error
	err = conn.Control(func(fd uintptr) {
		for {
			if callErr = call(int(fd)); callErr != syscall.EINTR {
				return
			}
		}
	})
	if err != nil { // fails only if the file is closed
		return &os.PathError{Op: name, Path: f.Name(), Err: os.ErrClosed}
	}
	if callErr != nil {
		return &os.PathError{Op: name, Path: f.Name(), Err: callErr}
	}
	return nil
}
