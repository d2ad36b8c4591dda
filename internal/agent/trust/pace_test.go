package trust

import (
	"crypto/tls"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"praetor/internal/agenttags"
)

// connFrom is a connection from the given IP address.
type connFrom struct {
	net.Conn
	ip netip.Addr
}

func (c connFrom) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.ip, 40000))
}

var agentIP = netip.MustParseAddr("10.0.0.9")

// newPacedPolicy returns a policy that knows a server at serverAddr, and a function that
// opens a connection to it.
func newPacedPolicy(t *testing.T) (*Policy, func(from netip.Addr) net.Conn) {
	p := must(newTestPolicy(writeCertificates(t), "lan=a cert=server"))
	p.lan.Members()[0].Tags[agenttags.TagRole] = agenttags.RoleServer
	return p, func(from netip.Addr) net.Conn {
		near, far := net.Pipe()
		t.Cleanup(func() { near.Close() })
		go func() { p.Accept(connFrom{far, from}); far.Close() }()
		return near
	}
}

func TestAgentHandshakesQueueWithoutDelayingServers(t *testing.T) {
	for busyFor, wantOK := range map[time.Duration]bool{maxHandshakeWait: true, maxHandshakeWait + time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			p, dial := newPacedPolicy(t)
			for range cap(p.agentHandshakes.Slots) {
				p.agentHandshakes.Acquire()
			}
			start := time.Now()
			time.AfterFunc(busyFor, p.agentHandshakes.Release)
			if _, err := p.HandshakeLAN(dial(serverAddr.Addr()), serverAddr, ProtocolRaft); err != nil || time.Since(start) > 0 {
				t.Errorf("a server's handshake: %v after %v, want success at once", err, time.Since(start))
			}
			if _, err := p.HandshakeLAN(dial(agentIP), serverAddr, 'F'); (err == nil) != wantOK || time.Since(start) != busyFor {
				t.Errorf("an agent's handshake: %v after %v, want success = %v after %v", err, time.Since(start), wantOK, busyFor)
			}
		})
	}
}

// nonReadingConn never reads.
type nonReadingConn struct {
	net.Conn
	done <-chan struct{}
}

func (c nonReadingConn) Read([]byte) (int, error) { <-c.done; return 0, net.ErrClosed }

func TestStalledHandshakesHoldNoSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, dial := newPacedPolicy(t)
		for range cap(p.agentHandshakes.Slots) {
			dial(agentIP).Write([]byte{startTLS})
			nonReading := nonReadingConn{dial(agentIP), t.Context().Done()}
			nonReading.Write([]byte{startTLS})
			go tls.Client(nonReading, &tls.Config{InsecureSkipVerify: true}).Handshake()
		}
		if synctest.Wait(); len(p.agentHandshakes.Slots) > 0 {
			t.Errorf("stalled callers hold %d slots, want none", len(p.agentHandshakes.Slots))
		}
	})
}

func TestFailedHandshakesLeaveNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, dial := newPacedPolicy(t)
		lane := p.agentHandshakes
		for range cap(lane.Slots) {
			lane.Acquire()
		}
		go p.HandshakeLAN(dial(agentIP), serverAddr, 'F') // waits too long
		gone := dial(agentIP)
		go p.HandshakeLAN(gone, serverAddr, 'F')
		time.Sleep(time.Second)
		gone.Close()
		time.Sleep(maxHandshakeWait)
		for range cap(lane.Slots) {
			lane.Release()
		}
		time.Sleep(time.Minute)
		if len(lane.Slots) > 0 || len(p.openConns.conns) > 0 {
			t.Errorf("%d slots are held and %d connections are watched, want none", len(lane.Slots), len(p.openConns.conns))
		}
	})
}

func TestConnectionIsClosedAfterTwoConsecutiveFailedChecks(t *testing.T) {
	p := must(newTestPolicy(writeCertificates(t), "lan=a"))
	var err error
	for range 2 {
		near, _ := net.Pipe()
		p.openConns.wrap(near).watch(func(Rule) error { return err })
	}
	for i, result := range []error{net.ErrClosed, nil, net.ErrClosed, nil, nil, net.ErrClosed, net.ErrClosed} {
		err = result
		if p.recheckConns(); (len(p.openConns.conns) == 2) != (i < 6) || len(p.openConns.conns) == 1 {
			t.Errorf("%d connections are watched after check %d", len(p.openConns.conns), i)
		}
	}
}
