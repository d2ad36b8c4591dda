package world

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"praetor/internal/server"
	"praetor/raft"
	"praetor/sim/fault"
	"praetor/sim/scenario"
)

// This file implements faults for single packets. A rate such as "network loss=5%" hits
// packets at random, but a step can also name one packet: "lose n1 -> n2 append #3"
// drops the third append that n1 sends to n2 after that step. Packets are counted per
// link and kind, so editing another part of the scenario does not change which packet
// the step refers to. Package shrink converts rates into named packets.

// Packet kinds, as named in scenario steps. Raft messages have their own kinds; see
// packetKindOf.
const (
	packetConnect  = "connect" // a connection handshake, in either direction
	packetGossip   = "gossip"  // a datagram
	packetRequest  = "asks"    // a client request, or the request of a gossip exchange
	packetResponse = "answers"
	packetForward  = "forward" // a command that is forwarded to the leader
	packetReply    = "reply"
)

// packetKindOf returns the kind of a message between servers, which is also the first
// word of the message in a trace.
func packetKindOf(b server.PeerBody) string {
	switch {
	case b.Forward != nil:
		return packetForward
	case b.Raft == nil:
		return packetReply
	}
	switch m := b.Raft.Body.(type) {
	case raft.VoteRequest:
		if m.Pre {
			return "pre-vote?"
		}
		return "vote?"
	case raft.VoteResponse:
		if m.Pre {
			return "pre-vote"
		}
		return "vote"
	case raft.AppendRequest:
		return "append"
	case raft.AppendAccept:
		return "match"
	case raft.AppendReject:
		return "no"
	case raft.Heartbeat:
		return "heartbeat"
	case raft.HeartbeatAck:
		return "heartbeat-ack"
	case raft.SnapshotPart:
		return "snapshot"
	case raft.SnapshotAck:
		return "snapshot-ack"
	case raft.TimeoutNow:
		return "timeout-now"
	case raft.ReadRequest:
		return "read?"
	case raft.ReadResponse:
		return "read"
	}
	return "stale"
}

// packetKinds lists all kinds of packets.
var packetKinds = []string{
	packetConnect, packetGossip, packetRequest, packetResponse, packetForward, packetReply,
	"pre-vote?", "vote?", "pre-vote", "vote", "append", "match", "no", "heartbeat", "heartbeat-ack",
	"snapshot", "snapshot-ack", "timeout-now", "read?", "read", "stale",
}

// A packetFault describes what happens to one packet.
type packetFault struct {
	lost       bool          // dropped, or retransmitted if it is a TCP packet
	duplicated bool          // datagrams only: TCP drops duplicates
	delay      time.Duration // added to the link's latency
}

// plannedFault is a fault for a packet that has not been sent yet.
type plannedFault struct {
	kind  string
	nth   int // the fault hits the nth packet of this kind
	count int // packets of this kind so far
	packetFault
	cause *injection
}

// takePlanned removes and returns the faults planned for the packet being sent.
func (l *link) takePlanned(kind string) (faults packetFault) {
	for i := 0; i < len(l.planned); i++ {
		planned := l.planned[i]
		if planned.kind != kind {
			continue
		}
		if planned.count++; planned.count < planned.nth {
			continue
		}
		faults.lost, faults.duplicated, faults.delay = faults.lost || planned.lost, faults.duplicated ||
			planned.duplicated, faults.delay+planned.delay
		planned.cause.fire()
		planned.cause.recordEffect()
		l.planned = slices.Delete(l.planned, i, i+1)
		i--
	}
	return faults
}

// A faultedPacket is a packet that a fault hit.
type faultedPacket struct {
	from, to string
	kind     string
	nth      int
	at       time.Duration
	packetFault
}

// steps returns the scenario steps that reproduce this packet's faults.
func (p faultedPacket) steps() (steps []string) {
	packet := fmt.Sprintf("%s -> %s %s #%d", p.from, p.to, p.kind, p.nth)
	if p.duplicated {
		steps = append(steps, "double "+packet)
	}
	if p.lost {
		steps = append(steps, "lose "+packet)
	}
	if p.delay > 0 {
		steps = append(steps, fmt.Sprintf("delay %s by %v", packet, p.delay))
	}
	return steps
}

// A PacketLog collects the faults that hit individual packets during a run.
type PacketLog struct {
	counts  map[[3]string]int // packets by link and kind
	packets []faultedPacket
}

// logPacket adds a packet to the world's PacketLog, if it has one.
func (l *link) logPacket(kind string, faults packetFault) {
	packetLog := l.world.packetLog
	if packetLog == nil {
		return
	}
	if packetLog.counts == nil {
		packetLog.counts = map[[3]string]int{}
	}
	key := [3]string{l.from.name, l.to.name, kind}
	packetLog.counts[key]++
	if faults != (packetFault{}) {
		packetLog.packets = append(packetLog.packets, faultedPacket{
			l.from.name, l.to.name, kind, packetLog.counts[key], l.world.now, faults,
		})
	}
}

func (r *runner) lose(st scenario.Step) error {
	return r.planFault(st, fault.Lose, packetFault{lost: true})
}

func (r *runner) double(st scenario.Step) error {
	if st.Args[2] != packetGossip {
		return fmt.Errorf("usage: %s", st.Usage())
	}
	return r.planFault(st, fault.Double, packetFault{duplicated: true})
}

func (r *runner) delay(st scenario.Step) error {
	by, err := st.Duration("by", 0)
	if err != nil || by <= 0 {
		return cmp.Or(err, fmt.Errorf("usage: %s", st.Usage()))
	}
	return r.planFault(st, fault.Late, packetFault{delay: by})
}

// planFault plans a fault for one packet on each of the links that a step names.
func (r *runner) planFault(st scenario.Step, kind fault.Kind, faults packetFault) error {
	if !slices.Contains(packetKinds, st.Args[2]) || st.Named["oneway"] != "1" {
		return fmt.Errorf("usage: %s; the packet kinds are %v", st.Usage(), packetKinds)
	}
	nth := 1
	if len(st.Args) == 4 {
		if n, err := fmt.Sscanf(st.Args[3], "#%d", &nth); n != 1 || err != nil || nth < 1 {
			return fmt.Errorf("invalid packet number %s; want #1 or higher", st.Args[3])
		}
	}
	from, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	to, err := r.selectHosts(st.Args[1])
	if err != nil {
		return err
	}
	inj := r.inject(kind)
	for _, a := range from {
		for _, b := range to {
			if a != b {
				l := a.link(b)
				l.planned = append(l.planned, &plannedFault{
					kind: st.Args[2], nth: nth, packetFault: faults, cause: inj,
				})
			}
		}
	}
	return nil
}

// Steps returns scenario steps that reproduce the logged faults. It omits packets to or
// from hosts that the given scenario lines do not create.
func (l *PacketLog) Steps(lines []string) (steps []string) {
	r := &runner{world: newWorld(1, "", nil, false), scenario: &scenario.Scenario{}}
	for _, line := range lines {
		if st, err := scenario.ParseStep(line); err == nil {
			r.runStep(st)
		}
	}
	for _, packet := range l.packets {
		if r.hostNamed(packet.from) != nil && r.hostNamed(packet.to) != nil {
			steps = append(steps, packet.steps()...)
		}
	}
	return steps
}
