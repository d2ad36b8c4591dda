package command

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// progressWriter writes to the output of a command that takes long. While nothing comes, a
// line on the terminal counts the seconds.
type progressWriter struct {
	mu       sync.Mutex
	out      io.Writer
	progress io.Writer // nil: nobody looks
	done     chan struct{}
}

// startProgress returns the output, and starts to count. Call stop in the end.
func (c Command) startProgress(label string) *progressWriter {
	w := &progressWriter{out: c.Out, progress: c.Progress, done: make(chan struct{})}
	if c.Progress != nil {
		go w.showElapsed(label, time.Now())
	}
	return w
}

func (w *progressWriter) showElapsed(label string, start time.Time) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-w.done:
			return
		case now := <-tick.C:
			w.mu.Lock()
			fmt.Fprintf(w.progress, "\r%s: %.0f s ", label, now.Sub(start).Seconds())
			w.mu.Unlock()
		}
	}
}

// Write implements io.Writer.
func (w *progressWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clear()
	return w.out.Write(b)
}

func (w *progressWriter) stop() {
	close(w.done)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.clear()
}

// clear takes the line with the seconds off the terminal.
func (w *progressWriter) clear() {
	if w.progress != nil {
		fmt.Fprint(w.progress, "\r\x1b[K")
	}
}
