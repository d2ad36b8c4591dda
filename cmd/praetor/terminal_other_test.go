//go:build !linux

package main

import "testing"

func testLockTerminalInput(t *testing.T, _ *process) { t.Skip("requires a Linux pseudoterminal") }
