package mux

import (
	"bufio"
	"errors"
	"net"
	"os"
	"runtime"
	"time"

	"praetor/internal/lib/progress"
	"praetor/internal/lib/wire"
)

// The protocol version and the limits of a connection.
const (
	version           = 1
	goodbye           = 1                     // the payload of a server's goodbye
	queueLength       = 256                   // frames waiting to be sent
	burstSize         = 64 << 10              // target size of one batched write, in bytes
	heartbeatInterval = 5 * time.Second       // between a client's heartbeats
	silenceTimeout    = 2 * heartbeatInterval // idle time before a client closes the connection
	idleTimeout       = 30 * time.Second      // idle time before a server closes the connection
)

// writeLoop sends queued frames until done is closed or a write fails. It batches the
// waiting frames into one write.
func writeLoop(c net.Conn, queue <-chan []byte, done <-chan struct{}) error {
	w := progress.NewWriter(c)
	var burst []byte
	for {
		select {
		case f := <-queue:
			burst = append(burst[:0], f...)
		case <-done:
			return nil
		}
		runtime.Gosched() // let other goroutines queue their frames
		for more := true; more && len(burst) < burstSize; {
			select {
			case f := <-queue:
				burst = append(burst, f...)
			default:
				more = false
			}
		}
		if _, err := w.Write(burst); err != nil {
			return err
		}
		// Do not retain a buffer that a large frame has grown.
		if cap(burst) > 4*burstSize {
			burst = nil
		}
	}
}

// A frameReader reads the frames that arrive on a connection.
type frameReader struct {
	conn   *progress.Reader
	buffer *bufio.Reader
}

func newFrameReader(c net.Conn) frameReader {
	r := progress.NewReader(c)
	return frameReader{r, bufio.NewReaderSize(r, burstSize)}
}

// next returns the ID and the rest of the next frame. The frame must begin within idle,
// and may then take as long as it makes progress.
func (r frameReader) next(idle time.Duration, limit int) (id uint64, rest []byte, err error) {
	// Wait in two halves, so that a pause of this process cannot use up the time.
	r.conn.Restart(idle / 2)
	if _, err = r.buffer.Peek(1); errors.Is(err, os.ErrDeadlineExceeded) {
		r.conn.Restart(idle / 2)
		_, err = r.buffer.Peek(1)
	}
	if err != nil {
		return 0, nil, err
	}
	r.conn.Restart(progress.Timeout)
	payload, err := wire.ReadFrame(r.buffer, nil, limit)
	if err != nil {
		return 0, nil, err
	}
	return splitID(payload)
}
