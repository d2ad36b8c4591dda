package fault

// NetworkLimits configures the probabilistic network faults of random runs. Each fault
// is enabled in one run out of OneIn, and then fires with a probability of at most
// Percent percent.
var NetworkLimits = []struct {
	Kind    Kind
	OneIn   int
	Percent int
}{
	{Loss, 2, 10}, {Duplicate, 2, 20}, {Burst, 6, 3}, {Reorder, 6, 10},
	{Tail, 6, 5}, {Flip, 6, 3}, {Garble, 6, 2}, {Reset, 4, 3},
}

// MinBandwidth is the lowest bandwidth in a random run, in bytes per second.
const MinBandwidth = 50_000
