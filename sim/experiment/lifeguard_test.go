package experiment

import (
	"testing"
	"time"

	"praetor/internal/dev/testdepth"
)

// The test runs each of the paper's variants once, under one of the table's conditions.
func TestLifeguardEliminatesMostFalsePositives(t *testing.T) {
	testdepth.SkipUnlessFull(t, "it simulates 32 members for each variant")
	cond := slowCondition{slow: 4, blocked: 8 * time.Second, awake: time.Millisecond}
	var results []slowResult
	for _, v := range variants {
		result := v.run(cond, 32, 1)
		t.Logf("%-14s %d false positives, %d at healthy members, %d messages",
			v.name, result.falsePositives, result.atHealthy, result.messages)
		results = append(results, result)
	}
	plain, full := results[0], results[len(results)-1]
	if plain.falsePositives < 100 || full.falsePositives*20 > plain.falsePositives {
		t.Errorf("false positives: SWIM %d, Lifeguard %d; want less than a twentieth", plain.falsePositives, full.falsePositives)
	}
}
