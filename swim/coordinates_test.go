package swim

import (
	"fmt"
	"math"
	"testing"
	"time"

	"praetor/internal/dev/script"
	"praetor/swim/coordinate"
)

// rtt prints the round trip that the coordinates of two members predict.
func (s *scriptRunner) rtt(c script.Command) string {
	a, _ := s.g.node(c.Arg(0)).pool.Coordinate()
	b, _ := s.g.node(c.Arg(1)).pool.Coordinate()
	return fmt.Sprintf("%.1f ms", a.DistanceTo(b).Seconds()*1000)
}

// newProbingPool returns a Pool that has just pinged a member.
func newProbingPool(t *testing.T, disable bool) *Pool {
	p := newTestPool(t)
	p.cfg.Disable.Coordinates = disable
	for p.probe == nil {
		p.Tick(p.Deadline())
	}
	return p
}

func encodeTestCoordinate(change func(*coordinate.Coordinate)) []byte {
	c := coordinate.Origin()
	change(&c)
	return coordinate.Append(nil, c)
}

// An ack that came through another member or over a stream does not move the
// coordinate, nor does one without a valid coordinate. All of them still count
// as acks.
func TestOnlyDirectAckUpdatesCoordinate(t *testing.T) {
	valid := encodeTestCoordinate(func(*coordinate.Coordinate) {})
	nan := encodeTestCoordinate(func(c *coordinate.Coordinate) { c.Vec[2] = math.NaN() })
	for _, c := range []struct {
		name                      string
		coord                     []byte
		disabled                  bool
		relayed                   bool
		after                     time.Duration
		wantUpdates, wantRejected uint64
	}{
		{name: "direct", coord: valid, wantUpdates: 1},
		{name: "after 400 ms", coord: valid, after: 400 * time.Millisecond, wantUpdates: 1},
		{name: "relayed", coord: valid, relayed: true},
		{name: "without a place", coord: nil},
		{name: "with half a place", coord: valid[:40], wantRejected: 1},
		{name: "with a place of NaN", coord: nan, wantRejected: 1},
		{name: "disabled", coord: valid, disabled: true},
	} {
		p := newProbingPool(t, c.disabled)
		from := p.probe.target.Addr
		if c.relayed {
			from = hostAddr(9)
		}
		before, _ := p.Coordinate()
		p.Packet(p.now+c.after, from, buildMessage(appendAck(nil, kindAck, p.probe.seq, c.coord)))
		after, enabled := p.Coordinate()
		if p.probe != nil {
			t.Errorf("%s: the ack did not count", c.name)
		}
		if s := p.Stats().Places; s.Updates != c.wantUpdates || s.Refused != c.wantRejected || (before != after) != (c.wantUpdates > 0) || enabled == c.disabled {
			t.Errorf("%s: %+v, moved %v, enabled %v", c.name, s, before != after, enabled)
		}
	}
}

// An ack carries the coordinate unless coordinates are disabled.
func TestAckCarriesTheCoordinate(t *testing.T) {
	for _, disabled := range []bool{false, true} {
		p := newTestPool(t)
		p.cfg.Disable.Coordinates = disabled
		p.Effects()
		p.Packet(0, hostAddr(2), buildMessage(appendPing(nil, 7, "web-1")))
		sections, err := p.decodeMessage(nil, p.Effects().Packets[0].Data)
		if err != nil || sections[0].kind != kindAck {
			t.Fatalf("%v, %+v", err, sections)
		}
		if got := len(sections[0].probe.coordinate); (got == coordinate.Size) == disabled {
			t.Errorf("disabled %v: an ack with a place of %d bytes", disabled, got)
		}
	}
}

// A Pool keeps samples only for members that it knows, so their memory is
// bounded.
func TestReapingDropsCoordinateSamples(t *testing.T) {
	g := newCluster(t, 1)
	g.conf = func(c *Config) { c.ReapAfter = time.Minute }
	a, b := g.start("a", "id-a", 1), g.start("b", "id-b", 2)
	b.pool.Join(g.now, hostAddr(1))
	g.applyEffects(b)
	g.run(20 * time.Second)
	if a.pool.Stats().Places.Updates == 0 || a.pool.coordinates.Peers() != 1 {
		t.Fatalf("%+v", a.pool.Stats().Places)
	}
	// What a knows of b's position is at most one of b's own steps old.
	own, _ := b.pool.Coordinate()
	if c, ok := a.pool.CoordinateOf("b"); !ok || c.DistanceTo(own) > time.Millisecond {
		t.Errorf("a has %v for b's position, which is %v", c, own)
	}
	b.up = false
	g.run(3 * time.Minute)
	if _, known := a.pool.CoordinateOf("b"); known {
		t.Error("the position of b is still known")
	}
	if _, known := a.pool.Member("b"); known || a.pool.coordinates.Peers() != 0 {
		t.Errorf("b known: %v; samples of %d peers", known, a.pool.coordinates.Peers())
	}
}
