//go:build !unix

package probe

import "os/exec"

// ownGroup does nothing: the end of the context kills the command alone.
func setProcessGroup(*exec.Cmd) {}

// killGroup does nothing: processes that the command has left behind go on
// running.
func killGroup(*exec.Cmd) {}
