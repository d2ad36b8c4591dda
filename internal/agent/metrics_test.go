package agent

import (
	"encoding/binary"
	"net"
	"net/netip"
	"testing"
	"time"

	"praetor/internal/lib/entropy"
	"praetor/internal/lib/wire"
	"praetor/swim"
)

// Invalid messages are dropped and counted by reason, and the agent keeps running.
func TestDroppedGossipIsCountedByReason(t *testing.T) {
	a, err := startServer(t, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer a.Stop()
	addr := netip.AddrPortFrom(a.cfg.Addresses.Bind, uint16(a.cfg.Ports.SerfLAN))
	count := func(reason string) float64 {
		for _, g := range (agentAPI{a, a.services}).Metrics().Gauges {
			if g.Name == "consul.gossip.dropped."+reason && g.Labels["pool"] == "lan" {
				return g.Value
			}
		}
		t.Fatalf("no gauge for drop reason %s", reason)
		return 0
	}
	sendUDP := func(b []byte) {
		c, err := net.Dial("udp", addr.String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		c.Write(b)
	}
	sendTCP := func(b []byte) {
		c, err := net.Dial("tcp", addr.String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		c.Write(b)
		c.SetReadDeadline(time.Now().Add(waitTimeout))
		c.Read(make([]byte, 1)) // wait for the rejection
	}
	for _, c := range []struct {
		reason string
		send   func()
	}{
		{"malformed", func() { sendUDP([]byte("\x01garbage")) }},
		{"malformed", func() { sendTCP(wire.AppendFrame(nil, []byte("\x01garbage"))) }},
		{"oversized", func() { sendUDP(make([]byte, 32<<10)) }},
		{"oversized", func() { sendTCP(binary.BigEndian.AppendUint32(nil, 1<<31)) }},
		// The first byte is the protocol version, and 9 is unsupported.
		{"version", func() { sendUDP([]byte("\x09\x00\x00\x00\x00\x00")) }},
		{"label", func() { sendUDP(foreignPacket(t, addr)) }},
	} {
		before := count(c.reason)
		c.send()
		eventually(t, c.reason+" is counted once", func() bool { return count(c.reason) == before+1 })
	}
}

// foreignPacket returns a datagram for the given address, sent by a member of a pool
// with a different label.
func foreignPacket(t *testing.T, dest netip.AddrPort) []byte {
	cfg := swim.DefaultLAN()
	cfg.Name, cfg.ID, cfg.Label, cfg.Rand = "stranger", "id", "another", entropy.Source{}.NewRand()
	cfg.Addr = netip.MustParseAddrPort("127.0.0.1:1")
	a, err := swim.New(0, cfg)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Name, cfg.Addr, cfg.Rand = "target", dest, entropy.Source{}.NewRand()
	b, err := swim.New(0, cfg)
	if err != nil {
		t.Fatal(err)
	}
	a.Join(0, dest)
	// Complete the join, so that a has a member to probe.
	for range 2 {
		for _, s := range a.Effects().Streams {
			reply, err := b.StreamRequest(0, cfg.Addr, s.Data)
			if err != nil {
				t.Fatal(err)
			}
			a.StreamReply(0, s.ID, reply, nil)
		}
	}
	for now := time.Duration(0); now < time.Minute; now += 100 * time.Millisecond {
		a.Tick(now)
		if ps := a.Effects().Packets; len(ps) > 0 {
			return ps[0].Data
		}
	}
	t.Fatal("the foreign member sent no packets")
	return nil
}
