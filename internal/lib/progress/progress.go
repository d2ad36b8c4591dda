// Package progress limits the time of a transfer by its progress instead of its total.
//
// A fixed total fails a large transfer on a slow link, and a timeout for each call lets
// a peer hold a resource forever by sending one byte now and then. A [Reader] and a
// [Writer] therefore allow a timeout for each piece of a fixed size. Only the time spent
// waiting for the peer counts, so a stream may be quiet for any length of time.
//
// [Limit] applies both to all requests of an HTTP server.
package progress

import (
	"io"
	"net"
	"sync/atomic"
	"time"
)

// Timeout is the usual time that a peer may take for one piece.
const Timeout = 30 * time.Second

// TimePerByte is how long a slow link (80 kbit/s) takes for a byte. Data that has been
// written may still be in a buffer, so a reply to it may take this much longer.
const TimePerByte = 100 * time.Microsecond

// The sizes of a piece. With Timeout, a peer must send 550 bytes or accept 2.2 kB per
// second. Smaller writes would make large transfers slower on fast links.
const (
	readPiece  = 16 << 10
	writePiece = 64 << 10
)

// precision is how far a deadline may be off. It spares a busy connection from changing
// its deadline for every operation.
const precision = 100 * time.Millisecond

// A meter sets the deadlines for one direction of a transfer.
type meter struct {
	timeout     time.Duration
	setDeadline func(time.Time) error // errors are ignored: the operation then fails too
	// clear removes the deadline after each operation. On a connection, a deadline
	// affects only pending operations, but it resets an HTTP/2 stream even if none is.
	clear bool

	deadline time.Time
	waited   time.Duration // for the current piece
	moved    int           // bytes of the current piece
}

// begin sets the deadline for an operation and returns the time.
func (m *meter) begin() time.Time {
	now := time.Now()
	if d := now.Add(m.timeout - m.waited); d.Sub(m.deadline).Abs() > precision {
		m.deadline = d
		_ = m.setDeadline(d)
	}
	return now
}

// end records an operation that began at start and moved n bytes.
func (m *meter) end(start time.Time, n, piece int) {
	m.waited += time.Since(start)
	if m.moved += n; m.moved >= piece {
		m.waited, m.moved = 0, 0
	}
	if m.clear {
		m.deadline = time.Time{}
		_ = m.setDeadline(m.deadline)
	}
}

// A Reader fails with os.ErrDeadlineExceeded if its peer sends too slowly.
type Reader struct {
	r io.Reader
	meter
}

// NewReader returns a Reader that allows Timeout for each 16 KiB. It takes over the read
// deadline of c.
func NewReader(c net.Conn) *Reader {
	return &Reader{c, meter{timeout: Timeout, setDeadline: c.SetReadDeadline}}
}

// Restart begins a new piece and changes the timeout. A protocol calls it where the peer
// may pause, such as between messages.
func (r *Reader) Restart(timeout time.Duration) { r.timeout, r.waited, r.moved = timeout, 0, 0 }

// Read implements io.Reader.
func (r *Reader) Read(p []byte) (int, error) {
	start := r.begin()
	n, err := r.r.Read(p)
	r.end(start, n, readPiece)
	return n, err
}

// A Writer fails with os.ErrDeadlineExceeded if its peer accepts data too slowly.
type Writer struct {
	w io.Writer
	meter
	total atomic.Int64 // bytes written
}

// NewWriter returns a Writer that allows Timeout for each 64 KiB. It takes over the write
// deadline of c.
func NewWriter(c net.Conn) *Writer {
	return &Writer{w: c, meter: meter{timeout: Timeout, setDeadline: c.SetWriteDeadline}}
}

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		start, n := w.begin(), 0
		n, err = w.w.Write(p[written:min(len(p), written+writePiece)])
		w.end(start, n, writePiece)
		written += n
		w.total.Add(int64(n))
	}
	return written, err
}
