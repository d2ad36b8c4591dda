package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
)

const (
	stepTimeout      = 10 * time.Minute // for each step at most
	memorySettleTime = 3 * time.Second  // before memory is measured
)

// stepLine formats a line of the report: the step, its duration, the longest
// wait of a writer, the number of successful writes, and the number of new
// leaders.
const stepLine = "%-36s %10s %14s %15s %13s\n"

// printStepHeader prints the head of the report.
func (b *bench) printStepHeader() {
	fmt.Fprintf(b.out, stepLine, "", "took", "longest wait", "writes beside", "new leaders")
}

// runStep runs a step while other clients write, and prints a line.
func (b *bench) runStep(ctx context.Context, name string, rate int, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	before, err := highestTerm(b.cluster.http)
	if err != nil {
		return err
	}
	background := startWriters(b.cluster.http[:numServers], rate)
	start := time.Now()
	err = do(ctx)
	elapsed := time.Since(start)
	longestWait, writes := background.stop()
	if err != nil {
		return err
	}
	after, err := highestTerm(b.cluster.http)
	if err != nil {
		return err
	}
	fmt.Fprintf(b.out, stepLine, name, seconds(elapsed), seconds(longestWait), fmt.Sprint(writes), fmt.Sprint(after-before))
	return nil
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }

// printMemory prints the current and the maximum memory of each server.
func (b *bench) printMemory(ctx context.Context) error {
	if err := pause(ctx, memorySettleTime); err != nil {
		return err
	}
	var usage []string
	for _, p := range b.cluster.agents {
		if pid := p.cmd.Process.Pid; p.server {
			usage = append(usage, fmt.Sprintf("%s %d (%d)", p.name(), residentBytes(pid)>>20, peakResidentBytes(pid)>>20))
		}
	}
	fmt.Fprintf(b.out, "  MiB that each holds, and held at most: %s\n", strings.Join(usage, ", "))
	return nil
}

// highestTerm returns the highest term that one of the agents knows.
func highestTerm(addrs []string) (term int, err error) {
	for _, addr := range addrs {
		resp, e := requestOnce(addr, "GET", "/v1/agent/self", nil)
		if e != nil {
			err = e
			continue
		}
		var self struct {
			Stats struct {
				Raft struct {
					Term int `json:"term,string"`
				}
			}
		}
		if e := json.Unmarshal(resp.body, &self); e != nil {
			return 0, fmt.Errorf("%s: /v1/agent/self: %w", addr, e)
		}
		term = max(term, self.Stats.Raft.Term)
	}
	if term > 0 {
		return term, nil
	}
	return 0, errors.Join(errors.New("no server tells its term"), err)
}
