package fault

import (
	"fmt"
	"math"
	"strings"
)

// Ledger compares how often each kind of fault was configured to fire with how often it
// did. If a configured fault never fires, the run has not tested what it claims to
// test, and only the ledger reveals that.
type Ledger struct {
	counts   [Kinds]counters
	canceled int64 // faults and triggers canceled before they could fire
}

// counters holds the counters for one kind of fault.
type counters struct {
	opportunities int64 // rates only: opportunities to fire
	expected      int64 // for a rate, the sum of the probabilities in PPM; otherwise requests by steps
	fired         int64
	effective     int64
}

// Count is one row of a ledger, for display.
type Count struct {
	Kind       string  `json:"kind"`
	Configured float64 `json:"configured"` // how often it should have fired; for a rate, the expected number
	Fired      int64   `json:"fired"`      // how often it did
	Effective  int64   `json:"effective"`  // how often it had an effect
}

// Chance records one opportunity for a rate to fire, and whether it did.
func (l *Ledger) Chance(k Kind, p PPM, fired bool) {
	c := &l.counts[k]
	c.opportunities++
	c.expected += int64(p)
	if fired {
		c.fired++
	}
}

// Expect records that a step requested a fault.
func (l *Ledger) Expect(k Kind) { l.counts[k].expected++ }

// Fire records that a requested fault found its target.
func (l *Ledger) Fire(k Kind) { l.counts[k].fired++ }

// Effect records that a fault had an effect.
func (l *Ledger) Effect(k Kind) { l.counts[k].effective++ }

// Cancel records that n faults were canceled.
func (l *Ledger) Cancel(n int) { l.canceled += int64(n) }

// Add adds the counts of another run.
func (l *Ledger) Add(other Ledger) {
	l.canceled += other.canceled
	for k := range l.counts {
		c, d := &l.counts[k], other.counts[k]
		c.opportunities += d.opportunities
		c.expected += d.expected
		c.fired += d.fired
		c.effective += d.effective
	}
}

// configured returns how often a fault should have fired.
func (l *Ledger) configured(k Kind) float64 {
	if descriptions[k].isRate {
		return float64(l.counts[k].expected) / Million
	}
	return float64(l.counts[k].expected)
}

// Rows returns a row for each kind, whether or not it was configured.
func (l *Ledger) Rows() []Count {
	rows := make([]Count, Kinds)
	for k := range Kinds {
		c := l.counts[k]
		rows[k] = Count{k.String(), l.configured(k), c.fired, c.effective}
	}
	return rows
}

// String returns a table of the kinds that were configured.
func (l *Ledger) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-16s %12s %9s %9s\n", "fault", "configured", "fired", "effective")
	for k := range Kinds {
		if c := l.counts[k]; c != (counters{}) {
			fmt.Fprintf(&b, "%-16s %12.1f %9d %9d\n", k, l.configured(k), c.fired, c.effective)
		}
	}
	if l.canceled > 0 {
		fmt.Fprintf(&b, "%-16s %12d\n", "canceled", l.canceled)
	}
	return b.String()
}

// maxChernoffExponent sets the probability below which a count is not attributed to
// chance: e^-maxChernoffExponent, or about one in 10^13.
const maxChernoffExponent = 30

// minSamples is the number of firings after which a rate must have had an effect, and
// the number of requests after which any other fault must have found a target.
const minSamples = 100

// Verdict returns an error if the faults did not fire as configured:
//
//   - a rate fired more or less often than chance can explain,
//   - a fault that must have an effect had none, or
//   - a fault that steps requested many times never found a target.
//
// The first test uses the Chernoff bound. If m firings are expected, the probability of
// k or fewer (or of k or more, if k > m) is at most exp(-(k ln(k/m) - k + m)).
func (l *Ledger) Verdict() error {
	for k := range Kinds {
		c, want := l.counts[k], l.configured(k)
		firedEnough := c.fired > minSamples || c.fired > 0 && !descriptions[k].isRate
		switch desc := descriptions[k]; {
		case desc.isRate && chernoffExponent(float64(c.fired), want) > maxChernoffExponent:
			return fmt.Errorf("%s: fired %d times in %d opportunities, want about %.0f",
				k, c.fired, c.opportunities, want)
		case desc.needsEffect && c.effective == 0 && firedEnough:
			return fmt.Errorf("%s: fired %d times, but never had an effect", k, c.fired)
		case !desc.isRate && c.fired == 0 && c.expected > minSamples:
			return fmt.Errorf("%s: requested %d times, but never fired", k, c.expected)
		}
	}
	return nil
}

// Idle returns the kinds of faults that steps requested but that never found a target.
// That is not an error in a random run.
func (l *Ledger) Idle() (kinds []string) {
	for k := range Kinds {
		if c := l.counts[k]; !descriptions[k].isRate && c.expected > 0 && c.fired == 0 {
			kinds = append(kinds, k.String())
		}
	}
	return kinds
}

// chernoffExponent returns the exponent of the Chernoff bound for k firings when m are
// expected.
func chernoffExponent(k, m float64) float64 {
	switch {
	case m == 0 && k == 0:
		return 0
	case m == 0:
		return math.Inf(1)
	case k == 0:
		return m
	}
	return k*math.Log(k/m) - k + m
}
