//go:build !linux

package main

import "testing"

func testLockTerminalInput(t *testing.T, _ *agentProcess) { t.Skip("requires a Linux pseudoterminal") }
