// Package kernel makes a simulation deterministic: a single queue orders all events by
// virtual time, and each component has its own random stream. It is exported only for
// the project's own commands; import package sim instead.
package kernel
