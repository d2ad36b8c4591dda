package coordinate

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"praetor/internal/lib/wire"
)

const (
	// Dimensions is the number of dimensions. More do not improve accuracy (Ledlie
	// 2007).
	Dimensions = 8
	// ErrorMax is the maximum error, and also a member's error before its first
	// measurement.
	ErrorMax = 1.5
	// HeightMin is the minimum height, in seconds. It keeps heights above zero.
	HeightMin = 10e-6
	// Size is the size of an encoded coordinate, in bytes.
	Size = 8 * (Dimensions + 3)

	// maxComponent limits every component of a coordinate, in seconds. It is ten times
	// the longest accepted RTT.
	maxComponent = 100.0
	// zeroThreshold is the distance in seconds below which a distance is treated as
	// zero.
	zeroThreshold = 1e-6
)

// Coordinate is a member's position in the network. The field names and units match
// Consul's.
type Coordinate struct {
	Vec        [Dimensions]float64 // the point, in seconds
	Error      float64             // the relative error of its predictions, 0..ErrorMax
	Adjustment float64             // added to its predictions, in seconds
	Height     float64             // the delay of the access link, in seconds
}

// Origin returns the coordinate of a member that has no measurements yet.
func Origin() Coordinate { return Coordinate{Error: ErrorMax, Height: HeightMin} }

// Valid reports whether every field of c is finite and within bounds.
func (c Coordinate) Valid() bool {
	for _, v := range c.Vec {
		if !within(v, -maxComponent, maxComponent) {
			return false
		}
	}
	return within(c.Error, 0, ErrorMax) && within(c.Adjustment, -maxComponent, maxComponent) &&
		within(c.Height, 0, maxComponent)
}

// within reports whether v is in range. It is false for NaN.
func within(v, low, high float64) bool { return v >= low && v <= high }

// DistanceTo returns the predicted RTT between c and other. Both must be Valid.
func (c Coordinate) DistanceTo(other Coordinate) time.Duration {
	d := c.rawDistance(&other)
	if adjusted := d + c.Adjustment + other.Adjustment; adjusted > 0 {
		d = adjusted
	}
	return time.Duration(d * float64(time.Second))
}

// rawDistance returns the distance in seconds without adjustments (vivaldi 5.4).
func (c *Coordinate) rawDistance(other *Coordinate) float64 {
	_, length := c.vectorFrom(other)
	return length + c.Height + other.Height
}

// vectorFrom returns the vector from other to c, and its length.
func (c *Coordinate) vectorFrom(other *Coordinate) (v [Dimensions]float64, length float64) {
	for i := range v {
		v[i] = c.Vec[i] - other.Vec[i]
	}
	return v, norm(&v)
}

func norm(v *[Dimensions]float64) float64 {
	sum := 0.0
	for _, x := range v {
		sum += float64(x * x)
	}
	return math.Sqrt(sum)
}

// Append appends the encoded form of c.
func Append(dst []byte, c Coordinate) []byte {
	for _, v := range c.Vec {
		dst = appendFloat(dst, v)
	}
	return appendFloat(appendFloat(appendFloat(dst, c.Error), c.Adjustment), c.Height)
}

func appendFloat(dst []byte, v float64) []byte {
	return binary.BigEndian.AppendUint64(dst, math.Float64bits(v))
}

// Decode decodes a coordinate written by Append. If the coordinate is not Valid, Decode
// records an error in r and returns the zero Coordinate.
func Decode(r *wire.Reader) Coordinate {
	b := r.Next(Size)
	if r.Err() != nil {
		return Coordinate{}
	}
	next := func() float64 {
		v := math.Float64frombits(binary.BigEndian.Uint64(b))
		b = b[8:]
		return v
	}
	var c Coordinate
	for i := range c.Vec {
		c.Vec[i] = next()
	}
	c.Error, c.Adjustment, c.Height = next(), next(), next()
	if !c.Valid() {
		r.Fail(fmt.Errorf("%w: coordinate is not finite or is out of bounds", wire.ErrValue))
		return Coordinate{}
	}
	return c
}
