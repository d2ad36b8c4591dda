// Package randomsizes chooses the internal limits of a random test run.
package randomsizes

import (
	"fmt"
	"math/rand/v2"
	"reflect"

	"praetor/internal/lib/sizes"
)

// Choose gives each limit a value from the range in its tag with a probability of two in
// three, and otherwise leaves it at its production value. One small limit can hide the
// code behind another, so they must not all be small in every run.
func Choose(rng *rand.Rand) (o sizes.Overrides) {
	for field, value := range reflect.ValueOf(&o).Elem().Fields() {
		var low, high int
		if _, err := fmt.Sscanf(field.Tag.Get("small"), "%d-%d", &low, &high); err != nil {
			panic(fmt.Sprintf("randomsizes: tag of %s: %v", field.Name, err))
		}
		// The smaller of two draws favors the low end of the range.
		if small := low + min(rng.IntN(high-low+1), rng.IntN(high-low+1)); rng.IntN(3) > 0 {
			value.SetInt(int64(small))
		}
	}
	return o
}
