// Package command implements the simulator's command line. It is exported only for the
// project's own commands, so users should not import it.
package command
