//go:build unix

package limit

import "syscall"

// SystemFiles returns the process's open file limit.
func SystemFiles() OpenFiles {
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil {
		return maxFileLimit
	}
	return OpenFiles(min(uint64(r.Cur), maxFileLimit))
}
