package command

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// A progressWriter writes the output of a slow command. Between writes, it shows the
// elapsed seconds on the terminal.
type progressWriter struct {
	mu       sync.Mutex
	out      io.Writer
	progress io.Writer // may be nil
	done     chan struct{}
}

// startProgress returns a progressWriter and starts its timer. The caller must call
// stop.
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

// clear erases the progress line from the terminal.
func (w *progressWriter) clear() {
	if w.progress != nil {
		fmt.Fprint(w.progress, "\r\x1b[K")
	}
}
