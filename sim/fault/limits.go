package fault

// NetworkLimits configures the network rates of random runs. Each rate is enabled in
// one run out of OneIn, with a probability of at most Percent.
var NetworkLimits = []struct {
	Kind    Kind
	OneIn   int
	Percent int
}{
	{Loss, 2, 10}, {Duplicate, 2, 20}, {Burst, 6, 3}, {Reorder, 6, 10},
	{Tail, 6, 5}, {Flip, 6, 3}, {Garble, 6, 2}, {Reset, 4, 3},
}

// LeastBandwidth is the lowest bandwidth in a random run, in bytes per second.
const LeastBandwidth = 50_000
