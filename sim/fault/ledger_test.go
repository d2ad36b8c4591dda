package fault

import (
	"strings"
	"testing"
)

func TestVerdictRequiresEffectFromFrequentRate(t *testing.T) {
	for _, c := range []struct {
		effective int64
		ok        bool
	}{{0, false}, {1, true}} {
		var l Ledger
		l.counts[Duplicate] = counters{opportunities: 1000, expected: 150 * Million, fired: 150, effective: c.effective}
		if err := l.Verdict(); (err == nil) != c.ok {
			t.Errorf("150 duplicates fired and %d arrived: unexpected Verdict() = %v", c.effective, err)
		}
	}
}

// TestVerdictRejectsImprobableCounts covers rates that fire never, far too rarely, or
// far too often.
func TestVerdictRejectsImprobableCounts(t *testing.T) {
	for _, c := range []struct {
		fired int64
		ok    bool
	}{{0, false}, {1, false}, {30, false}, {75, true}, {100, true}, {130, true}, {250, false}} {
		var l Ledger
		l.counts[Loss] = counters{opportunities: 1000, expected: 100 * Million, fired: c.fired, effective: 1}
		if err := l.Verdict(); (err == nil) != c.ok {
			t.Errorf("%d losses with 100 expected: unexpected Verdict() = %v", c.fired, err)
		}
	}
}

func TestVerdictNamesRateWithoutEffect(t *testing.T) {
	var l Ledger
	l.counts[Duplicate] = counters{opportunities: 2000, expected: 200 * Million, fired: 200}
	if err := l.Verdict(); err == nil || !strings.Contains(err.Error(), "duplicate") {
		t.Errorf("200 duplicates fired and none arrived: Verdict() = %v, want an error that names the fault", err)
	}
}

func TestVerdictAcceptsSmallSamples(t *testing.T) {
	var l Ledger
	l.counts[Loss] = counters{opportunities: 100, expected: 20 * Million}
	if err := l.Verdict(); err != nil {
		t.Errorf("0 losses with 20 expected: Verdict() = %v, want nil", err)
	}
}

func TestAddSumsCounts(t *testing.T) {
	var a, b Ledger
	a.Chance(Loss, 250_000, true)
	b.Chance(Loss, 500_000, false)
	b.Effect(Loss)
	a.Add(b)
	if got := a.Rows()[Loss]; got != (Count{"loss", .75, 1, 1}) {
		t.Errorf("Rows()[Loss] = %+v, want 0.75 configured, 1 fired and 1 effective", got)
	}
	if table := a.String(); !strings.Contains(table, "loss") || strings.Contains(table, "duplicate") {
		t.Errorf("String() should list only the configured fault, loss; got:\n%s", table)
	}
}
