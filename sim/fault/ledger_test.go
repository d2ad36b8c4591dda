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
		l.counts[Duplicate] = count{chances: 1000, expected: 150 * Million, fired: 150, effective: c.effective}
		if err := l.Verdict(); (err == nil) != c.ok {
			t.Errorf("150 duplicates of which %d arrived: %v", c.effective, err)
		}
	}
}

// TestVerdictRejectsImprobableCounts: a hundredth of the configured
// rate, none at all, or too much.
func TestVerdictRejectsImprobableCounts(t *testing.T) {
	for _, c := range []struct {
		fired int64
		ok    bool
	}{{0, false}, {1, false}, {30, false}, {75, true}, {100, true}, {130, true}, {250, false}} {
		var l Ledger
		l.counts[Loss] = count{chances: 1000, expected: 100 * Million, fired: c.fired, effective: 1}
		if err := l.Verdict(); (err == nil) != c.ok {
			t.Errorf("%d losses where 100 are expected: %v", c.fired, err)
		}
	}
}

func TestVerdictNamesRateWithoutEffect(t *testing.T) {
	var l Ledger
	l.counts[Duplicate] = count{chances: 2000, expected: 200 * Million, fired: 200}
	if err := l.Verdict(); err == nil || !strings.Contains(err.Error(), "duplicate") {
		t.Errorf("200 datagrams doubled, none of which arrived twice: %v", err)
	}
}

func TestVerdictAcceptsSmallSamples(t *testing.T) {
	var l Ledger
	l.counts[Loss] = count{chances: 100, expected: 20 * Million}
	if err := l.Verdict(); err != nil {
		t.Errorf("nothing lost where 20 are expected: %v", err)
	}
}

func TestAddSumsCounts(t *testing.T) {
	var a, b Ledger
	a.Chance(Loss, 250_000, true)
	b.Chance(Loss, 500_000, false)
	b.Effect(Loss)
	a.Add(b)
	if got := a.Rows()[Loss]; got != (Count{"loss", .75, 1, 1}) {
		t.Errorf("row %+v", got)
	}
	if table := a.String(); !strings.Contains(table, "loss") || strings.Contains(table, "duplicate") {
		t.Errorf("the table shows what was not configured, or not what was:\n%s", table)
	}
}
