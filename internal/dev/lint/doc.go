// Package lint checks properties that Praetor relies on but the compiler does not
// enforce: that imports follow the package layers, and that the cores (the packages
// that hold the protocol logic) are deterministic. Its test runs over the whole module.
//
//	layers.txt    the package layers, with the commands at the top
//
// A package may import packages in lower layers and packages under its own directory. A
// core may import only other cores. Tests may import a few more; see [CheckImports].
//
// A core is a deterministic state machine: the same calls produce the same results on
// any machine and in any run. It therefore does not read the clock, use a global random
// generator, start goroutines, use channels, access files or sockets, or depend on map
// iteration order. The last rule is the easiest to break by accident. Not every loop
// over a map breaks it, so each such loop in a core needs a comment that explains why
// the order does not matter:
//
//	for id := range s.votes { // unordered: counts
//		n++
//	}
//
// A loop that only collects keys that are then sorted needs no comment.
//
// An agent is not deterministic, but tests must be able to inject faults into it. It
// therefore opens sockets, resolves names and generates random numbers only through
// agent.Options; see [CheckInjection]. It writes files only through package datadir; see
// [CheckFileWrites].
//
// A few rules keep the code readable, such as limits on the length of a function and on
// the operands of a condition; see [CheckStyle].
//
// Every finding gives the file, the line, the rule and the remedy:
//
//	raft/raft.go:41: core calls time.Now: take the current time as a time.Duration argument
package lint
