package kernel

import (
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
	"time"
)

// Stream returns the random number generator for one component of a simulation, such as
// a link, a disk or a client. The stream depends only on the seed and the component's
// name. An extra message on one link therefore does not affect the others, and a
// failing scenario often still fails after an edit.
func Stream(seed uint64, name string) *rand.Rand {
	b := binary.BigEndian.AppendUint64(nil, seed)
	sum := sha256.Sum256(append(b, name...))
	return rand.New(rand.NewPCG(binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])))
}

// Uniform returns a uniformly distributed duration in [low, low+width).
func Uniform(r *rand.Rand, low, width time.Duration) time.Duration {
	if width <= 0 {
		return low
	}
	return low + time.Duration(r.Int64N(int64(width)))
}
