package main

import (
	"os"
	"os/exec"
	"testing"

	"praetor/internal/dev/process"
)

// The log's reader may exit before the agent, as journald does when it restarts. The
// agent's clients must not be affected.
func TestAgentSurvivesLogReaderExit(t *testing.T) {
	t.Parallel()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	p := &process.Agent{T: t, Args: []string{"-dev"}, Setup: func(c *exec.Cmd) { c.Stdout, c.Stderr = writer, writer }}
	p.Start()
	writer.Close()
	p.AwaitReady()
	reader.Close()
	for range 3 { // each reload writes to the log
		if resp, err := p.Do("PUT", "/v1/agent/reload", ""); err != nil || resp.Status != 200 {
			t.Fatalf("reload after the log's reader exited: %d, %v", resp.Status, err)
		}
	}
}
