package swim

import (
	"math/rand/v2"
	"net/netip"
	"time"

	"praetor/internal/lib/wire"
	"praetor/swim/coordinate"
)

// newCoordinates returns the client that computes this member's coordinate. It
// has its own random numbers, with a seed that is drawn in any case. So the
// time that a ping took cannot change which members get the next probes and
// gossip.
func newCoordinates(seed sequence) *coordinate.Client {
	return coordinate.NewClient(rand.New(rand.NewPCG(uint64(seed), 0)))
}

// Coordinate returns this member's position in the network. enabled is false
// if Disable.Coordinates switches positions off. Each ack carries the
// coordinate of its sender, and the round trip to the sender moves this
// member's own.
func (p *Pool) Coordinate() (c coordinate.Coordinate, enabled bool) {
	return p.coordinates.Coordinate(), !p.cfg.Disable.Coordinates
}

// CoordinateOf returns the position of a member: its own for this one, and for
// another the last that came with an ack. If ok is false, none is known yet.
func (p *Pool) CoordinateOf(member string) (c coordinate.Coordinate, ok bool) {
	if member == p.self.Name {
		return p.Coordinate()
	}
	return p.coordinates.Of(member)
}

// RTT returns how long a round trip to a member takes: the median of the last
// pings. It is 0 if no ping was answered yet.
func (p *Pool) RTT(member string) time.Duration { return p.coordinates.RTT(member) }

// encodedCoordinate returns this member's coordinate as an ack carries it.
func (p *Pool) encodedCoordinate() []byte {
	if p.cfg.Disable.Coordinates {
		return nil
	}
	return coordinate.Append(make([]byte, 0, coordinate.Size), p.coordinates.Coordinate())
}

// updateCoordinate moves this member's coordinate after an ack. Only an ack
// that comes directly from the target counts. If another member passed it on,
// or it came over a stream, then the time is not that of a direct round trip.
func (p *Pool) updateCoordinate(from netip.AddrPort, b *probeBody) {
	probe := p.probe
	if p.cfg.Disable.Coordinates || len(b.coordinate) == 0 || probe == nil || probe.seq != b.seq || from != probe.target.Addr {
		return
	}
	r := wire.NewReader(b.coordinate)
	coord := coordinate.Decode(r)
	err := r.Close()
	if err == nil {
		err = p.coordinates.Update(probe.target.Name, coord, p.now-probe.sent)
	}
	if err != nil {
		p.stats.Places.Refused++
		return
	}
	p.stats.Places.Updates++
}
