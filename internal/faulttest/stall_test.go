package faulttest

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"praetor/internal/lib/network/memnet"
)

// A pausingConn stops reading from its socket while paused is set.
type pausingConn struct {
	net.Conn
	paused *atomic.Pointer[context.Context] // the pause lasts until the context is done
}

func (c pausingConn) Read(b []byte) (int, error) {
	if ctx := c.paused.Load(); ctx != nil {
		<-(*ctx).Done()
	}
	return c.Conn.Read(b)
}

const (
	// The documented limits on how long a client may accept no data.
	streamStallTimeout   = 30 * time.Second
	responseStallTimeout = 5 * time.Minute
	// smallBuffer is the size of a stalled user's socket buffer and HTTP/2 window. A few
	// log lines fill it.
	smallBuffer = 2048
)

// openStalled calls open with a user who has a connection of their own, and who stops
// reading until ctx is done. With HTTP/2, either the socket or only the stream stalls.
func (u *user) openStalled(ctx context.Context, open func(*user) *stream) *stream {
	transport, paused := u.userTransport(), new(atomic.Pointer[context.Context])
	transport.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := u.userHost.DialContext(ctx, network, addr)
		return pausingConn{conn, paused}, err
	}
	context.AfterFunc(u.ctx, transport.CloseIdleConnections)
	onlyStream := usesTLS(u.layout) && u.rng.IntN(2) == 0
	if onlyStream {
		transport.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: smallBuffer}
	}
	s := open(u.withTransport(transport))
	if s.request += fmt.Sprintf(" (only the stream stalls: %t)", onlyStream); !onlyStream {
		paused.Store(&ctx)
	}
	return s
}

// stopReading lets users stop reading large responses, a log stream and a UI stream. The
// agent must serve others meanwhile, and then drop those users, but not one whose stream
// is merely quiet.
func stopReading(in *incident) {
	value := in.storeBulkData()
	quietAgent := in.viaAgent(in.dc.nodes[len(in.dc.servers)])
	u := in.viaAgent(pick(in.rng, in.client(), pick(in.rng, without(in.nodes, quietAgent.via)...))).targeting(in.dc)
	in.logAction("  stop reading at %s", u.via)
	quiet := quietAgent.open("/v1/agent/monitor")
	defer quiet.leave()
	queriesBefore := u.gauge("consul.http.blocking_queries")

	in.net.AddRule(memnet.Rule{From: u.via.addr, To: userAddr, Buffer: smallBuffer})
	pause, resume := context.WithCancel(in.ctx)
	defer resume()
	get := func(path string) func(*user) *stream { return func(u *user) *stream { return u.open(path) } }
	stall := func(open func(*user) *stream) *stream { return u.openStalled(pause, open) }
	responses := []*stream{
		stall(get("/v1/kv/" + bulkKeys + pick(in.rng, "0?raw", "?recurse", "?recurse&index=1") + "&dc=dc1")),
		stall(get("/v1/" + pick(in.rng, "snapshot?no-history", "health/service/bulk?cached", "health/service/bulk?stale") + "&dc=dc1")),
	}
	streams := []*stream{
		stall(get("/v1/agent/monitor?loglevel=debug")),
		stall(func(u *user) *stream { return u.openLive("kv/"+baselineKey, "health/service/bulk") }),
	}
	u.logLines("filler"+strings.Repeat("x", 400), 40)

	const slack = 15 * time.Second
	start, done := time.Now(), make(chan struct{})
	time.AfterFunc(streamStallTimeout+slack, func() { close(done) })
	u.asserting(independent).send("GET", "kv/"+bulkKeys+"1?raw&index=1", nil).wantBody(value).wantWithin(3 * time.Second)
	u.delete("kv/" + bulkKeys + "?recurse") // comparing the replicas is cheaper without them
	u.sendSmallRequests(done)
	u = u.asserting(released)
	if in.rng.IntN(2) == 0 { // the wait takes most of this fault's CPU time
		in.sleep(time.Until(start.Add(responseStallTimeout + slack)))
	} else {
		responses = nil
	}
	if responses != nil || !usesTLS(in.layout) { // a stalled HTTP/2 socket has the longer limit
		u.wantGaugeAtMost("consul.monitor.listeners", 0)
		if !u.via.server { // on a server, the caches of other agents wait too
			u.wantGaugeAtMost("consul.http.blocking_queries", queriesBefore)
		}
	}
	resume()
	for i, s := range slices.Concat(streams, responses) {
		// A stream may end in any way, but an ordinary response only with an error.
		if ended, err := s.drain(10 * time.Second); !ended || err == nil && i >= len(streams) {
			u.failf("%v; the agent kept sending after a stall of %v", s.response, time.Since(start))
		}
	}

	quietAgent.logLines("after-silence", 1)
	if !quiet.readLines(time.Second, func(line []byte) bool { return bytes.Contains(line, []byte("after-silence")) }) {
		in.asserting(available).failf("%v; the log stream did not survive a silence", quiet.response)
	}
}

// logLines makes the user's agent log at least n lines that contain text.
func (u *user) logLines(text string, n int) {
	u = u.viaAgent(u.via)
	for i := range n {
		u.put(fmt.Sprint("agent/maintenance?enable=", i%2 == 0, "&reason=", text), nil)
	}
}

// drain reads the rest of the stream. It reports whether the agent ended it within
// timeout, and with which error.
func (s *stream) drain(timeout time.Duration) (ended bool, err error) {
	timer := time.AfterFunc(timeout, s.leave)
	_, err = io.Copy(io.Discard, s.reader)
	return timer.Stop(), err
}
