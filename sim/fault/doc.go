// Package fault defines the kinds of faults that the simulator can inject (kind.go) and
// a ledger that counts how often each one fired (ledger.go). Package world injects
// them. This package is exported only for the project's own commands; import package
// sim instead.
package fault
