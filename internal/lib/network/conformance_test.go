package network_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/lib/network"
	"praetor/internal/lib/network/memnet"
)

var localhost = netip.MustParseAddr("127.0.0.1")

// TestConformance checks that both the system network and memnet have every behavior
// that agents rely on.
func TestConformance(t *testing.T) {
	for name, test := range map[string]func(*testing.T, network.Network){
		"a stream keeps its order and ends with EOF": testStream,
		"a half-closed connection still receives":    testHalfClose,
		"writing to a closed peer fails":             testWriteToClosedPeer,
		"a write blocks until the peer reads":        testFullBuffer,
		"closing either end ends a blocked write":    testCloseWithFullBuffer,
		"deadlines interrupt and can be reset":       testDeadlines,
		"Close interrupts a blocked call":            testClose,
		"a closed port refuses connections":          testRefused,
		"a canceled dial fails":                      testCanceledDial,
		"a port cannot be bound twice":               testPortInUse,
		"datagrams keep their boundaries":            testDatagrams,
		"an IP address resolves to itself":           testLookup,
	} {
		t.Run("system/"+name, func(t *testing.T) { test(t, network.System) })
		t.Run("memory/"+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, memnet.New(1).Boot(localhost)) })
		})
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func wantError(t *testing.T, op string, got, want error) {
	t.Helper()
	var opErr *net.OpError
	if !errors.Is(got, want) || !errors.As(got, &opErr) || opErr.Op != op {
		t.Errorf("got error %v, want a *net.OpError for %s that wraps %q", got, op, want)
	}
}

func listen(t *testing.T, n network.Network) net.Listener {
	l := must(n.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { l.Close() })
	return l
}

func listenUDP(t *testing.T, n network.Network) network.PacketConn {
	p := must(n.ListenUDP(netip.AddrPortFrom(localhost, 0)))
	t.Cleanup(func() { p.Close() })
	return p
}

func connect(t *testing.T, n network.Network) (client, server net.Conn) {
	l := listen(t, n)
	client = must(n.DialContext(t.Context(), "tcp", l.Addr().String()))
	server = must(l.Accept())
	t.Cleanup(func() { client.Close(); server.Close() })
	return client, server
}

func testStream(t *testing.T, n network.Network) {
	client, server := connect(t, n)
	if a, b := client.LocalAddr().(*net.TCPAddr), server.RemoteAddr().(*net.TCPAddr); a.String() != b.String() {
		t.Errorf("the client is %v, but the server sees %v", a, b)
	}
	var want []byte
	for i := range 200 {
		want = append(want, bytes.Repeat([]byte{byte(i)}, 10_000)...)
	}
	go func() {
		defer client.Close()
		// The wrappers hide WriteTo and ReadFrom, so that the data is written in
		// 7001-byte pieces.
		io.CopyBuffer(struct{ io.Writer }{client}, struct{ io.Reader }{bytes.NewReader(want)}, make([]byte, 7001))
	}()
	if got := must(io.ReadAll(server)); !bytes.Equal(got, want) {
		t.Errorf("received %d bytes that differ from the %d sent", len(got), len(want))
	}
}

func testHalfClose(t *testing.T, n network.Network) {
	client, server := connect(t, n)
	client.(interface{ CloseWrite() error }).CloseWrite()
	must(io.ReadAll(server))
	must(server.Write([]byte("response")))
	server.Close()
	if got := must(io.ReadAll(client)); string(got) != "response" {
		t.Errorf("received %q, want response", got)
	}
}

func testWriteToClosedPeer(t *testing.T, n network.Network) {
	client, server := connect(t, n)
	server.Close()
	must(io.ReadAll(client))
	other, echo := connect(t, n)
	for range 1000 {
		if _, err := client.Write([]byte{0}); err != nil {
			return
		}
		must(other.Write([]byte{0})) // wait one packet delay for the reset to arrive
		must(echo.Read([]byte{0}))
	}
	t.Error("writes to a closed peer never failed")
}

// fill writes to c until a write times out, and returns the number of bytes accepted.
func fill(t *testing.T, c net.Conn) (total int) {
	defer c.SetWriteDeadline(time.Time{})
	for chunk := make([]byte, 1<<20+1); total < 1<<28; {
		c.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
		n, err := c.Write(chunk)
		if total += n; err != nil {
			wantError(t, "write", err, os.ErrDeadlineExceeded)
			return total
		}
	}
	t.Fatalf("wrote %d bytes that nobody reads", total)
	return total
}

// moreThanBuffered exceeds what the socket buffers of a connection can hold.
const moreThanBuffered = 64 << 20

func testFullBuffer(t *testing.T, n network.Network) {
	client, server := connect(t, n)
	want := fill(t, client) + moreThanBuffered
	go func() {
		defer client.Close()
		client.Write(make([]byte, moreThanBuffered))
	}()
	if got := must(io.Copy(io.Discard, server)); got != int64(want) {
		t.Errorf("received %d bytes, want %d", got, want)
	}
}

func testCloseWithFullBuffer(t *testing.T, n network.Network) {
	data := make([]byte, moreThanBuffered)
	for i := range 2 {
		client, server := connect(t, n)
		fill(t, client)
		go []net.Conn{client, server}[i].Close()
		if size, err := client.Write(data); err == nil || size == len(data) {
			t.Errorf("Write() = %d, %v; want a partial write and an error", size, err)
		}
	}
}

func testDeadlines(t *testing.T, n network.Network) {
	client, server := connect(t, n)
	b := make([]byte, 1)
	server.SetReadDeadline(time.Now().Add(time.Millisecond))
	_, err := server.Read(b)
	wantError(t, "read", err, os.ErrDeadlineExceeded)
	if e, ok := err.(net.Error); !ok || !e.Timeout() {
		t.Errorf("%v is not a timeout", err)
	}
	server.SetReadDeadline(time.Time{})
	go server.SetDeadline(time.Unix(1, 0))
	_, err = server.Read(b)
	wantError(t, "read", err, os.ErrDeadlineExceeded)
	_, err = server.Write(b)
	wantError(t, "write", err, os.ErrDeadlineExceeded)

	server.SetDeadline(time.Time{})
	must(client.Write([]byte{7}))
	if must(server.Read(b)); b[0] != 7 {
		t.Errorf("read %v after the deadline was reset, want [7]", b)
	}
}

func testClose(t *testing.T, n network.Network) {
	l, p := listen(t, n), listenUDP(t, n)
	c, _ := connect(t, n)
	go l.Close()
	_, err := l.Accept()
	wantError(t, "accept", err, net.ErrClosed)
	go p.Close()
	_, _, err = p.ReadFrom(make([]byte, 1))
	wantError(t, "read", err, net.ErrClosed)
	go c.Close()
	_, err = c.Read(make([]byte, 1))
	wantError(t, "read", err, net.ErrClosed)
	_, err = c.Write([]byte{0})
	wantError(t, "write", err, net.ErrClosed)
	wantError(t, "close", c.Close(), net.ErrClosed)
}

func testRefused(t *testing.T, n network.Network) {
	client, _ := connect(t, n) // keeps its port from being reused, but does not listen on it
	_, err := n.DialContext(t.Context(), "tcp", client.LocalAddr().String())
	wantError(t, "dial", err, syscall.ECONNREFUSED)
}

func testCanceledDial(t *testing.T, n network.Network) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := n.DialContext(ctx, "tcp", listen(t, n).Addr().String())
	wantError(t, "dial", err, context.Canceled)
}

func testPortInUse(t *testing.T, n network.Network) {
	_, err := n.Listen("tcp", listen(t, n).Addr().String())
	wantError(t, "listen", err, syscall.EADDRINUSE)
	_, err = n.ListenUDP(listenUDP(t, n).LocalAddr().(*net.UDPAddr).AddrPort())
	wantError(t, "listen", err, syscall.EADDRINUSE)
}

func testDatagrams(t *testing.T, n network.Network) {
	server := listenUDP(t, n)
	client := must(n.DialContext(t.Context(), "udp", server.LocalAddr().String()))
	defer client.Close()
	must(client.Write([]byte("truncated")))
	b := make([]byte, 5)
	size, from, err := server.ReadFromUDPAddrPort(b)
	if err != nil || string(b[:size]) != "trunc" || from.String() != client.LocalAddr().String() {
		t.Fatalf("read %q from %v: %v", b[:size], from, err)
	}
	must(listenUDP(t, n).WriteToUDPAddrPort([]byte("other"), from)) // a dialed socket ignores other senders
	must(server.WriteToUDPAddrPort([]byte("pong"), from))
	if got := b[:must(client.Read(b))]; string(got) != "pong" {
		t.Errorf("read %q, want pong", got)
	}
	_, err = client.Write(make([]byte, 1<<16))
	wantError(t, "write", err, syscall.EMSGSIZE)
}

func testLookup(t *testing.T, n network.Network) {
	if got := must(n.LookupNetIP(t.Context(), "ip", "127.0.0.1")); len(got) != 1 || got[0].Unmap() != localhost {
		t.Errorf("LookupNetIP(127.0.0.1) = %v, want [127.0.0.1]", got)
	}
}
