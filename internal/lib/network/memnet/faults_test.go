package memnet

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

var addrA, addrB = netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("127.0.0.2")

// hostPair is two hosts and a connection from a to port 1 of b.
type hostPair struct {
	*Net
	a, b           *Host
	client, server net.Conn
}

func withHostPair(t *testing.T, test func(*testing.T, hostPair)) {
	synctest.Test(t, func(t *testing.T) {
		n := New(1)
		p := hostPair{Net: n, a: n.Boot(addrA), b: n.Boot(addrB)}
		l, _ := p.b.Listen("tcp", "127.0.0.2:1")
		p.b.Listen("tcp", "127.0.0.2:2")
		p.client, _ = p.a.DialContext(t.Context(), "tcp", "127.0.0.2:1")
		p.server, _ = l.Accept()
		test(t, p)
	})
}

// read returns the data that arrives on c within d, and the error that ended the read.
func read(c net.Conn, d time.Duration) (string, error) {
	c.SetReadDeadline(time.Now().Add(d))
	b, err := io.ReadAll(c)
	return string(b), err
}

func wantRead(t *testing.T, c net.Conn, d time.Duration, want string, wantErr error) {
	t.Helper()
	if got, err := read(c, d); got != want || !errors.Is(err, wantErr) {
		t.Errorf("read %q, %v; want %q, %v", got, err, want, wantErr)
	}
}

func (p hostPair) dial(address string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_, err := p.a.DialContext(ctx, "tcp", address)
	return err
}

func TestOneWayPartitionDropsOnlyResponses(t *testing.T) {
	withHostPair(t, func(t *testing.T, p hostPair) {
		heal := p.AddRule(Rule{From: addrB, To: addrA, Loss: 1})
		p.client.Write([]byte("request"))
		p.client.Write([]byte("next"))
		wantRead(t, p.server, time.Second, "request", os.ErrDeadlineExceeded)
		p.server.Write([]byte("response"))
		wantRead(t, p.client, 2500*time.Millisecond, "", os.ErrDeadlineExceeded)
		// The request is retransmitted at 0.2, 0.6, 1.4 and 3 seconds.
		if n := p.client.(*conn).Retransmits(); n != 4 {
			t.Errorf("%d retransmissions after 3.5 s, want 4", n)
		}
		heal()
		wantRead(t, p.client, 4*time.Second, "response", os.ErrDeadlineExceeded)
		wantRead(t, p.server, time.Second, "next", os.ErrDeadlineExceeded)
	})
}

func TestOneTimeoutRetransmitsAllLostSegments(t *testing.T) {
	withHostPair(t, func(t *testing.T, p hostPair) {
		heal := p.AddRule(Rule{Loss: 1})
		for _, b := range []byte("abcdef") {
			p.client.Write([]byte{b})
		}
		heal()
		wantRead(t, p.server, minRTO+time.Millisecond, "abcdef", os.ErrDeadlineExceeded)
	})
}

func TestPortPartitionDoesNotAffectOtherPorts(t *testing.T) {
	withHostPair(t, func(t *testing.T, p hostPair) {
		p.AddRule(Rule{To: addrB, Port: 1, Loss: 1})
		if err := p.dial("127.0.0.2:1"); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("dial of the blocked port = %v, want a timeout", err)
		}
		if err := p.dial("127.0.0.2:2"); err != nil {
			t.Errorf("dial another port: %v", err)
		}
		p.client.Write([]byte("x"))
		wantRead(t, p.client, time.Hour, "", syscall.ETIMEDOUT)
	})
}

func TestLossDropsDatagramsButOnlyDelaysStreams(t *testing.T) {
	withHostPair(t, func(t *testing.T, p hostPair) {
		p.AddRule(Rule{Loss: 0.2, Delay: time.Second})
		in, _ := p.b.ListenUDP(netip.AddrPortFrom(addrB, 3))
		out, _ := p.a.DialContext(t.Context(), "udp", "127.0.0.2:3")
		var want []byte
		for i := range byte(200) {
			want = append(want, i)
			out.Write([]byte{i})
			p.client.Write([]byte{i})
		}
		p.client.Close()
		wantRead(t, p.server, time.Second, "", os.ErrDeadlineExceeded)
		wantRead(t, p.server, time.Hour, string(want), nil)
		if got, _ := read(in.(net.Conn), time.Second); len(got) < 140 || len(got) > 180 {
			t.Errorf("%d of 200 datagrams arrived, want about 160", len(got))
		}
	})
}

func TestPeersNoticeKilledProcessImmediately(t *testing.T) {
	withHostPair(t, func(t *testing.T, p hostPair) {
		p.server.Write([]byte("last"))
		p.b.Kill()
		wantRead(t, p.client, time.Millisecond, "last", nil)
		if err := p.dial("127.0.0.2:1"); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("dial() = %v, want ECONNREFUSED", err)
		}
	})
}

func TestPoweredOffHostIsUnresponsiveUntilBoot(t *testing.T) {
	withHostPair(t, func(t *testing.T, p hostPair) {
		p.server.Write([]byte("never sent"))
		p.b.PowerOff()
		p.client.Write([]byte("x"))
		if err := p.dial("127.0.0.2:1"); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("dial() = %v, want a timeout", err)
		}
		wantRead(t, p.client, time.Second, "", os.ErrDeadlineExceeded)
		p.Boot(addrB)
		wantRead(t, p.client, time.Second, "", syscall.ECONNRESET)
	})
}

// connectAgain opens a second connection from a to b.
func (p hostPair) connectAgain() (client, server net.Conn) {
	l, _ := p.b.Listen("tcp", "127.0.0.2:0")
	client, _ = p.a.DialContext(context.Background(), "tcp", l.Addr().String())
	server, _ = l.Accept()
	return client, server
}

func TestConnectionsTakeTurnsOnSlowLink(t *testing.T) {
	withHostPair(t, func(t *testing.T, p hostPair) {
		p.AddRule(Rule{From: addrA, Bandwidth: 50_000})
		other, otherServer := p.connectAgain()
		large := strings.Repeat("0123456789", 25_000)
		p.client.Write([]byte(large))
		p.client.Close()
		other.Write([]byte("small"))
		wantRead(t, otherServer, 50*time.Millisecond, "small", os.ErrDeadlineExceeded)
		other.Write([]byte(large))
		first, _ := read(p.server, 9800*time.Millisecond)
		rest, err := read(p.server, 200*time.Millisecond)
		if rest == "" || first+rest != large || err != nil {
			t.Errorf("read %d bytes in 9.85 s, and then %d, %v; want %d in 10 s", len(first), len(rest), err, len(large))
		}
		wantRead(t, otherServer, time.Second, large, os.ErrDeadlineExceeded)
	})
}

func TestSmallBufferBlocksWritesInOneDirection(t *testing.T) {
	withHostPair(t, func(t *testing.T, p hostPair) {
		remove := p.AddRule(Rule{FromPort: 1, Buffer: 4})
		p.client.Write([]byte("unlimited"))
		p.server.SetWriteDeadline(time.Now().Add(time.Second))
		if n, err := p.server.Write([]byte("abcdef")); n != 4 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("Write() = %d, %v; want 4 and a timeout", n, err)
		}
		p.server.SetWriteDeadline(time.Time{})
		go p.server.Write([]byte("0123456789"))
		synctest.Wait()
		go p.server.Write([]byte("next"))
		wantRead(t, p.client, time.Second, "abcd0123456789next", os.ErrDeadlineExceeded)
		time.AfterFunc(time.Second, remove)
		if _, err := p.server.Write([]byte("0123456789")); err != nil {
			t.Errorf("Write() after the rule was removed: %v", err)
		}
	})
}

func TestCutLooksLikeEndOfStream(t *testing.T) {
	withHostPair(t, func(t *testing.T, p hostPair) {
		p.server.Write([]byte("before "))
		p.AddRule(Rule{From: addrB, CutAfter: 5})
		other, otherServer := p.connectAgain()
		p.server.Write([]byte("abc"))
		p.server.Write([]byte("defg"))
		p.server.Write([]byte("hi"))
		otherServer.Write([]byte("0123"))
		wantRead(t, p.client, time.Second, "before abcde", nil)
		wantRead(t, p.server, time.Second, "", syscall.ECONNRESET)
		wantRead(t, other, time.Second, "0123", os.ErrDeadlineExceeded)
	})
}

func TestPausedHostAcceptsButDoesNotRespond(t *testing.T) {
	withHostPair(t, func(t *testing.T, p hostPair) {
		resume := p.b.Pause()
		if err := p.dial("127.0.0.2:2"); err != nil {
			t.Errorf("dial to a paused host: %v", err)
		}
		io.WriteString(p.client, "request")
		io.WriteString(p.server, "response")
		wantRead(t, p.server, time.Second, "", os.ErrDeadlineExceeded)
		wantRead(t, p.client, time.Second, "", os.ErrDeadlineExceeded)
		time.AfterFunc(time.Second, resume)
		wantRead(t, p.server, time.Second+time.Millisecond, "request", os.ErrDeadlineExceeded)
		wantRead(t, p.client, time.Millisecond, "response", os.ErrDeadlineExceeded)
	})
}

func TestTrafficIsCountedByRoute(t *testing.T) {
	withHostPair(t, func(t *testing.T, p hostPair) {
		io.WriteString(p.client, "request")
		io.WriteString(p.server, "a response does not count")
		p.dial("127.0.0.2:2") // nor does another port
		p.b.Kill()
		p.dial("127.0.0.2:1") // refused
		p.b.PowerOff()
		p.dial("127.0.0.2:1") // times out after retransmissions
		got := p.Traffic()[Route{addrA, netip.AddrPortFrom(addrB, 1)}]
		if want := (Traffic{Dials: 3, Connections: 1, Bytes: len("request")}); got != want {
			t.Errorf("counted %+v, want %+v", got, want)
		}
	})
}

func TestResetOrphansFailsOnlyConnectionsWithoutAPeer(t *testing.T) {
	withHostPair(t, func(t *testing.T, p hostPair) {
		p.b.ResetOrphans()
		if got := p.b.Connections(); len(got) != 1 || got[0].Ended || got[0].Remote.Addr() != addrA {
			t.Errorf("Connections() = %v, want a live one from %v", got, addrA)
		}
		p.a.PowerOff()
		wantRead(t, p.server, time.Minute, "", os.ErrDeadlineExceeded)
		p.b.ResetOrphans()
		wantRead(t, p.server, time.Second, "", syscall.ECONNRESET)
		if got := p.b.Connections(); len(got) != 1 || !got[0].Ended {
			t.Errorf("Connections() = %v, want one that has ended", got)
		}
	})
}
