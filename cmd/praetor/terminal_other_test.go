//go:build !linux

package main

import (
	"testing"

	"praetor/internal/dev/process"
)

func testLockTerminalInput(t *testing.T, _ *process.Agent) { t.Skip("requires a Linux pseudoterminal") }
