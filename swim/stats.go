package swim

// Stats holds counters accumulated since the Pool was created. Fields marked as gauges
// hold current values.
type Stats struct {
	Traffic Traffic
	Dropped Dropped
	Probes  Probes
	Places  Places
	Events  EventStats

	Suspicions uint64 // suspicions started locally, whichever member raised them
	Refuted    uint64 // accusations that this member has refuted
	Failed     uint64 // members declared dead, locally or by peers
	Conflicts  uint64 // claims to a name that belongs to another node
	PushPulls  uint64 // completed push-pulls, as initiator or responder

	Queued int // gauge: updates waiting to be gossiped
	Health int // gauge: the local health multiplier, 0 is healthy
}

// Traffic counts messages and their bytes. A stream has one message each way.
type Traffic struct {
	PacketsIn, PacketsOut uint64
	BytesIn, BytesOut     uint64
	Streams               uint64 // exchanges started by this member
	StreamErrors          uint64 // exchanges that failed or timed out
}

// Dropped counts dropped or ignored input, by reason.
type Dropped struct {
	Malformed   uint64 // corrupt, truncated, or out of range
	Oversized   uint64 // messages over MaxPacket or MaxStream
	Version     uint64 // the message or its sender has no version in common with this member
	Unmatched   uint64 // late or replayed acks that match no ping
	Label       uint64 // messages for another pool
	Misdirected uint64 // pings for another name
	Unknown     uint64 // sections of an unknown kind, skipped
	Strangers   uint64 // new members rejected by Config.Refuse
	Full        uint64 // members, updates, relays or exchanges over their limit
}

// Probes counts failure detector activity.
type Probes struct {
	Sent     uint64 // direct pings, normally one in each protocol period
	Indirect uint64 // ping-reqs
	Streams  uint64 // pings over streams
	Relayed  uint64 // pings on behalf of other members
	Failed   uint64 // probes that ended without an ack
	Nacks    uint64 // nacks received
}

// EventStats counts user events.
type EventStats struct {
	Fired  uint64 // sent by this member
	Heard  uint64 // accepted from other members
	Old    uint64 // ignored: fired before this member joined, or too old to deduplicate
	Queued int    // gauge: events waiting to be gossiped
}

// Places holds the statistics for network coordinates.
type Places struct {
	Updates uint64 // measurements that updated this member's coordinate
	Refused uint64 // measurements ignored because the coordinate or RTT was out of range
	Resets  uint64 // times this member's coordinate went out of range and was reset
}

// Stats returns the counters.
func (p *Pool) Stats() Stats {
	s := p.stats
	s.Queued, s.Health = p.queue.len(), p.health.score
	s.Events.Queued = p.events.queue.len()
	s.Places.Resets = p.coordinates.Resets()
	return s
}
