// Package lab lets a reader implement parts of Raft and SWIM, and tests the result.
// It implements the command "sim lab", which docs/labs.md describes. It is exported
// only for that command, so users should not import it.
//
//	NAME.go.txt        stubs for some of a package's functions, with their specifications
//	   |  set up
//	   v
//	data/labs/NAME     a copy of the module in which lab.go replaces those functions
//	   |  check
//	   v
//	the package's golden scripts, then scenarios, then random runs
//
// The copy is a separate module, so editors, debuggers, and the go command work in
// it and the repository is not modified.
//
// To add a lab, write its NAME.go.txt and add it to the list in lab.go. A test checks
// that the lab fails with the stubs and passes with the real functions.
package lab
