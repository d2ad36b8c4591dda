package coordinate

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"praetor/internal/lib/wire"
)

// trainPair returns two clients that have measured the RTT to each other for the given
// number of rounds.
func trainPair(t *testing.T, rtt func(i int) time.Duration, rounds int) (a, b *Client) {
	t.Helper()
	rng := rand.New(rand.NewPCG(1, 2))
	a, b = NewClient(rng), NewClient(rng)
	for i := range rounds {
		if err := a.Update("b", b.Coordinate(), rtt(i)); err != nil {
			t.Fatal(err)
		}
		if err := b.Update("a", a.Coordinate(), rtt(i)); err != nil {
			t.Fatal(err)
		}
	}
	return a, b
}

func constantRTT(d time.Duration) func(int) time.Duration {
	return func(int) time.Duration { return d }
}

// Two members that start at the same point move apart until the prediction
// equals the measurement.
func TestPredictionConvergesToMeasuredRTT(t *testing.T) {
	for _, rtt := range []time.Duration{0, 100 * time.Microsecond, 20 * time.Millisecond, 900 * time.Millisecond, maxRTT} {
		a, b := trainPair(t, constantRTT(rtt), 400)
		got := a.DistanceTo(b.Coordinate())
		if diff := (got - rtt).Abs(); diff > max(rtt/50, 50*time.Microsecond) {
			t.Errorf("DistanceTo() = %v, want about %v", got, rtt)
		}
		if e := a.Coordinate().Error; e > 0.05 && rtt > time.Millisecond {
			t.Errorf("error after 400 rounds at RTT %v = %.3f, want at most 0.05", rtt, e)
		}
		if got != b.DistanceTo(a.Coordinate()) {
			t.Errorf("distance is not symmetric: %v and %v", got, b.DistanceTo(a.Coordinate()))
		}
	}
}

// The median of three RTTs filters out a single outlier.
func TestSingleSlowResponseIsIgnored(t *testing.T) {
	stable, stablePeer := trainPair(t, constantRTT(10*time.Millisecond), 100)
	spiky, spikyPeer := trainPair(t, func(i int) time.Duration {
		if i%7 == 3 {
			return 2 * time.Second
		}
		return 10 * time.Millisecond
	}, 100)
	if stable.Coordinate() != spiky.Coordinate() || stablePeer.Coordinate() != spikyPeer.Coordinate() {
		t.Errorf("a 2 s outlier in every seventh response moved the coordinate:\n%+v\n%+v", stable.Coordinate(), spiky.Coordinate())
	}
}

// vivaldi 3.4: the weight of a step is w = ei/(ei+ej).
func TestSmallerErrorMovesLess(t *testing.T) {
	a, _ := trainPair(t, constantRTT(10*time.Millisecond), 200)
	before, fresh := a.Coordinate(), NewClient(rand.New(rand.NewPCG(3, 4)))
	freshBefore := fresh.Coordinate()
	fresh.Update("a", before, 50*time.Millisecond)
	a.Update("stranger", freshBefore, 50*time.Millisecond)
	after, freshAfter := a.Coordinate(), fresh.Coordinate()
	_, moved := after.vectorFrom(&before)
	_, freshMoved := freshAfter.vectorFrom(&freshBefore)
	if moved*5 > freshMoved {
		t.Errorf("converged member moved %.6f s, want at most a fifth of the new member's %.6f s", moved, freshMoved)
	}
}

// A rejected update changes neither the coordinate nor the samples.
func TestRejectedUpdateChangesNothing(t *testing.T) {
	good := Origin()
	modified := func(change func(*Coordinate)) Coordinate { c := good; change(&c); return c }
	for name, u := range map[string]struct {
		coord Coordinate
		rtt   time.Duration
	}{
		"a negative RTT":     {good, -1},
		"an RTT over 10 s":   {good, maxRTT + 1},
		"a NaN component":    {modified(func(c *Coordinate) { c.Vec[3] = math.NaN() }), time.Millisecond},
		"an infinite height": {modified(func(c *Coordinate) { c.Height = math.Inf(1) }), time.Millisecond},
		"a negative height":  {modified(func(c *Coordinate) { c.Height = -1 }), time.Millisecond},
		"a negative error":   {modified(func(c *Coordinate) { c.Error = -0.1 }), time.Millisecond},
		"a NaN error":        {modified(func(c *Coordinate) { c.Error = math.NaN() }), time.Millisecond},
		"a huge adjustment":  {modified(func(c *Coordinate) { c.Adjustment = 1e300 }), time.Millisecond},
		"a huge component":   {modified(func(c *Coordinate) { c.Vec[0] = 1e308 }), time.Millisecond},
	} {
		a, _ := trainPair(t, constantRTT(time.Millisecond), 3)
		before := a.Coordinate()
		if err := a.Update("c", u.coord, u.rtt); err == nil {
			t.Errorf("Update accepted %s", name)
		}
		if a.Coordinate() != before || len(a.peers) != 1 {
			t.Errorf("Update with %s changed the client's state", name)
		}
	}
}

// A member's coordinate stays valid for any valid coordinates and RTTs that peers
// report. An update that would move it out of bounds resets it, and the reset is
// counted.
func TestCoordinateStaysValidUnderFalseReports(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	c := NewClient(rng)
	for range 20000 {
		var bogus Coordinate
		for i := range bogus.Vec {
			bogus.Vec[i] = maxComponent * (2*rng.Float64() - 1)
		}
		bogus.Height, bogus.Adjustment = maxComponent*rng.Float64(), maxComponent*(2*rng.Float64()-1)
		if err := c.Update("liar", bogus, time.Duration(rng.Int64N(int64(maxRTT)))); err != nil {
			t.Fatal(err)
		}
		if !c.Coordinate().Valid() {
			t.Fatalf("Update produced invalid coordinate %+v", c.Coordinate())
		}
	}
	if c.Resets() == 0 {
		t.Error("the false reports were not extreme enough to trigger a reset")
	}
}

// Forget removes the samples of a peer.
func TestForgetDropsPeerSamples(t *testing.T) {
	a, _ := trainPair(t, constantRTT(time.Millisecond), 5)
	a.Forget("b")
	a.Forget("nobody")
	if len(a.peers) != 0 {
		t.Errorf("tracking %d peers after Forget, want 0", len(a.peers))
	}
}

// Members far from the origin move toward it even if the distances between them are
// already accurate.
func TestGravityPullsTowardOrigin(t *testing.T) {
	a, b := trainPair(t, constantRTT(500*time.Millisecond), 500)
	const drift = 20.0
	a.coord.Vec[0] += drift
	b.coord.Vec[0] += drift
	for range 2000 {
		a.Update("b", b.Coordinate(), 500*time.Millisecond)
		b.Update("a", a.Coordinate(), 500*time.Millisecond)
	}
	if x := a.Coordinate().Vec[0]; x > 0.9*drift {
		t.Errorf("Vec[0] after 2000 rounds = %.2f, want at most 18", x)
	}
}

// No input causes a panic. A coordinate that decodes is valid and encodes to
// the same bytes.
func FuzzDecode(f *testing.F) {
	a, b := Origin(), Origin()
	a.Vec[0], b.Vec[7] = math.NaN(), -12.5
	for _, c := range []Coordinate{a, b} {
		f.Add(Append(nil, c))
	}
	f.Add(make([]byte, Size-1))
	f.Fuzz(func(t *testing.T, in []byte) {
		r := wire.NewReader(in)
		c := Decode(r)
		if r.Close() != nil {
			return
		}
		if !c.Valid() {
			t.Fatalf("Decode returned invalid coordinate %+v", c)
		}
		if out := Append(nil, c); string(out) != string(in) {
			t.Fatalf("%x was re-encoded as %x", in, out)
		}
	})
}

func TestRTTIsMedianOfRecentSamples(t *testing.T) {
	c := NewClient(rand.New(rand.NewPCG(1, 1)))
	if got := c.RTT("b"); got != 0 {
		t.Errorf("RTT of an unmeasured peer = %v, want 0", got)
	}
	for _, ms := range []int{900, 20, 10, 400} {
		if err := c.Update("b", Origin(), time.Duration(ms)*time.Millisecond); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.RTT("b").Round(time.Millisecond); got != 20*time.Millisecond {
		t.Errorf("RTT after samples of 900, 20, 10 and 400 ms = %v, want 20ms", got)
	}
}
