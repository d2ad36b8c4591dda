package coordinate

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// The parameters have the same values as in Serf.
const (
	ce               = 0.25 // how much one measurement changes the error (vivaldi 3.4)
	cc               = 0.25 // how far the member moves along the spring (vivaldi 3.4)
	adjustmentWindow = 20   // how many measurements the adjustment is a mean of
	medianFilterSize = 3    // how many round trips to a peer the median is taken of
	rho              = 150  // the radius, in seconds, at which gravity is strong
	maxRTT           = 10 * time.Second
)

var (
	errRTT               = errors.New("a round trip outside of 0 to 10 s")
	errInvalidCoordinate = errors.New("a coordinate that is not finite or out of bounds")
)

// Client keeps one member's own coordinate and moves it with each measurement.
// It is not safe for concurrent use.
type Client struct {
	coord Coordinate
	rand  *rand.Rand
	peers map[string]peer // what is known of each peer; never ranged over

	residuals [adjustmentWindow]float64 // the latest errors of the space, in seconds
	next      int                       // the index in residues to replace next
	resets    uint64
}

// peer is what a member knows of another one.
type peer struct {
	coord Coordinate // the last one that it has sent
	rtts  []float64  // the last round trips to it, oldest first
}

// NewClient returns a Client at the origin. If two members are at the same
// point, they move apart in a direction that rng chooses.
func NewClient(rng *rand.Rand) *Client {
	return &Client{coord: Origin(), rand: rng, peers: map[string]peer{}}
}

// Coordinate returns the present coordinate.
func (c *Client) Coordinate() Coordinate { return c.coord }

// DistanceTo returns the round trip that is predicted between this member and
// other.
func (c *Client) DistanceTo(other Coordinate) time.Duration { return c.coord.DistanceTo(other) }

// Resets returns how often this member's coordinate went out of bounds and was
// reset to the origin.
func (c *Client) Resets() uint64 { return c.resets }

// Peers returns the number of peers with samples.
func (c *Client) Peers() int { return len(c.peers) }

// Forget drops the samples of a peer.
func (c *Client) Forget(peer string) { delete(c.peers, peer) }

// Update moves the coordinate after a measured round trip to a peer. other is
// the coordinate that the peer has sent. An error says why the measurement was
// refused; then nothing has changed.
func (c *Client) Update(peer string, other Coordinate, rtt time.Duration) error {
	switch {
	case rtt < 0 || rtt > maxRTT:
		return fmt.Errorf("coordinate: update with %v to %s: %w", rtt, peer, errRTT)
	case !other.Valid():
		return fmt.Errorf("coordinate: update with the place of %s: %w", peer, errInvalidCoordinate)
	}
	seconds := max(c.addSample(peer, other, rtt.Seconds()), zeroThreshold)
	c.updateVivaldi(&other, seconds)
	c.updateAdjustment(&other, seconds)
	c.applyGravity()
	if !c.coord.Valid() {
		c.coord, c.residuals = Origin(), [adjustmentWindow]float64{}
		c.resets++
	}
	return nil
}

// addSample notes what a peer has answered, and returns the median of its last
// round trips. So a single slow answer has no effect (Ledlie 2007, 3.1).
func (c *Client) addSample(name string, other Coordinate, rtt float64) float64 {
	s := append(c.peers[name].rtts, rtt)
	if len(s) > medianFilterSize {
		s = slices.Delete(s, 0, 1)
	}
	c.peers[name] = peer{other, s}
	return median(s)
}

func median(s []float64) float64 { return slices.Sorted(slices.Values(s))[len(s)/2] }

// RTT returns the median of the last round trips to a peer; 0: there was none.
func (c *Client) RTT(peer string) time.Duration {
	s := c.peers[peer].rtts
	if len(s) == 0 {
		return 0
	}
	return time.Duration(median(s) * float64(time.Second))
}

// Of returns the last coordinate that a peer has sent. If ok is false, there was
// none.
func (c *Client) Of(peer string) (coord Coordinate, ok bool) {
	p, ok := c.peers[peer]
	return p.coord, ok
}

// updateVivaldi is the algorithm of vivaldi 3.4: a step along the spring. The member
// with the larger error takes the larger step.
func (c *Client) updateVivaldi(other *Coordinate, rtt float64) {
	distance := c.coord.DistanceTo(*other).Seconds()
	sampleError := math.Abs(distance-rtt) / rtt
	weight := c.coord.Error / max(c.coord.Error+other.Error, zeroThreshold)
	alpha := float64(ce * weight)
	c.coord.Error = min(float64(alpha*sampleError)+float64(c.coord.Error*(1-alpha)), ErrorMax)
	c.applyForce(other, float64(cc*weight)*(rtt-distance))
}

// applyForce moves the coordinate away from other by so many seconds, or towards it
// if by is negative. Part of the distance goes into the height (vivaldi 5.4).
func (c *Client) applyForce(other *Coordinate, force float64) {
	direction, length := c.coord.vectorFrom(other)
	if length <= zeroThreshold {
		direction = c.randomUnitVector()
	} else {
		for i := range direction {
			direction[i] /= length
		}
		c.coord.Height = max(c.coord.Height+float64((c.coord.Height+other.Height)*force)/length, HeightMin)
	}
	for i := range direction {
		c.coord.Vec[i] += float64(direction[i] * force)
	}
}

// randomUnitVector returns a unit vector in a random direction.
func (c *Client) randomUnitVector() (v [Dimensions]float64) {
	for i := range v {
		v[i] = c.rand.Float64() - 0.5
	}
	length := norm(&v)
	if length <= zeroThreshold {
		return [Dimensions]float64{1}
	}
	for i := range v {
		v[i] /= length
	}
	return v
}

// updateAdjustment updates the mean of the errors that the space cannot express. Each of
// two members adds half of its mean to a prediction (Lee 2010).
func (c *Client) updateAdjustment(other *Coordinate, rtt float64) {
	c.residuals[c.next] = rtt - c.coord.rawDistance(other)
	c.next = (c.next + 1) % adjustmentWindow
	sum := 0.0
	for _, r := range c.residuals {
		sum += r
	}
	c.coord.Adjustment = sum / (2 * adjustmentWindow)
}

// applyGravity pulls the coordinate towards the origin, weakly near it and strongly
// far away. So the members do not drift away together (Ledlie 2007, 4.2).
func (c *Client) applyGravity() {
	origin := Origin()
	d := c.coord.DistanceTo(origin).Seconds() / rho
	c.applyForce(&origin, -float64(d*d))
}
