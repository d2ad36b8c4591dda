// Package nettest is a conformance suite for the transport (the "edge") that carries
// the datagrams and stream exchanges of a [swim.Pool]. The real agent's sockets and the
// simulator's network pass the same tests, so they behave alike. The package is
// exported only for the project's own tests; other programs should not import it.
//
//	func TestEdge(t *testing.T) {
//		nettest.Test(t, func(t *testing.T) nettest.Network { ... })
//	}
package nettest

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"testing"

	"praetor/swim"
)

// Handler receives an edge's incoming traffic in place of a Pool.
type Handler struct {
	Packet func(from netip.AddrPort, b []byte)
	Stream func(from netip.AddrPort, b []byte) ([]byte, error)
	Reply  func(id swim.StreamID, b []byte, err error)
}

// Edge is one member's network endpoint. Do sends the given datagrams and starts the
// given stream exchanges.
type Edge struct {
	Addr  netip.AddrPort // the address at which peers reach this edge
	Do    func(packets []swim.Packet, streams []swim.Stream)
	Close func() // closes it abruptly, as if the process were killed
}

// Network opens edges that can reach each other. It must not lose any of the few
// messages that the tests send. It must not call handlers or Until's condition
// concurrently.
type Network struct {
	Open func(t *testing.T, h Handler) Edge
	// Until waits until ok returns true, or fails the test.
	Until func(t *testing.T, what string, ok func() bool)
}

// Test runs the conformance suite, using a new network for each test.
func Test(t *testing.T, network func(t *testing.T) Network) {
	for _, c := range []struct {
		name string
		test func(t *testing.T, n Network)
	}{
		{"DatagramArrivesIntactWithSender", testDatagrams},
		{"ReceivedDataIsNotOverwritten", testDataNotOverwritten},
		{"DatagramToClosedEdgeIsDropped", testDatagramToClosedEdge},
		{"EachExchangeGetsItsReplyOnce", testExchanges},
		{"RejectedExchangeFails", testRejectedExchange},
		{"ExchangeWithClosedEdgeFails", testExchangeWithClosedEdge},
	} {
		t.Run(c.name, func(t *testing.T) { c.test(t, network(t)) })
	}
}

// A recorder is an edge whose handler records everything that it receives.
type recorder struct {
	edge    Edge
	packets []packet
	replies map[swim.StreamID][]reply
	serve   func(b []byte) ([]byte, error)
}

type packet struct {
	from netip.AddrPort
	data []byte
}

type reply struct {
	data []byte
	err  error
}

func newRecorder(t *testing.T, n Network) *recorder {
	rec := &recorder{replies: map[swim.StreamID][]reply{}}
	rec.edge = n.Open(t, Handler{
		Packet: func(from netip.AddrPort, data []byte) { rec.packets = append(rec.packets, packet{from, data}) },
		Stream: func(_ netip.AddrPort, data []byte) ([]byte, error) { return rec.serve(data) },
		Reply: func(id swim.StreamID, data []byte, err error) {
			rec.replies[id] = append(rec.replies[id], reply{data, err})
		},
	})
	return rec
}

// pattern returns n bytes that depend on the seed and on their position.
func pattern(seed, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(seed + i + i>>8)
	}
	return b
}

func testDatagrams(t *testing.T, n Network) {
	a, b := newRecorder(t, n), newRecorder(t, n)
	for i, size := range []int{1, 100, swim.DefaultLAN().PacketSize} {
		want := pattern(i, size)
		a.edge.Do([]swim.Packet{{To: b.edge.Addr, Data: want}}, nil)
		n.Until(t, fmt.Sprintf("a datagram of %d bytes arrives", size), func() bool { return len(b.packets) == i+1 })
		if got := b.packets[i]; got.from != a.edge.Addr || !bytes.Equal(got.data, want) {
			t.Fatalf("%d bytes from %v arrived as %d bytes from %v", size, a.edge.Addr, len(got.data), got.from)
		}
		b.edge.Do([]swim.Packet{{To: b.packets[i].from, Data: want}}, nil)
		n.Until(t, "the response arrives", func() bool { return len(a.packets) == i+1 })
	}
}

func testDataNotOverwritten(t *testing.T, n Network) {
	a, b := newRecorder(t, n), newRecorder(t, n)
	const count = 50
	for i := range count {
		a.edge.Do([]swim.Packet{{To: b.edge.Addr, Data: pattern(i, 100)}}, nil)
		n.Until(t, "a datagram arrives", func() bool { return len(b.packets) == i+1 })
	}
	for i := range count {
		if !bytes.Equal(b.packets[i].data, pattern(i, 100)) {
			t.Errorf("datagram %d was overwritten after delivery", i)
		}
	}
}

func testDatagramToClosedEdge(t *testing.T, n Network) {
	a, b, closed := newRecorder(t, n), newRecorder(t, n), newRecorder(t, n)
	closed.edge.Close()
	for i := range 3 {
		a.edge.Do([]swim.Packet{
			{To: closed.edge.Addr, Data: pattern(i, 10)}, {To: b.edge.Addr, Data: pattern(i, 10)},
		}, nil)
		n.Until(t, "the other datagram arrives", func() bool { return len(b.packets) == i+1 })
	}
	if len(closed.packets) > 0 {
		t.Errorf("closed edge received %d datagrams, want 0", len(closed.packets))
	}
}

func testExchanges(t *testing.T, n Network) {
	a, b := newRecorder(t, n), newRecorder(t, n)
	b.serve = func(data []byte) ([]byte, error) { return append([]byte("re: "), data...), nil }
	sizes := []int{1, 1000, 1 << 20}
	for i := range 20 {
		sizes = append(sizes, 100+i)
	}
	var requests []swim.Stream
	for i, size := range sizes {
		requests = append(requests, swim.Stream{ID: swim.StreamID(100 + i), To: b.edge.Addr, Data: pattern(i, size)})
	}
	a.edge.Do(nil, requests)
	n.Until(t, "all replies arrive", func() bool { return len(a.replies) == len(requests) })
	for _, s := range requests {
		r := a.replies[s.ID]
		if len(r) != 1 || r[0].err != nil || !bytes.Equal(r[0].data, append([]byte("re: "), s.Data...)) {
			t.Errorf("exchange %d of %d bytes: got %d replies, error %v; want one reply that echoes the request",
				s.ID, len(s.Data), len(r), r[0].err)
		}
	}
}

func testRejectedExchange(t *testing.T, n Network) {
	a, b := newRecorder(t, n), newRecorder(t, n)
	b.serve = func([]byte) ([]byte, error) { return nil, errors.New("no") }
	a.edge.Do(nil, []swim.Stream{{ID: 1, To: b.edge.Addr, Data: []byte("x")}})
	a.waitForFailure(t, n, 1)
}

func testExchangeWithClosedEdge(t *testing.T, n Network) {
	a, closed := newRecorder(t, n), newRecorder(t, n)
	closed.edge.Close()
	a.edge.Do(nil, []swim.Stream{{ID: 1, To: closed.edge.Addr, Data: []byte("x")}})
	a.waitForFailure(t, n, 1)
}

// waitForFailure waits for an exchange to complete and checks that it failed exactly
// once.
func (rec *recorder) waitForFailure(t *testing.T, n Network, id swim.StreamID) {
	t.Helper()
	n.Until(t, "the exchange completes", func() bool { return len(rec.replies) > 0 })
	if r := rec.replies[id]; len(r) != 1 || r[0].err == nil {
		t.Errorf("exchange results = %+v, want one error", r)
	}
}
