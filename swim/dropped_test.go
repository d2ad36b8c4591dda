package swim

import "testing"

// An ack completes its ping only once. A replayed ack is counted and ignored.
func TestReplayedAckIsCounted(t *testing.T) {
	p := newTestPool(t)
	p.Tick(p.Deadline())
	for len(p.probes) == 0 {
		p.Tick(p.Deadline())
	}
	ack := buildMessage(appendAck(nil, kindAck, p.probes[0].seq, nil))
	for want := range uint64(3) {
		p.Packet(p.now, hostAddr(2), ack)
		if got := p.Stats().Dropped.Unmatched; got != want {
			t.Errorf("%d of %d acks unmatched, want %d", got, want+1, want)
		}
	}
	if len(p.probes) > 0 {
		t.Error("probe is still pending after its ack")
	}
}

// A ping meant for a previous owner of this address is not acked.
func TestMisdirectedPingIsCounted(t *testing.T) {
	p := newTestPool(t)
	p.Effects()
	p.Packet(1, hostAddr(2), buildMessage(appendPing(nil, 7, "somebody else")))
	if got := p.Stats().Dropped.Misdirected; got != 1 || len(p.Effects().Packets) > 0 {
		t.Errorf("Misdirected = %d, want 1 and no packets sent", got)
	}
}
