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

// holdCommand is the argument with which this program starts itself several
// times to hold waiters, because the number of sockets of a process is limited.
const holdCommand = "hold"

// waitersPerProcess is the number of waiters in one process.
const waitersPerProcess = 8000

// hold opens many blocking queries for the key. It prints a line when all have
// been sent, and a line with the time whenever all have been answered. It ends
// when its standard input ends. The arguments are the address of the agent, a
// local address, the number of queries, and the index.
func hold(args []string) error {
	if len(args) != 4 {
		return errors.New("hold: ADDR FROM N INDEX")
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
	c, err := startWatchers(args[0], from, n, index)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	go func() { io.Copy(io.Discard, os.Stdin); cancel() }()
	fmt.Println("asked")
	for {
		times, err := c.wait(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		fmt.Println(times[len(times)-1].UnixNano())
	}
}

// holder is a process that holds waiters.
type holder struct {
	cmd   *exec.Cmd
	lines *bufio.Scanner
	stdin io.Closer
}

func startHolder(addr, from string, n int, index uint64) (*holder, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	h := &holder{cmd: exec.Command(self, holdCommand, addr, from, strconv.Itoa(n), strconv.FormatUint(index, 10))}
	h.cmd.Stderr = os.Stderr
	in, err := h.cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := h.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	h.stdin, h.lines = in, bufio.NewScanner(out)
	if err := h.cmd.Start(); err != nil {
		return nil, err
	}
	if _, err := h.readLine(); err != nil {
		h.stop()
		return nil, err
	}
	return h, nil
}

func (h *holder) readLine() (string, error) {
	if !h.lines.Scan() {
		return "", errors.New("a process that holds waiters has ended")
	}
	return h.lines.Text(), nil
}

// waitWoken waits until all waiters have been woken, and returns the time of the
// last one.
func (h *holder) waitWoken() (time.Time, error) {
	line, err := h.readLine()
	if err != nil {
		return time.Time{}, err
	}
	ns, err := strconv.ParseInt(line, 10, 64)
	return time.Unix(0, ns), err
}

func (h *holder) stop() {
	h.stdin.Close()
	h.cmd.Wait()
}

// runWaiters measures the memory of many blocking queries on the servers, and
// how they affect writes. The queries are spread over the servers, because each
// takes a file descriptor.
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
	index, err := touch(targets[0].http)
	if err != nil {
		return err
	}
	defer cleanUp(targets[0].http)
	if err := b.printWriteLatency(ctx, targets[0], "nobody waits"); err != nil {
		return err
	}
	before, err := totalFootprint(targets)
	if err != nil {
		return err
	}
	start := time.Now()
	var holders []*holder
	defer func() {
		for _, h := range holders {
			h.stop()
		}
	}()
	for left := b.waiters; left > 0; left -= waitersPerProcess {
		i := len(holders)
		h, err := startHolder(targets[i%len(targets)].http, fmt.Sprintf("127.0.1.%d", i+1), min(left, waitersPerProcess), index)
		if err != nil {
			return err
		}
		holders = append(holders, h)
	}
	fmt.Fprintf(b.out, "%d waiters at %d servers, asked within %v\n", b.waiters, len(targets), time.Since(start).Round(time.Millisecond))
	if err := pause(ctx, 3*time.Second); err != nil {
		return err
	}
	after, err := totalFootprint(targets)
	if err != nil {
		return err
	}
	printFootprint(b.out, b.waiters, before, after)
	if err := b.printWriteLatency(ctx, targets[0], fmt.Sprintf("%d wait for another key", b.waiters)); err != nil {
		return err
	}
	return b.wakeAll(ctx, targets[0], holders)
}

// printWriteLatency prints the latency of one writer, for keys without waiters.
func (b *bench) printWriteLatency(ctx context.Context, t target, label string) error {
	s, err := closedLoop(ctx, 1, b.span, httpLoad(t.http, putRequests()), t.cpu)
	if err != nil {
		return err
	}
	printSample(b.out, s, label)
	return s.err
}

func printSample(out io.Writer, s *sample, label string) {
	times := s.times.Summary()
	fmt.Fprintf(out, "one writer, %s: p50 %v  p99 %v  max %v\n", label,
		times.Quantile(0.5).Round(time.Microsecond), times.Quantile(0.99).Round(time.Microsecond), times.Max.Round(time.Microsecond))
}

// wakeAll writes the key of all waiters, while another client writes other keys.
func (b *bench) wakeAll(ctx context.Context, t target, holders []*holder) error {
	type outcome struct {
		s   *sample
		err error
	}
	background := make(chan outcome, 1)
	go func() {
		s, err := closedLoop(ctx, 1, span{0, 4 * time.Second}, httpLoad(t.http, putRequests()), t.cpu)
		background <- outcome{s, err}
	}()
	for range 2 {
		if err := pause(ctx, time.Second); err != nil {
			return err
		}
		start := time.Now()
		if _, err := requestOnce(t.http, "PUT", "/v1/kv/"+watchedKey, uniqueValue()); err != nil {
			return err
		}
		writeTime, last := time.Since(start), start
		for _, h := range holders {
			at, err := h.waitWoken()
			if err != nil {
				return err
			}
			if at.After(last) {
				last = at
			}
		}
		fmt.Fprintf(b.out, "a write to their key: answered after %v, the last of %d woken after %v\n",
			writeTime.Round(time.Microsecond), b.waiters, last.Sub(start).Round(time.Millisecond))
	}
	o := <-background
	if o.err != nil {
		return o.err
	}
	printSample(b.out, o.s, "meanwhile")
	return nil
}
