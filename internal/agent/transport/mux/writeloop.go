package mux

import (
	"net"
	"runtime"
	"time"
)

// The protocol version and the limits of a connection.
const (
	version          = 1
	queueLength      = 256              // frames waiting to be sent
	burstSize        = 64 << 10         // target size of one batched write, in bytes
	sendTimeout      = 10 * time.Second // for one write
	heartbeatAfter   = 5 * time.Second  // idle time before a client sends a heartbeat
	heartbeatTimeout = 5 * time.Second  // time for the server to echo a heartbeat
	idleTimeout      = 30 * time.Second // idle time before a server closes the connection
)

// writeLoop sends queued frames until done is closed or a write fails. It batches the
// waiting frames into one write.
func writeLoop(c net.Conn, queue <-chan []byte, done <-chan struct{}) error {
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
		_ = c.SetWriteDeadline(time.Now().Add(sendTimeout)) // if this fails, so does the write
		if _, err := c.Write(burst); err != nil {
			return err
		}
		// Do not retain a buffer that a large frame has grown.
		if cap(burst) > 4*burstSize {
			burst = nil
		}
	}
}
