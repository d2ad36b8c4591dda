// Package scenario parses the scenario language, which has one step per line, each a
// verb with arguments. It is exported only for the project's own commands; use
// sim.Parse instead.
package scenario
