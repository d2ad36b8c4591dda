package agent

import (
	"os"
	"runtime"
	"runtime/debug"
)

// heapBallast makes the garbage collector run less often while an agent's state
// is small. The collector runs when the heap has grown by a certain part of its
// size. A heap of 3 MiB has done so after some hundred requests. These bytes
// count as heap. But nobody ever writes to them, so the system never provides
// memory for them. Once the state is larger than they are, they make no
// difference.
//
// Without them, a fifth of the CPU time for DNS queries under load was spent on
// garbage collection.
var heapBallast = make([]byte, 16<<20)

// gcPercent is how much garbage there may be for each 100 bytes in use.
// With Go's default of 100, a server with a million keys wasted some 400 MB.
const gcPercent = 50

// tuneGC sets up the garbage collector when an agent starts. The
// environment variable GOGC takes precedence.
func tuneGC() {
	runtime.KeepAlive(heapBallast)
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
}
