package world

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/script"
	"praetor/sim/scenario"
)

// volatileText matches the text that unrelated edits change: source positions, times,
// and event counts. It is replaced with N before an explanation is compared with its
// golden file.
var volatileText = regexp.MustCompile(`(\.go:|forward |reply | of |at |-seed )[0-9.]+|( +)[0-9]+\.[0-9]{6}( )`)

// goldenExplanations lists the tests whose explanations are compared with golden files.
var goldenExplanations = []string{
	"TestDetectsDoubleVote",
	"TestDetectsEntryModifiedInTransit",
	"TestDetectsFalseRejection",
	"TestDetectsWrongAcknowledgedIndex",
}

// mustExplain checks that the explanation of a failing run is short, ends with the
// violation, and names the checker's source file. Explanations that are stable under
// unrelated edits also have golden files; refresh them with -rewrite.
func mustExplain(t *testing.T, s *scenario.Scenario, o Options) (lines int) {
	t.Helper()
	x, _, err := Explain(s, o)
	if err != nil {
		t.Fatal(err)
	}
	text := x.String()
	last := x.Lines[len(x.Lines)-1]
	if len(x.Lines) > 31 || last.Text != "invariant violated: "+x.Breach.Rule ||
		!strings.Contains(text, x.Breach.Says) || !strings.Contains(text, "(sim/") {
		t.Errorf("explanation (%d lines) is too long or incomplete:\n%s", len(x.Lines), text)
	}
	if slices.Contains(goldenExplanations, t.Name()) {
		file := filepath.Join("testdata", "explain", t.Name()+".golden")
		script.Golden(t, file, volatileText.ReplaceAllString(text, "${1}${2}N${3}"))
	}
	return len(x.Lines)
}

// Renaming a test must not silently disable its golden file.
func TestGoldenExplanationsBelongToTests(t *testing.T) {
	source, err := os.ReadFile("planted_test.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range goldenExplanations {
		if !strings.Contains(string(source), "func "+name+"(") {
			t.Errorf("goldenExplanations lists %s, which is not a test in planted_test.go", name)
		}
	}
}
