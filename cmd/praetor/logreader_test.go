package main

import (
	"os"
	"os/exec"
	"testing"
)

// The log's reader may exit before the agent, as journald does when it restarts. The
// agent's clients must not be affected.
func TestAgentSurvivesLogReaderExit(t *testing.T) {
	t.Parallel()
	ip := reserveAddrs(t, 1)[0]
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	p := &agentProcess{t: t, ip: ip, out: new(syncBuffer), done: make(chan struct{})}
	p.cmd = exec.Command(binaryPath(t), "agent", "-dev", "-bind="+ip, "-client="+ip)
	p.cmd.Stdout, p.cmd.Stderr = writer, writer
	p.cmd.SysProcAttr = processGroupAttr()
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { p.cmd.Wait(); close(p.done) }()
	t.Cleanup(p.kill)
	writer.Close()
	p.awaitReady()
	reader.Close()
	for range 3 { // each reload writes to the log
		if resp, err := p.do("PUT", "/v1/agent/reload", ""); err != nil || resp.status != 200 {
			t.Fatalf("reload after the log's reader exited: %d, %v", resp.status, err)
		}
	}
}
