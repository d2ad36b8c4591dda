package memnet

import (
	"os"
	"slices"
	"syscall"
)

const (
	defaultBuffer = 10 << 20 // Linux's largest send and receive buffers together
	packetSize    = 1448     // payload of a TCP packet on a slow link
)

// Write implements net.Conn. It blocks while the connection's buffer is full.
func (c *conn) Write(b []byte) (n int, err error) {
	c.ready.L.Lock()
	defer c.ready.L.Unlock()
	c.writers++
	if err = c.wait(&c.writeDeadline, func() bool { return !c.writing }); err == nil {
		c.writing = true
		n, err = c.write(b)
		c.writing = false
	}
	if c.traffic != nil {
		c.traffic.Bytes += n
	}
	c.writers--
	c.wakeWriter()
	if err != nil {
		return n, c.opError("write", err)
	}
	return n, nil
}

func (c *conn) write(b []byte) (n int, err error) {
	broken := func() bool { return c.err != 0 || c.finSent }
	for {
		if err := c.wait(&c.writeDeadline, func() bool { return len(b) == 0 || broken() || c.room() > 0 }); err != nil {
			return n, err
		}
		if broken() {
			return n, os.NewSyscallError("write", syscall.EPIPE)
		}
		if size := min(len(b)-n, c.room()); size > 0 {
			c.queue(segment{data: slices.Clone(b[n : n+size])})
			n += size
		}
		if n == len(b) {
			return n, nil
		}
	}
}

// room returns how many more bytes the connection's buffer holds.
func (c *conn) room() int {
	size := defaultBuffer
	for _, r := range c.host.net.rules {
		if r.Buffer > 0 && r.matches(c.local, c.peer.local) {
			size = min(size, r.Buffer)
		}
	}
	if c.peer.closed || c.peer.err != 0 { // the next segment provokes a reset
		return size - c.inTransit
	}
	return size - c.inTransit - c.peer.received.Len()
}

// queue sends s after all earlier segments.
func (c *conn) queue(s segment) {
	c.unsent, c.inTransit = append(c.unsent, s), c.inTransit+len(s.data)
	c.host.whenRunning(func() {
		if !c.onLink {
			c.pump()
		}
	})
}

// pump sends the unsent segments. On a slow link, it sends one packet at a time.
func (c *conn) pump() {
	n := c.host.net
	for c.onLink = false; len(c.unsent) > 0 && !c.onLink; {
		s := c.nextSegment()
		wait := n.enqueue(c.local, c.peer.local, len(s.data))
		if c.send(s, wait); wait > 0 {
			c.onLink = true
			n.after(wait, c.pump)
		}
	}
}

// nextSegment removes from unsent as much of its first segment as the rules let through
// in one piece.
func (c *conn) nextSegment() segment {
	s := c.unsent[0]
	size := len(s.data)
	var cutters []*Rule
	for _, r := range c.host.net.rules {
		if r.Bandwidth > 0 && r.matches(c.local, c.peer.local) {
			size = min(size, packetSize)
		}
		if r.CutAfter > r.sent[c] && r.matches(c.local, c.peer.local) {
			size, cutters = min(size, r.CutAfter-r.sent[c]), append(cutters, r)
		}
	}
	for _, r := range cutters {
		r.sent[c] += size
		s.cut = s.cut || r.sent[c] == r.CutAfter
	}
	if s.data, c.unsent[0].data = s.data[:size], s.data[size:]; len(c.unsent[0].data) == 0 {
		c.unsent = slices.Delete(c.unsent, 0, 1)
	}
	return s
}
