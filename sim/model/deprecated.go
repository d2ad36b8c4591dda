package model

// Lost is the former name of [CheckRoundTrip].
//
// Deprecated: Use [CheckRoundTrip].
func Lost(c Command) *Problem { return CheckRoundTrip(c) }

// WokenInVain is the former name of [SpuriousWakeup].
//
// Deprecated: Use [SpuriousWakeup].
const WokenInVain = SpuriousWakeup

// Question is the former name of [Read].
//
// Deprecated: Use [Read].
type Question = Read

// Questions is the former name of [Reads].
//
// Deprecated: Use [Reads].
var Questions = Reads
