// Package lint checks properties that Praetor relies on but the compiler does not
// enforce: that imports follow the package layers, and that the cores are
// deterministic. Its test runs over the whole module.
//
//	layers.txt    the package layers, with the commands at the top
//
// A package may import packages in lower layers and packages under its own directory. A
// core may import only other cores. Tests may import a few more; see [Imports].
//
// A core is a step function: the same calls produce the same results on any machine and
// in any run. It therefore does not read the clock, use any random generator but one it
// was given, start goroutines, use channels, access files or sockets, or depend on map
// iteration order. The last rule is the easiest to break by accident, and not every
// loop over a map breaks it, so each such loop in a core needs a comment that explains
// why the order does not matter:
//
//	for id := range s.votes { // unordered: counts
//		n++
//	}
//
// A loop that only collects keys that are then sorted needs no comment.
//
// An agent is not deterministic, but it must run under injected faults. It therefore
// opens sockets, resolves names and generates random numbers only through
// agent.Options; see [Seam].
//
// Every finding gives the file, the line, the rule and the remedy:
//
//	raft/raft.go:41: core calls time.Now: take the current time as a time.Duration argument
package lint
