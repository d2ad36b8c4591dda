package bugs

import (
	"strings"
	"testing"

	"praetor/sim/shrink"
)

// The summary counts only failures that meet all limits and that do not also occur
// without the bug.
func TestShrinkSummaryCountsFailuresWithinLimits(t *testing.T) {
	small := shrink.Shrunk{Seed: 7, Size: shrink.Size{Faults: 5, Nodes: 3, Requests: 10}, Story: 12, WallS: 60}
	with := func(change func(s *Shrunk)) Shrunk {
		s := Shrunk{Bug: "b", Shrunk: small, CPUS: 2}
		change(&s)
		return s
	}
	all := []Shrunk{
		with(func(*Shrunk) {}),
		with(func(s *Shrunk) { s.Faults++ }),
		with(func(s *Shrunk) { s.Nodes++ }),
		with(func(s *Shrunk) { s.Requests, s.Story = 11, 30 }),
		with(func(s *Shrunk) { s.WallS, s.CPUS = 61, 90 }),
		with(func(s *Shrunk) { s.Alike = true }),
	}
	want := []string{"", "faults", "nodes", "requests", "s", "also fails without the bug"}
	for i, s := range all {
		if got := strings.Join(s.exceeded(), ", "); got != want[i] {
			t.Errorf("case %d: exceeded() = %q, want %q", i, got, want[i])
		}
		if text := s.text(); !strings.HasSuffix(text, "  "+want[i]+"\n") {
			t.Errorf("case %d: text() = %q, want it to end with the exceeded limits", i, text)
		}
	}
	const line = "1 of 6 failures (17 %) shrink to at most 5 faults, 3 nodes, 10 requests, 60 s; the median explanation has 12 lines, and the median CPU time is 2.0 s"
	if got := shrinkSummary(all); got != line {
		t.Errorf("shrinkSummary() = %q, want %q", got, line)
	}
	if got := shrinkSummary(nil); got != "nothing was shrunk" {
		t.Errorf("shrinkSummary(nil) = %q", got)
	}
	if small.Size.Small() != true || all[2].Size.Small() {
		t.Error("Size.Small disagrees with shrinkLimits")
	}
}
