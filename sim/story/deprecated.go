package story

// Breach is the former name of [Violation].
//
// Deprecated: Use [Violation].
type Breach = Violation

// Stand is the former name of [Campaign].
//
// Deprecated: Use [Campaign].
const Stand = Campaign

// Yield is the former name of [StepDown].
//
// Deprecated: Use [StepDown].
const Yield = StepDown

// Ask is the former name of [Request].
//
// Deprecated: Use [Request].
const Ask = Request

// Answer is the former name of [Response].
//
// Deprecated: Use [Response].
const Answer = Response

// Say is the former name of [Logged].
//
// Deprecated: Use [Logged].
const Say = Logged
