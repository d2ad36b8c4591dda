package disk

import "math/rand/v2"

// Litter is the former name of [Disk.AppendGarbage].
//
// Deprecated: Use [Disk.AppendGarbage].
func (d *Disk) Litter(rng *rand.Rand) string { return d.AppendGarbage(rng) }
