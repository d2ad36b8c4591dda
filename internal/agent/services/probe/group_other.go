//go:build !unix

package probe

import "os/exec"

// setProcessGroup does nothing on this system; canceling the context kills only the
// command itself.
func setProcessGroup(*exec.Cmd) {}

// killGroup does nothing on this system; processes that the command left behind keep
// running.
func killGroup(*exec.Cmd) {}
