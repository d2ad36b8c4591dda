package shrink

import (
	"crypto/sha256"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"praetor/sim/scenario"
	"praetor/sim/search"
	"praetor/sim/world"
)

// Shrinking turns a failing random run into a scenario that shows the cause: the
// fewest faults, servers, and requests that still violate the same invariant. It
// works on the scenario's text. Each pass changes some lines, runs the result, and
// keeps the change if the same invariant is still violated:
//
//	truncate         removes the steps after the failure
//	drop lines       halves, quarters, and so on (Zeller's delta debugging)
//	drop workloads   clients, lockers, and service lookups
//	drop at random   sets of lines that cannot be dropped one at a time
//	fewer servers    three instead of five
//	fewer agents     one instead of sixteen
//	fewer clients    one instead of three
//	name packets     replaces rates with a line for each packet that they hit
//	name requests    replaces clients with a line for each request that they made
//	drop arguments   options such as loss rates and delays
//	shorten gaps     removes time in which nothing happens
//	round values     5.113097s becomes 5s, and drift becomes 0
//	use triggers     "at 5s" becomes "when n2 leads", so that the scenario still
//	                 fails when something else changes the timing
//
// passes.go defines their order. They repeat until none makes progress.

// A shrinker holds a scenario that is being shrunk.
type shrinker struct {
	seed      uint64
	invariant string // the invariant that a candidate must violate
	lines     []string
	failure   *world.Failure // the failure that lines produces

	mustBeSound bool                // the original scenario is sound; see isSound
	keepRates   bool                // the network's rates cannot be replaced with named packets
	minSeeds    int                 // minimum number of seeds per candidate in the coarse passes
	runs        int                 // number of runs so far
	deadline    time.Time           // zero means no limit
	progress    io.Writer           // receives progress messages; may be nil
	tamper      func() world.Tamper // plants a bug, for tests; may be nil
	passed      sync.Map            // checksums of the candidates that did not violate the invariant
}

// Run shrinks a scenario that violates an invariant with the given seed. The result
// violates the same invariant. Run stops once the wall-clock time limit has passed.
func Run(scenario *scenario.Scenario, seed uint64, limit time.Duration, progress io.Writer) (Shrunk, error) {
	start := time.Now()
	s := &shrinker{seed: seed, deadline: start.Add(limit), progress: progress}
	if err := s.load(scenario); err != nil {
		return Shrunk{}, err
	}
	s.shrink()
	r := s.report()
	r.WallS = time.Since(start).Seconds()
	return r, nil
}

// load runs the original scenario to find out which invariant it violates, and splits
// it into lines.
func (s *shrinker) load(scenario *scenario.Scenario) error {
	r, err := world.Play(scenario, world.Options{Seed: s.seed, Tamper: s.tamper})
	if err != nil {
		return err
	}
	if r.Failure == nil {
		return fmt.Errorf("sim shrink: %s with seed %d violates no invariant", scenario.Name, s.seed)
	}
	s.invariant, s.failure = r.Failure.Rule, r.Failure
	var origin time.Duration // time of the latest mark
	marks := r.Marks
	for _, st := range scenario.Steps {
		switch line := withDraw(st.Text, st.Line); {
		case strings.HasPrefix(stepOf(line), "mark ") && len(marks) > 0:
			origin, marks = marks[0], marks[1:]
		case timeOf(line) > 0:
			s.lines = append(s.lines, withTime(line, origin+timeOf(line)))
		default:
			s.lines = append(s.lines, line)
		}
	}
	s.mustBeSound = isSound(s.lines)
	return nil
}

// randomStep matches the steps that pick hosts or times at random.
var randomStep = regexp.MustCompile(`\b(partition|recover quorum|fire|execute) `)

// withDraw adds draw=N to a step that makes random choices. Without it, those choices
// depend on the line number and would change when earlier lines are removed.
func withDraw(line string, number int) string {
	if randomStep.MatchString(line+" ") && !strings.Contains(line, " draw=") {
		return fmt.Sprintf("%s draw=%d", line, number)
	}
	return line
}

// isSound reports whether correct code can meet a scenario's expectations. Before
// "quiet", all faults must have ended and the cluster must have elected a leader;
// otherwise a failure would only show that the faults are still active. An "expect"
// step needs servers that can bootstrap a cluster.
func isSound(lines []string) bool {
	healthy, recovered, bootstraps := true, false, false
	for _, line := range lines {
		st, err := scenario.ParseStep(line)
		if err != nil {
			continue
		}
		switch verb := innerStep(st).Verb; {
		case isFault(verb):
			healthy, recovered = false, false
		case verb == "recover":
			recovered = st.Args[0] == "all"
		case verb == "progress":
			healthy = healthy || recovered
		case verb == "servers", verb == "server":
			bootstraps = bootstraps || st.Named["expect"] != "" || st.Named["bootstrap"] != ""
		case verb == "quiet" && !healthy, verb == "expect" && !bootstraps:
			return false
		}
	}
	return true
}

// innerStep returns the step that a trigger runs, or st itself if it is not a trigger.
func innerStep(st scenario.Step) scenario.Step {
	if st.Trap != nil {
		return st.Trap.Step
	}
	return st
}

// A pass is one way of making a scenario smaller.
type pass struct {
	name string
	run  func()
}

// repeat runs the passes until a round reduces the scenario's weight by no more than
// the fraction minGain, or the deadline expires.
func (s *shrinker) repeat(passes []pass, minGain float64) {
	for before := 0.0; math.Abs(s.weight()-before) > minGain*before && !s.expired(); {
		before = s.weight()
		for _, p := range passes {
			p.run()
			if s.progress != nil {
				fmt.Fprintf(s.progress, "%-16s %s after %d runs\n", p.name, s.size(), s.runs)
			}
		}
	}
}

// weight returns the measure that shrinking minimizes. The number of lines counts far
// more than their length.
func (s *shrinker) weight() float64 {
	return float64(1000*len(s.lines) + len(strings.Join(s.lines, "")))
}

// expired reports whether the deadline has passed.
func (s *shrinker) expired() bool { return !s.deadline.IsZero() && time.Now().After(s.deadline) }

// findFailure runs a scenario with up to the given number of seeds. It returns the
// first violation of the target invariant, or nil. It skips combinations of text and
// seed that have already passed.
func (s *shrinker) findFailure(lines []string, seeds int) *world.Failure {
	if s.mustBeSound && !isSound(lines) {
		return nil
	}
	for seed := s.seed; seed < s.seed+uint64(seeds) && (seed == s.seed || !s.expired()); seed++ {
		sum := sha256.Sum256(fmt.Appendf(nil, "%d\n%s", seed, strings.Join(lines, "\n")))
		if _, ok := s.passed.Load(sum); ok {
			continue
		}
		if f := s.runSeed(lines, seed, 1); f != nil {
			return f
		}
		s.passed.Store(sum, true)
	}
	return nil
}

// runSeed runs a scenario with one seed and returns its violation of the target
// invariant, or nil. It stops the run once it is much longer than the known failing
// run; slack multiplies that limit.
func (s *shrinker) runSeed(lines []string, seed uint64, slack int) *world.Failure {
	sc, err := scenario.Parse("shrunk", strings.Join(lines, "\n"))
	if err != nil {
		return nil
	}
	o := world.Options{Seed: seed, Tamper: s.tamper}
	if f := s.failure; f != nil {
		o.Until = time.Duration(slack) * (f.At + f.At/4 + 2*time.Second)
		o.MaxEvents = slack * (2*f.Events + 10_000)
	}
	r, err := world.Play(sc, o)
	if err != nil || r.Failure == nil || r.Failure.Rule != s.invariant {
		return nil
	}
	return r.Failure
}

// keepFirstFailing runs n candidates in parallel, each with the given number of seeds.
// It adopts the first candidate that violates the invariant and returns its index.
func (s *shrinker) keepFirstFailing(n, seeds int, candidate func(i int) []string) (kept int, ok bool) {
	var lines []string
	var fail *world.Failure
	search.InOrder(0, func(i int) func() bool {
		if i >= n || s.expired() {
			return nil
		}
		candidateLines := candidate(i)
		var f *world.Failure
		if candidateLines != nil {
			f = s.findFailure(candidateLines, seeds)
		}
		return func() bool {
			s.runs++
			kept, lines, fail = i, candidateLines, f
			return f == nil
		}
	})
	if fail != nil {
		s.lines, s.failure, s.seed = lines, fail, fail.Seed
	}
	return kept, fail != nil
}

// try adopts a candidate if it violates the invariant, and reports whether it did.
func (s *shrinker) try(lines []string) bool {
	_, ok := s.keepFirstFailing(1, 1, func(int) []string { return lines })
	return ok
}

// seedsFor returns the number of seeds to try for each of n candidates in a coarse
// pass. Removing a line changes the timing of everything else, so a candidate may fail
// with one seed and pass with another. When there are few candidates, each removes more
// and is worth more seeds.
func (s *shrinker) seedsFor(n int) int { return max(1, s.minSeeds) * max(1, seedBudget/max(1, n)) }

// seedBudget is the number of seeds that the candidates share.
const seedBudget = 16

// truncate replaces the end of the scenario with a wait. It drops the trailing steps
// that have no time, and the steps scheduled after the failure. The change is kept only
// if the scenario still fails.
func (s *shrinker) truncate() {
	end := len(s.lines)
	for end > 0 && timeOf(s.lines[end-1]) == 0 {
		end--
	}
	for end > 0 && timeOf(s.lines[end-1]) > s.failure.At {
		end--
	}
	s.try(append(slices.Clone(s.lines[:end]), fmt.Sprintf("at %v wait 1s",
		s.failure.At.Truncate(time.Millisecond)+time.Second)))
}

// dropLines drops as many lines as possible, trying halves, then quarters, and so on
// down to single lines (Zeller and Hildebrandt, "Simplifying and Isolating
// Failure-Inducing Input", TSE 2002).
func (s *shrinker) dropLines() {
	for size := len(s.lines) / 2; size > 0 && !s.expired(); size = min(size/2, len(s.lines)/2) {
		for from := 0; from < len(s.lines); {
			lines := s.lines
			seeds := s.seedsFor(max(1, len(lines)/size))
			i, ok := s.keepFirstFailing((len(lines)-from+size-1)/size, seeds, func(i int) []string {
				at := from + i*size
				return slices.Concat(lines[:at], lines[min(at+size, len(lines)):])
			})
			if !ok {
				break
			}
			from += i * size
		}
	}
}
