package transport

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"praetor/internal/lib/wire"
	"praetor/internal/server"
	"praetor/raft"
)

// A server must receive its leader's messages even if agents use up all their
// connection slots. Otherwise it would start an election against a healthy leader.
func TestFullPortStillAcceptsLeader(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	received := make(chan raft.NodeID, 1)
	p := NewPort(l, MaxAgentConns+ReservedConns, http.NotFoundHandler(),
		func(_ context.Context, from raft.NodeID, _ server.PeerBody) error {
			received <- from
			return nil
		}, slog.New(slog.DiscardHandler))
	for range MaxAgentConns {
		p.conns[newUnusedConn()] = struct{}{}
		p.agentSlots <- struct{}{}
	}
	go p.Run(t.Context())

	dialAndSend := func(b []byte) net.Conn {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		if _, err := c.Write(b); err != nil {
			t.Fatal(err)
		}
		return c
	}
	if _, err := io.ReadAll(dialAndSend([]byte{portMux})); err != nil {
		t.Errorf("agent connection over the limit: %v, want it closed", err)
	}
	m := raft.Message{From: "leader", To: "s", Cluster: 1, Term: 1, Body: raft.Heartbeat{}}
	b := wire.AppendFrame([]byte{portPeer}, []byte("leader"))
	dialAndSend(wire.AppendFrame(b, server.AppendPeer(nil, server.PeerBody{Raft: &m})))
	if from := <-received; from != "leader" {
		t.Errorf("received a message from %q, want leader", from)
	}
}

func TestFullPortLogsTotalLimit(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	logs, w := io.Pipe()
	defer logs.Close()
	p := NewPort(l, 8, http.NotFoundHandler(), nil, slog.New(slog.NewTextHandler(w, nil)))
	for range 8 {
		p.conns[newUnusedConn()] = struct{}{}
	}
	go p.Run(t.Context())
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if line, err := bufio.NewReader(logs).ReadString('\n'); !strings.Contains(line, " limit=8 ") {
		t.Errorf("logged %q, %v; want a warning with limit=8", line, err)
	}
}

func newUnusedConn() net.Conn { c, _ := net.Pipe(); return c }

// namedConn is a connection from the address with the given name.
type namedConn struct {
	net.Conn
	from string
}

func (c namedConn) RemoteAddr() net.Addr { return &net.UnixAddr{Name: c.from} }

// namedGate knows the addresses of servers by their name.
type namedGate struct{ openGate }

func (namedGate) IsServer(a net.Addr) bool { return strings.HasPrefix(a.String(), "server") }

// Connections that never finish their handshake cannot lock out a server that reconnects,
// even if they come from its own address.
func TestServerDisplacesUnfinishedHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newHandoffListener(nil)
		p := NewPort(l, 4, http.NotFoundHandler(), nil, slog.New(slog.DiscardHandler))
		p.SetGate(namedGate{})
		go p.Run(t.Context())
		closed := make(chan string, 16)
		for _, step := range []struct {
			from   string
			silent bool
			closes []string
		}{
			{"server1", false, nil}, {"server2", true, nil}, {"agent1", true, nil}, {"agent2", true, nil},
			{"agent3", true, []string{"agent3"}},
			{"server3", false, []string{"agent1"}},
			{"server4", false, []string{"agent2"}},
			{"server5", false, []string{"server2"}},
			{"server6", true, []string{"server6"}}, // an established connection is never displaced
		} {
			near, far := net.Pipe()
			go func() { io.Copy(io.Discard, near); closed <- step.from }()
			l.handOff(namedConn{far, step.from})
			if !step.silent {
				near.Write(wire.AppendFrame([]byte{portPeer}, []byte(step.from)))
			}
			synctest.Wait()
			var got []string
			for len(closed) > 0 {
				got = append(got, <-closed)
			}
			if !slices.Equal(got, step.closes) {
				t.Errorf("the connection from %s closed %q, want %q", step.from, got, step.closes)
			}
		}
	})
}
