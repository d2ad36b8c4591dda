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

// Shrinking makes of a random run that fails a scenario that tells why: the
// fewest faults, servers and requests with which the same rule breaks. It works
// on the text. Each pass changes some lines, plays what comes of it, and keeps
// the change if the same rule still breaks:
//
//	cut the end      what comes after the failure has nothing to do with it
//	drop lines       halves, quarters, single ones (Zeller's delta debugging)
//	drop workloads   the clients, the lockers, who looks services up
//	drop at random   many lines of which no single one can go
//	fewer servers    three instead of five
//	fewer agents     one instead of sixteen
//	fewer clients    one instead of three
//	name packets     rates become the packets that they struck, a line each
//	name requests    the clients become the requests that they made, a line each
//	drop arguments   knobs, losses, delays
//	begin earlier    without the time in which nothing happens
//	round values     5.113097s becomes 5s, drift goes
//	wait for moments at 5s becomes "when n2 leads", so that the scenario still
//	                 works when something else changes the timing
//
// passes.go has their order. They are repeated until none helps.

// shrinker is a scenario that is being shrunk.
type shrinker struct {
	seed  uint64
	rule  string // the rule that a candidate must break
	lines []string
	fail  *world.Failure // how lines fail

	mustBeSound bool                // the scenario ends its faults before it expects a healthy cluster: see sound
	keepRates   bool                // the rates of the network cannot be replaced by named packets
	minSeeds    int                 // the least number of seeds with which coarse passes try a candidate
	tries       int                 // number of runs so far
	deadline    time.Time           // zero: no limit
	progress    io.Writer           // shows the progress; or nil
	tamper      func() world.Tamper // plants a bug, for tests; or nil
	passed      sync.Map            // checksums of the texts that break no rule
}

// Run shrinks a scenario that breaks a rule with the given seed. The result
// breaks the same rule. Run stops when the limit of real time is reached.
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

// load plays the scenario as it is, to learn which rule it breaks.
func (s *shrinker) load(scenario *scenario.Scenario) error {
	r, err := world.Play(scenario, world.Options{Seed: s.seed, Tamper: s.tamper})
	if err != nil {
		return err
	}
	if r.Failure == nil {
		return fmt.Errorf("sim shrink: %s with seed %d breaks no rule", scenario.Name, s.seed)
	}
	s.rule, s.fail = r.Failure.Rule, r.Failure
	var origin time.Duration // of the times behind the marks so far
	marks := r.Marks
	for i, line := range strings.Split(scenario.Text, "\n") {
		switch line = withDraw(strings.TrimSpace(line), i+1); {
		case line == "" || line[0] == '#':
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

// randomStep matches the steps that draw hosts or times at random.
var randomStep = regexp.MustCompile(`\b(partition|recover quorum|fire|execute) `)

// withDraw adds draw=N to a step that draws at random. Without it, what is
// drawn depends on the number of the line, and would change when lines before
// it are removed.
func withDraw(line string, number int) string {
	if randomStep.MatchString(line+" ") && !strings.HasPrefix(line, "#") && !strings.Contains(line, " draw=") {
		return fmt.Sprintf("%s draw=%d", line, number)
	}
	return line
}

// isSound reports whether a scenario may expect what it expects. Before "quiet",
// all faults must have ended and the cluster must have found a leader:
// otherwise a failure would only show that the faults go on. And a step that
// expects something needs servers that can do it.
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

// innerStep returns the step that a trap runs, or st itself if it is no trap.
func innerStep(st scenario.Step) scenario.Step {
	if st.Trap != nil {
		return st.Trap.Step
	}
	return st
}

// pass is one method of making a scenario smaller.
type pass struct {
	name string
	do   func()
}

// repeat runs the passes until one round reduces the weight by no more than the
// given share, or the time is over.
func (s *shrinker) repeat(passes []pass, minGain float64) {
	for before := 0.0; math.Abs(s.weight()-before) > minGain*before && !s.expired(); {
		before = s.weight()
		for _, p := range passes {
			p.do()
			if s.progress != nil {
				fmt.Fprintf(s.progress, "%-16s %s after %d runs\n", p.name, s.size(), s.tries)
			}
		}
	}
}

// weight is the size that shrinking reduces. A line counts more than the length
// of the text.
func (s *shrinker) weight() float64 {
	return float64(1000*len(s.lines) + len(strings.Join(s.lines, "")))
}

// expired reports whether the time is over.
func (s *shrinker) expired() bool { return !s.deadline.IsZero() && time.Now().After(s.deadline) }

// findFailure plays a scenario with up to the given number of seeds. It returns the
// first failure that breaks the rule, or nil. No text is played twice with the
// same seed.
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

// runSeed plays a scenario with one seed. It gives up when the run takes
// much longer than the run that is known to break the rule: times is how much
// longer.
func (s *shrinker) runSeed(lines []string, seed uint64, slack int) *world.Failure {
	sc, err := scenario.Parse("shrunk", strings.Join(lines, "\n"))
	if err != nil {
		return nil
	}
	o := world.Options{Seed: seed, Tamper: s.tamper}
	if f := s.fail; f != nil {
		o.Until = time.Duration(slack) * (f.At + f.At/4 + 2*time.Second)
		o.MaxEvents = slack * (2*f.Events + 10_000)
	}
	r, err := world.Play(sc, o)
	if err != nil || r.Failure == nil || r.Failure.Rule != s.rule {
		return nil
	}
	return r.Failure
}

// keepFirstFailing plays n candidates in parallel, each with the given number of seeds. It
// keeps the first candidate that breaks the rule, and returns its number.
func (s *shrinker) keepFirstFailing(n, seeds int, candidate func(i int) []string) (kept int, ok bool) {
	var lines []string
	var fail *world.Failure
	search.InOrder(0, func(i int) func() bool {
		if i >= n || s.expired() {
			return nil
		}
		tried := candidate(i)
		var f *world.Failure
		if tried != nil {
			f = s.findFailure(tried, seeds)
		}
		return func() bool {
			s.tries++
			kept, lines, fail = i, tried, f
			return f == nil
		}
	})
	if fail != nil {
		s.lines, s.fail, s.seed = lines, fail, fail.Seed
	}
	return kept, fail != nil
}

// try keeps a candidate if it breaks the rule, and reports whether it does.
func (s *shrinker) try(lines []string) bool {
	_, ok := s.keepFirstFailing(1, 1, func(int) []string { return lines })
	return ok
}

// seedsFor returns the number of seeds with which each of n large reductions is
// tried. Removing a line changes the timing of everything else, so a candidate
// may break the rule with one seed and not with another. When there are few
// candidates, each removes much and is worth more seeds.
func (s *shrinker) seedsFor(n int) int { return max(1, s.minSeeds) * max(1, seedBudget/max(1, n)) }

// seedBudget is the number of seeds that the candidates share.
const seedBudget = 16

// truncate replaces the steps after the failure by a wait. Steps that check or
// request something stay, because they may be what fails.
func (s *shrinker) truncate() {
	end := len(s.lines)
	for end > 0 && timeOf(s.lines[end-1]) == 0 {
		end--
	}
	for end > 0 && timeOf(s.lines[end-1]) > s.fail.At {
		end--
	}
	s.try(append(slices.Clone(s.lines[:end]), fmt.Sprintf("at %v wait 1s", s.fail.At.Truncate(time.Millisecond)+time.Second)))
}

// dropLines drops as many lines as possible: of halves, then of quarters, and
// so on to single lines (Zeller and Hildebrandt, "Simplifying and Isolating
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
