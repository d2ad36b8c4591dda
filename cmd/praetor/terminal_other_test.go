//go:build !linux

package main

import "testing"

func testLockTerminalInput(t *testing.T, _ *process) { t.Skip("it needs a terminal of Linux") }
