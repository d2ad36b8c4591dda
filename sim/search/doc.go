// Package search runs random scenarios until one violates an invariant. It is exported
// only for the project's own commands.
package search
