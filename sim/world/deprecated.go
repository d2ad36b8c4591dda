package world

import "praetor/sim/check"

// Law is the former name of [Failure.Invariant].
//
// Deprecated: Use [Failure.Invariant].
func (f *Failure) Law() check.Rule { return f.Invariant() }
