package raftlab

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"runtime/debug"
	"time"

	"praetor/internal/smallraft"
)

// DirVariable names the environment variable that tells Main where the lab is. The
// default is the working directory.
const DirVariable = "PRAETOR_LAB_DIR"

// stuckAfter is how long one of the judge's runs may take. Most take a millisecond.
const stuckAfter = 30 * time.Second

// Main is the main function of the reader's program. It calls [Judge], and ends the
// program if that fails or if the reader's code gets stuck.
func Main(newNode func(id, size int, host smallraft.Host) smallraft.Node) {
	debug.SetGCPercent(800)     // simulated worlds are small and short-lived
	debug.SetMaxStack(32 << 20) // so that endless recursion ends quickly
	watchdog := time.AfterFunc(stuckAfter, reportStuck)
	watchdog.Stop() // a scenario file may run for any time, for example in a debugger
	j := Judge{
		Out: os.Stdout, Dir: os.Getenv(DirVariable), New: newNode, OnStart: func() { watchdog.Reset(stuckAfter) },
	}
	if err := j.Run(os.Args[1:]); err != nil {
		if !errors.Is(err, ErrFailed) {
			fmt.Fprintln(os.Stderr, err)
		}
		os.Exit(1)
	}
}

// readerFrame matches a function of the reader's in a stack dump, and its position.
var readerFrame = regexp.MustCompile(`(?m)^(main\.\S*)\(.*\n\t.*/(\S+:\d+)`)

func reportStuck() {
	fmt.Printf("FAIL  a run did not finish within %v; look for an endless loop or a blocking call\n", stuckAfter)
	stacks := make([]byte, 1<<20)
	for _, m := range readerFrame.FindAllStringSubmatch(string(stacks[:runtime.Stack(stacks, true)]), 10) {
		fmt.Printf("    in %s (%s)\n", m[1], m[2])
	}
	os.Exit(1)
}
