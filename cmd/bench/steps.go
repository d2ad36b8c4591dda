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
	stepTimeout      = 10 * time.Minute // per step
	memorySettleTime = 3 * time.Second  // before measuring memory
)

// stepLineFormat is the format of a report line: the step, its duration, the longest
// write latency, the number of successful writes and the number of leader changes.
const stepLineFormat = "%-36s %10s %14s %15s %13s\n"

// printStepHeader prints the report's column headings.
func (b *bench) printStepHeader() {
	fmt.Fprintf(b.out, stepLineFormat, "", "took", "longest wait", "other writes", "new leaders")
}

// runStep runs a step while other clients write, and prints a report line.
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
	fmt.Fprintf(b.out, stepLineFormat, name, formatSeconds(elapsed), formatSeconds(longestWait),
		fmt.Sprint(writes), fmt.Sprint(after-before))
	b.figures = append(b.figures, figure{name + " (s)", elapsed.Seconds()})
	b.lastStep = name
	return nil
}

func formatSeconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }

// printMemory prints each server's current and peak memory usage, and records the
// largest.
func (b *bench) printMemory(ctx context.Context) error {
	if err := sleep(ctx, memorySettleTime); err != nil {
		return err
	}
	var usage []string
	var resident, peak int64
	for _, p := range b.cluster.agents {
		if pid := p.PID(); p.server {
			usage = append(usage, fmt.Sprintf("%s %d (%d)", p.name, residentBytes(pid)>>20, peakResidentBytes(pid)>>20))
			resident, peak = max(resident, residentBytes(pid)), max(peak, peakResidentBytes(pid))
		}
	}
	fmt.Fprintf(b.out, "  resident MiB (peak): %s\n", strings.Join(usage, ", "))
	b.figures = append(b.figures,
		figure{b.lastStep + ": memory afterward (MiB)", float64(resident >> 20)},
		figure{b.lastStep + ": peak so far (MiB)", float64(peak >> 20)})
	return nil
}

// highestTerm returns the highest Raft term that any of the agents reports.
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
	return 0, errors.Join(errors.New("no server reported its term"), err)
}
