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
	errorGain        = 0.25 // c_e in vivaldi 3.4: how much one measurement changes the error
	stepGain         = 0.25 // c_c in vivaldi 3.4: how far the member moves along the spring
	adjustmentWindow = 20   // number of measurements averaged into the adjustment
	medianFilterSize = 3    // number of RTT samples per peer in the median filter
	gravityRho       = 150  // the radius, in seconds, at which gravity is strong
	maxRTT           = 10 * time.Second
)

var (
	errRTT               = errors.New("round-trip time must be between 0 and 10 s")
	errInvalidCoordinate = errors.New("coordinate is not finite or is out of bounds")
)

// Client maintains one member's coordinate and updates it with each measurement. It is
// not safe for concurrent use.
type Client struct {
	coord Coordinate
	rand  *rand.Rand
	peers map[string]peer // samples by peer name; never iterated

	residuals    [adjustmentWindow]float64 // the latest residual errors, in seconds
	nextResidual int                       // index of the next residual to overwrite
	resets       uint64
}

// peer holds the latest measurements for another member.
type peer struct {
	coord Coordinate // its most recent coordinate
	rtts  []float64  // its most recent RTTs, oldest first
}

// NewClient returns a Client at the origin. rng chooses the direction in which two
// members at the same point move apart.
func NewClient(rng *rand.Rand) *Client {
	return &Client{coord: Origin(), rand: rng, peers: map[string]peer{}}
}

// Coordinate returns the current coordinate.
func (c *Client) Coordinate() Coordinate { return c.coord }

// DistanceTo returns the predicted RTT between this member and other.
func (c *Client) DistanceTo(other Coordinate) time.Duration { return c.coord.DistanceTo(other) }

// Resets returns how often this member's coordinate went out of bounds and was
// reset to the origin.
func (c *Client) Resets() uint64 { return c.resets }

// Peers returns the number of peers with samples.
func (c *Client) Peers() int { return len(c.peers) }

// Forget drops the samples of a peer.
func (c *Client) Forget(peer string) { delete(c.peers, peer) }

// Update adjusts this member's coordinate after a measurement. rtt is the measured
// round-trip time to peer, and other is the coordinate that peer sent. If the
// measurement is invalid, Update returns an error and changes nothing.
func (c *Client) Update(peer string, other Coordinate, rtt time.Duration) error {
	switch {
	case rtt < 0 || rtt > maxRTT:
		return fmt.Errorf("coordinate: update with RTT %v to %s: %w", rtt, peer, errRTT)
	case !other.Valid():
		return fmt.Errorf("coordinate: update from peer %s: %w", peer, errInvalidCoordinate)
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

// addSample records a peer's coordinate and RTT, and returns the median of its recent
// RTTs. The median filters out a single slow response (Ledlie 2007, 3.1).
func (c *Client) addSample(name string, other Coordinate, rtt float64) float64 {
	s := append(c.peers[name].rtts, rtt)
	if len(s) > medianFilterSize {
		s = slices.Delete(s, 0, 1)
	}
	c.peers[name] = peer{other, s}
	return median(s)
}

func median(s []float64) float64 { return slices.Sorted(slices.Values(s))[len(s)/2] }

// RTT returns the median of the recent RTTs to a peer, or 0 if there are none.
func (c *Client) RTT(peer string) time.Duration {
	s := c.peers[peer].rtts
	if len(s) == 0 {
		return 0
	}
	return time.Duration(median(s) * float64(time.Second))
}

// Of returns the most recent coordinate from a peer. ok is false if there is none.
func (c *Client) Of(peer string) (coord Coordinate, ok bool) {
	p, ok := c.peers[peer]
	return p.coord, ok
}

// updateVivaldi takes one step along the spring (vivaldi 3.4). The member with the
// larger error takes the larger step. The float64 conversions, here and elsewhere in
// the package, prevent fused multiply-adds; see the package comment.
func (c *Client) updateVivaldi(other *Coordinate, rtt float64) {
	distance := c.coord.DistanceTo(*other).Seconds()
	sampleError := math.Abs(distance-rtt) / rtt
	weight := c.coord.Error / max(c.coord.Error+other.Error, zeroThreshold)
	alpha := float64(errorGain * weight)
	c.coord.Error = min(float64(alpha*sampleError)+float64(c.coord.Error*(1-alpha)), ErrorMax)
	c.applyForce(other, float64(stepGain*weight)*(rtt-distance))
}

// applyForce moves the coordinate force seconds away from other, or toward it if force
// is negative. Part of the movement goes into the height (vivaldi 5.4).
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

// updateAdjustment records the residual, which is the measured RTT minus the distance
// between the coordinates. It sets Adjustment to half the mean of the recent residuals,
// because a prediction adds the adjustments of both members (Lee 2010).
func (c *Client) updateAdjustment(other *Coordinate, rtt float64) {
	c.residuals[c.nextResidual] = rtt - c.coord.rawDistance(other)
	c.nextResidual = (c.nextResidual + 1) % adjustmentWindow
	sum := 0.0
	for _, r := range c.residuals {
		sum += r
	}
	c.coord.Adjustment = sum / (2 * adjustmentWindow)
}

// applyGravity pulls the coordinate toward the origin with a force that grows with
// distance, so that the members do not collectively drift away (Ledlie 2007, 4.2).
func (c *Client) applyGravity() {
	origin := Origin()
	d := c.coord.DistanceTo(origin).Seconds() / gravityRho
	c.applyForce(&origin, -float64(d*d))
}
