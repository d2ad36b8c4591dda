package swim

import (
	"fmt"
	"math"
	"testing"
	"time"

	"praetor/internal/dev/script"
	"praetor/swim/coordinate"
)

// rtt returns the round-trip time predicted by two members' coordinates, formatted for
// the script's output.
func (s *scriptRunner) rtt(c script.Command) string {
	a, _ := s.cluster.node(c.Arg(0)).pool.Coordinate()
	b, _ := s.cluster.node(c.Arg(1)).pool.Coordinate()
	return fmt.Sprintf("%.1f ms", a.DistanceTo(b).Seconds()*1000)
}

// newProbingPool returns a Pool that has just pinged a member.
func newProbingPool(t *testing.T, disableCoordinates bool) *Pool {
	p := newTestPool(t)
	p.cfg.Disable.Coordinates = disableCoordinates
	for len(p.probes) == 0 {
		p.Tick(p.Deadline())
	}
	return p
}

func encodeTestCoordinate(change func(*coordinate.Coordinate)) []byte {
	c := coordinate.Origin()
	change(&c)
	return coordinate.Append(nil, c)
}

// An ack does not update the coordinate if it was relayed, arrived over a stream, or
// lacks a valid coordinate. It still completes the probe.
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
		{name: "no coordinate", coord: nil},
		{name: "truncated coordinate", coord: valid[:40], wantRejected: 1},
		{name: "NaN coordinate", coord: nan, wantRejected: 1},
		{name: "disabled", coord: valid, disabled: true},
	} {
		p := newProbingPool(t, c.disabled)
		from := p.probes[0].target.Addr
		if c.relayed {
			from = hostAddr(9)
		}
		before, _ := p.Coordinate()
		p.Packet(p.now+c.after, from, buildMessage(appendAck(nil, kindAck, p.probes[0].seq, c.coord)))
		after, enabled := p.Coordinate()
		if len(p.probes) > 0 {
			t.Errorf("%s: ack did not complete the probe", c.name)
		}
		if s := p.Stats().Places; s.Updates != c.wantUpdates || s.Refused != c.wantRejected ||
			(before != after) != (c.wantUpdates > 0) || enabled == c.disabled {
			t.Errorf("%s: unexpected result: stats %+v, moved %v, enabled %v", c.name, s, before != after, enabled)
		}
	}
}

// An ack carries the coordinate unless coordinates are disabled.
func TestAckCarriesCoordinate(t *testing.T) {
	for _, disabled := range []bool{false, true} {
		p := newTestPool(t)
		p.cfg.Disable.Coordinates = disabled
		p.Effects()
		p.Packet(0, hostAddr(2), buildMessage(appendPing(nil, 7, "web-1")))
		sections, err := p.decodeMessage(nil, p.Effects().Packets[0].Data)
		if err != nil || sections[0].kind != kindAck {
			t.Fatalf("decodeMessage: error %v, sections %+v; want an ack", err, sections)
		}
		if got := len(sections[0].probe.coordinate); (got == coordinate.Size) == disabled {
			t.Errorf("disabled %v: ack has a coordinate of %d bytes", disabled, got)
		}
	}
}

// A Pool retains samples only for known members, which bounds their memory use.
func TestReapingDropsCoordinateSamples(t *testing.T) {
	cl := newCluster(t, 1)
	cl.configure = func(c *Config) { c.ReapAfter = time.Minute }
	a, b := cl.start("a", "id-a", 1), cl.start("b", "id-b", 2)
	b.pool.Join(cl.now, hostAddr(1))
	cl.applyEffects(b)
	cl.run(20 * time.Second)
	if a.pool.Stats().Places.Updates == 0 || a.pool.coordinates.Peers() != 1 {
		t.Fatalf("coordinate stats = %+v, want updates from exactly one peer", a.pool.Stats().Places)
	}
	// Node a's copy of b's coordinate is at most one update behind.
	own, _ := b.pool.Coordinate()
	if c, ok := a.pool.CoordinateOf("b"); !ok || c.DistanceTo(own) > time.Millisecond {
		t.Errorf("CoordinateOf(b) = %v, want about %v", c, own)
	}
	b.up = false
	cl.run(3 * time.Minute)
	if _, known := a.pool.CoordinateOf("b"); known {
		t.Error("coordinate of b is still known after reaping")
	}
	if _, known := a.pool.Member("b"); known || a.pool.coordinates.Peers() != 0 {
		t.Errorf("after reaping: b known = %v, sampled peers = %d; want false, 0", known, a.pool.coordinates.Peers())
	}
}
