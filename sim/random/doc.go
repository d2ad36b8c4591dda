// Package random generates a scenario from a seed: a cluster, its clients and a
// schedule of faults. It is exported only for the project's own commands; use
// sim.Random instead.
//
// Start with scenario.go. Faults are either random noise (noise.go) or sequences that
// target a weak spot in a protocol (sequences.go). Other runs inject one fault at a
// time: long.go, churn.go and routine.go. leftovers.go changes leaders while old
// messages and writes are pending. focus.go selects the kind of run for each seed.
package random
