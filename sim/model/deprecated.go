package model

// Lost is the former name of [CheckRoundTrip].
//
// Deprecated: Use [CheckRoundTrip].
func Lost(c Command) *Problem { return CheckRoundTrip(c) }

// WokenInVain is the former name of [SpuriousWakeup].
//
// Deprecated: Use [SpuriousWakeup].
const WokenInVain = SpuriousWakeup
