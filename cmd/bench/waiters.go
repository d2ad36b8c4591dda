package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"time"
)

// holdCommand is the argument that makes a child process of bench hold blocking queries
// open. Several processes are needed because each can open only a limited number of
// sockets.
const holdCommand = "hold"

// waitersPerProcess is the number of blocking queries that one child process holds.
const waitersPerProcess = 8000

// holdQueries opens many blocking queries for watchedKey. It prints a line once they
// have all been sent, and a timestamp each time they have all returned. It exits when
// its standard input is closed. The arguments are the agent's address, a local address,
// the number of queries and the index.
func holdQueries(args []string) error {
	if len(args) != 4 {
		return errors.New("usage: hold ADDR FROM N INDEX")
	}
	from, err := netip.ParseAddr(args[1])
	if err != nil {
		return err
	}
	n, err := strconv.Atoi(args[2])
	if err != nil {
		return err
	}
	index, err := strconv.ParseUint(args[3], 10, 64)
	if err != nil {
		return err
	}
	group, err := startWatchers(args[0], from, n, index)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() { io.Copy(io.Discard, os.Stdin); cancel() }()
	fmt.Println("ready")
	for {
		times, err := group.wait(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		fmt.Println(times[len(times)-1].UnixNano())
	}
}

// A waiterProcess is a child process that holds blocking queries open.
type waiterProcess struct {
	cmd   *exec.Cmd
	lines *bufio.Scanner
	stdin io.Closer
}

func startWaiterProcess(addr, from string, n int, index uint64) (*waiterProcess, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	p := &waiterProcess{
		cmd: exec.Command(self, holdCommand, addr, from, strconv.Itoa(n), strconv.FormatUint(index, 10)),
	}
	p.cmd.Stderr = os.Stderr
	in, err := p.cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p.stdin, p.lines = in, bufio.NewScanner(out)
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	if _, err := p.readLine(); err != nil {
		p.stop()
		return nil, err
	}
	return p, nil
}

func (p *waiterProcess) readLine() (string, error) {
	if !p.lines.Scan() {
		return "", errors.New("a child process holding blocking queries has exited")
	}
	return p.lines.Text(), nil
}

// waitWoken waits until all of the process's queries have returned, and returns the
// time of the last one.
func (p *waiterProcess) waitWoken() (time.Time, error) {
	line, err := p.readLine()
	if err != nil {
		return time.Time{}, err
	}
	ns, err := strconv.ParseInt(line, 10, 64)
	return time.Unix(0, ns), err
}

func (p *waiterProcess) stop() {
	p.stdin.Close()
	p.cmd.Wait()
}

// runWaiters measures how much memory many blocking queries use on the servers, and how
// they affect writes. The queries are spread over the servers, because each one uses a
// file descriptor.
func runWaiters(ctx context.Context, b *bench) error {
	var targets []target
	for _, t := range b.targets {
		if t.role != "client" {
			targets = append(targets, t)
		}
	}
	if b.cluster != nil {
		targets = nil
		for i := range numServers {
			targets = append(targets, target{http: b.cluster.http[i], pids: b.cluster.pids()[i : i+1]})
		}
	}
	index, err := writeWatchedKey(targets[0].http)
	if err != nil {
		return err
	}
	defer cleanUp(targets[0].http)
	if err := b.printWriteLatency(ctx, targets[0], "no waiters"); err != nil {
		return err
	}
	before, err := totalFootprint(targets)
	if err != nil {
		return err
	}
	start := time.Now()
	var procs []*waiterProcess
	defer func() {
		for _, p := range procs {
			p.stop()
		}
	}()
	for remaining := b.waiters; remaining > 0; remaining -= waitersPerProcess {
		i := len(procs)
		p, err := startWaiterProcess(targets[i%len(targets)].http, fmt.Sprintf("127.0.1.%d", i+1),
			min(remaining, waitersPerProcess), index)
		if err != nil {
			return err
		}
		procs = append(procs, p)
	}
	fmt.Fprintf(b.out, "%d waiters on %d servers, started in %v\n",
		b.waiters, len(targets), time.Since(start).Round(time.Millisecond))
	if err := sleep(ctx, 3*time.Second); err != nil {
		return err
	}
	after, err := totalFootprint(targets)
	if err != nil {
		return err
	}
	printFootprint(b.out, b.waiters, before, after)
	if err := b.printWriteLatency(ctx, targets[0], fmt.Sprintf("%d waiters on another key", b.waiters)); err != nil {
		return err
	}
	return b.wakeAll(ctx, targets[0], procs)
}

// printWriteLatency measures and prints the latency of a single writer to keys that
// have no waiters.
func (b *bench) printWriteLatency(ctx context.Context, t target, label string) error {
	s, err := closedLoop(ctx, 1, b.durations, httpLoad(t, putRequests(), "true"), t.cpu)
	if err != nil {
		return err
	}
	printSample(b.out, s, label)
	return s.err
}

func printSample(out io.Writer, s *sample, label string) {
	times := s.latencies.Summary()
	fmt.Fprintf(out, "one writer, %s: p50 %v  p99 %v  max %v\n", label,
		times.Quantile(0.5).Round(time.Microsecond), times.Quantile(0.99).Round(time.Microsecond),
		times.Max.Round(time.Microsecond))
}

// wakeAll writes the key that all waiters are blocked on, while another client writes
// other keys.
func (b *bench) wakeAll(ctx context.Context, t target, procs []*waiterProcess) error {
	type outcome struct {
		s   *sample
		err error
	}
	background := make(chan outcome, 1)
	go func() {
		s, err := closedLoop(ctx, 1, phaseDurations{0, 4 * time.Second}, httpLoad(t, putRequests(), "true"), t.cpu)
		background <- outcome{s, err}
	}()
	for range 2 {
		if err := sleep(ctx, time.Second); err != nil {
			return err
		}
		start := time.Now()
		if _, err := requestOnce(t.http, "PUT", "/v1/kv/"+watchedKey, uniqueValue()); err != nil {
			return err
		}
		writeTime, last := time.Since(start), start
		for _, p := range procs {
			at, err := p.waitWoken()
			if err != nil {
				return err
			}
			if at.After(last) {
				last = at
			}
		}
		fmt.Fprintf(b.out, "write to the watched key: returned after %v, last of %d waiters woken after %v\n",
			writeTime.Round(time.Microsecond), b.waiters, last.Sub(start).Round(time.Millisecond))
	}
	o := <-background
	if o.err != nil {
		return o.err
	}
	printSample(b.out, o.s, "during the wakeups")
	return nil
}
