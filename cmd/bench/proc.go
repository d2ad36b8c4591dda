package main

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

// userHz is the unit of times in /proc (proc(5): sysconf(_SC_CLK_TCK), which
// is 100 on every Linux that Go runs on).
const userHz = 100

// cpuTime returns the CPU time that a process has used, or 0 if there is no /proc.
func cpuTime(pid int) time.Duration {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	// The second field is the program's name in parentheses, which may contain spaces.
	fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
	if len(fields) < 13 {
		return 0
	}
	var ticks time.Duration
	for _, f := range fields[11:13] { // utime and stime
		n, _ := strconv.Atoi(f)
		ticks += time.Duration(n)
	}
	return ticks * time.Second / userHz
}

// residentBytes returns a process's resident memory in bytes, or 0 if there is no
// /proc.
func residentBytes(pid int) int64 { return readMemoryField(pid, "VmRSS:") }

// peakResidentBytes returns a process's peak resident memory in bytes.
func peakResidentBytes(pid int) int64 { return readMemoryField(pid, "VmHWM:") }

func readMemoryField(pid int, field string) int64 {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(b)) {
		if rest, ok := strings.CutPrefix(line, field); ok {
			n, _ := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
			// /proc reports the value in KiB.
			return n << 10
		}
	}
	return 0
}
