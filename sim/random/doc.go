// Package random generates scenarios from a seed: a cluster, its clients and
// the faults that strike it. Begin with scenario.go. Faults come as noise
// (noise.go), or in sequences that are aimed at a weak place of a protocol
// (sequences.go). Other runs have one fault at a time: long.go, churn.go and
// routine.go. focus.go says which seed gets which.
package random
