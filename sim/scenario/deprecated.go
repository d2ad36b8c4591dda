package scenario

// Trap is the former name of [Trigger].
//
// Deprecated: Use [Trigger].
type Trap = Trigger

// Stands is the former name of [Campaigns].
//
// Deprecated: Use [Campaigns].
const Stands = Campaigns

// Yields is the former name of [StepsDown].
//
// Deprecated: Use [StepsDown].
const Yields = StepsDown
