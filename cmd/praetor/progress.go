package main

import (
	"fmt"
	"io"
	"sync"
	"time"
)

const (
	progressDelay       = 2 * time.Second // a faster transfer prints nothing
	progressRedraw      = 250 * time.Millisecond
	progressLogInterval = 10 * time.Second
	progressLogMinBytes = 256 << 10 // a smaller transfer is not worth a line in a log
)

// progress reports a slow transfer. On a terminal it redraws one line and erases it at
// the end. Elsewhere it prints a plain line every progressLogInterval.
type progress struct {
	stop func() // ends the reports; call it before printing anything else

	mu          sync.Mutex
	stage       string
	done, total int64 // bytes in this stage; total is 0 if unknown
	transferred int64 // bytes in all stages
}

// startProgress starts reporting to w.
func startProgress(w io.Writer, terminal bool, stage string, total int64) *progress {
	p := &progress{stage: stage, total: total}
	quit := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() { p.report(w, terminal, quit) })
	p.stop = sync.OnceFunc(func() { close(quit); wg.Wait() })
	return p
}

func (p *progress) report(w io.Writer, terminal bool, quit <-chan struct{}) {
	width := 0 // of the line on the terminal
	for wait := progressDelay; ; {
		select {
		case <-time.After(wait):
		case <-quit:
			if width > 0 {
				fmt.Fprintf(w, "\r%*s\r", width, "")
			}
			return
		}
		switch line, transferred := p.status(); {
		case terminal:
			width, wait = max(width, len(line)), progressRedraw
			fmt.Fprintf(w, "\r%-*s", width, line)
		case transferred >= progressLogMinBytes:
			wait = progressLogInterval
			fmt.Fprintln(w, line)
		}
	}
}

func (p *progress) status() (line string, transferred int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	const mib = 1 << 20
	line = fmt.Sprintf("%s: %.1f MiB", p.stage, float64(p.done)/mib)
	if p.total > 0 {
		line += fmt.Sprintf(" of %.1f MiB (%d%%)", float64(p.total)/mib, 100*p.done/p.total)
	}
	return line, p.transferred
}

// begin starts the next stage, which transfers total bytes.
func (p *progress) begin(stage string, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stage, p.done, p.total = stage, 0, total
}

// Write counts b as transferred. Use it with io.TeeReader or io.MultiWriter.
func (p *progress) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done += int64(len(b))
	p.transferred += int64(len(b))
	return len(b), nil
}
