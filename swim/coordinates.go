package swim

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"praetor/internal/lib/wire"
	"praetor/swim/coordinate"
)

// newCoordinateClient returns the client that computes this member's coordinate. The
// client has its own random source, so that ping latency cannot affect the Pool's
// random choice of probe and gossip targets. The seed is the Pool's initial sequence
// number, so enabling coordinates consumes no extra values from Config.Rand.
func newCoordinateClient(seed sequence) *coordinate.Client {
	return coordinate.NewClient(rand.New(rand.NewPCG(uint64(seed), 0)))
}

// Coordinate returns this member's network coordinate. enabled is false if
// Disable.Coordinates is set. Each ack carries its sender's coordinate, which is
// combined with the round-trip time to update this member's coordinate.
func (p *Pool) Coordinate() (c coordinate.Coordinate, enabled bool) {
	return p.coordinates.Coordinate(), !p.cfg.Disable.Coordinates
}

// CoordinateOf returns the coordinate of the named member. For a peer, this is the
// coordinate in its most recent ack. ok is false if none is known yet.
func (p *Pool) CoordinateOf(member string) (c coordinate.Coordinate, ok bool) {
	if member == p.self.Name {
		return p.Coordinate()
	}
	return p.coordinates.Of(member)
}

// RTT returns the median round-trip time of the most recent pings to a member, or 0 if
// no ping has been acked yet.
func (p *Pool) RTT(member string) time.Duration { return p.coordinates.RTT(member) }

// encodedCoordinate returns this member's coordinate, encoded for an ack.
func (p *Pool) encodedCoordinate() []byte {
	if p.cfg.Disable.Coordinates {
		return nil
	}
	return coordinate.Append(make([]byte, 0, coordinate.Size), p.coordinates.Coordinate())
}

// updateCoordinate updates this member's coordinate from an ack. It uses only acks that
// come directly from the probe's target, because a relayed ack or an ack over a stream
// does not measure a direct round trip.
func (p *Pool) updateCoordinate(from netip.AddrPort, ack *probeBody) {
	probe := p.findProbe(ack.seq)
	if p.cfg.Disable.Coordinates || len(ack.coordinate) == 0 || probe == nil || from != probe.target.Addr {
		return
	}
	r := wire.NewReader(ack.coordinate)
	coord := coordinate.Decode(r)
	err := r.Close()
	if err == nil {
		err = p.coordinates.Update(probe.target.Name, coord, p.now-probe.sentAt)
	}
	if err != nil {
		p.stats.Places.Refused++
		return
	}
	p.stats.Places.Updates++
}
