//go:build !linux

package main

// yieldCPU does nothing. Lowering the priority is implemented only on Linux.
func yieldCPU() {}
