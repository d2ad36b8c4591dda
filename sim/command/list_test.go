package command

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"praetor/sim/scenario"
)

// listed runs "sim list" and returns the scenario names that it prints.
func listed(t *testing.T, args ...string) (names []string) {
	t.Helper()
	out, err := run(append([]string{"list"}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range lines(out) {
		if len(line) > 80 {
			t.Errorf("line has %d characters, want at most 80: %s", len(line), line)
		}
		if name, _, _ := strings.Cut(line, " "); name != "" {
			names = append(names, name)
		}
	}
	return names
}

func TestEveryScenarioIsListedOnceUnderATopic(t *testing.T) {
	names := listed(t)
	if names[0] != "first-run" {
		t.Errorf("the list starts with %s, want first-run", names[0])
	}
	if diff := cmp.Diff(slices.Sorted(slices.Values(scenario.Names())), slices.Sorted(slices.Values(names))); diff != "" {
		t.Errorf("update sim/command/topics.txt (-scenarios +listed):\n%s", diff)
	}
}

func TestListOneTopic(t *testing.T) {
	names := listed(t, "gossip")
	if !slices.Contains(names, "refuted-suspicion") || !slices.Contains(names, "indirect-probe") || slices.Contains(names, "first-run") {
		t.Errorf("sim list gossip = %q, want only the gossip scenarios, including those that are also under start", names)
	}
}
