package transport

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"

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
	p := NewPort(l, MaxAgentConns+ReservedConns, http.NotFoundHandler(), func(_ context.Context, from raft.NodeID, _ server.PeerBody) error {
		received <- from
		return nil
	}, slog.New(slog.DiscardHandler))
	for range MaxAgentConns {
		p.slots <- struct{}{}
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
		p.slots <- struct{}{}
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
