package agent

import (
	"os"
	"runtime"
	"runtime/debug"
)

// heapBallast makes the garbage collector run less often while an agent's state is
// small. The collector runs whenever the heap has grown by a fixed percentage, which
// takes only a few hundred requests for a 3 MiB heap. The ballast counts toward the
// heap size, but it is never written, so the operating system never backs it with
// memory. It stops mattering once the state outgrows it.
//
// Without it, garbage collection took a fifth of the CPU time under DNS load.
var heapBallast = make([]byte, 16<<20)

// gcPercent is the agent's default for GOGC. With Go's default of 100, a server with a
// million keys wasted about 400 MB.
const gcPercent = 50

// tuneGC configures the garbage collector at startup. The GOGC environment variable
// takes precedence.
func tuneGC() {
	runtime.KeepAlive(heapBallast)
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
}
