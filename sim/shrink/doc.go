// Package shrink reduces a scenario that violates an invariant to a small one that
// still violates it. It is exported only for the project's own commands, so users
// should not import it. Start reading at shrink.go; passes.go defines the order of the
// passes.
package shrink
