package mux

import (
	"net"
	"runtime"
	"time"
)

// The limits of a connection.
const (
	version          = 1
	queueLength      = 256              // frames that wait to be sent
	burstSize        = 64 << 10         // bytes that are sent with one write, if so many are waiting
	sendTimeout      = 10 * time.Second // for one write
	heartbeatAfter   = 5 * time.Second  // after so much silence, a client sends a heartbeat
	heartbeatTimeout = 5 * time.Second  // the server must answer a heartbeat within this time
	idleTimeout      = 30 * time.Second // after so much silence, a server closes the connection
)

// pump sends queued frames until done is closed or a write fails. It sends all
// frames that are waiting with one write.
func pump(c net.Conn, queue <-chan []byte, done <-chan struct{}) error {
	var burst []byte
	for {
		select {
		case f := <-queue:
			burst = append(burst[:0], f...)
		case <-done:
			return nil
		}
		runtime.Gosched() // give other goroutines the chance to queue their frames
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
		if cap(burst) > 4*burstSize {
			burst = nil
		}
	}
}
