package disk

import "math/rand/v2"

// Litter is the former name of [Disk.AppendGarbage].
//
// Deprecated: Use [Disk.AppendGarbage].
func (d *Disk) Litter(rng *rand.Rand) string { return d.AppendGarbage(rng) }

// Leaves is the former name of [CrashMode].
//
// Deprecated: Use [CrashMode].
type Leaves = CrashMode

// Anything is the former name of [KeepRandom].
//
// Deprecated: Use [KeepRandom].
const Anything = KeepRandom

// Nothing is the former name of [KeepNone].
//
// Deprecated: Use [KeepNone].
const Nothing = KeepNone

// Parts is the former name of [KeepTorn].
//
// Deprecated: Use [KeepTorn].
const Parts = KeepTorn

// Everything is the former name of [KeepAll].
//
// Deprecated: Use [KeepAll].
const Everything = KeepAll

// CrashLeaving is the former name of [Disk.CrashWith].
//
// Deprecated: Use [Disk.CrashWith].
func (d *Disk) CrashLeaving(mode CrashMode, rng *rand.Rand) { d.CrashWith(mode, rng) }
