package bugs

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Only a panic counts as catching a bug. A program that fails to run has caught
// nothing.
func TestOnlyPanicCountsAsCaught(t *testing.T) {
	b := builder{root: t.TempDir()}
	for name, c := range map[string]struct {
		script string
		panics bool
	}{
		"does not exist": {"", false},
		"panics":         {"echo 'panic: no\n\ngoroutine 1 [running]:' >&2; exit 2", true},
		"is killed":      {"kill -9 $$", false},
		"is misused":     {"echo 'sim: no such flag' >&2; exit 1", false},
	} {
		file := filepath.Join(b.root, strings.ReplaceAll(name, " ", "-"))
		if c.script != "" {
			if err := os.WriteFile(file, []byte("#!/bin/sh\n"+c.script+"\n"), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		var k Kill
		err := (&bugTester{builder: &b}).searchSeeds(context.Background(), program{file: file}, 10, &k)
		if caught := k.Rule == simulatorCrashed; caught != c.panics || (err == nil) != c.panics || errors.Is(err, errPanic) {
			t.Errorf("a program that %s: caught %v, error %v", name, caught, err)
		}
	}
}

// A story targets one invariant. It is invalid if another invariant catches the bug
// first, or if it fails without the bug.
func TestStoryMustViolateExpectedInvariant(t *testing.T) {
	b := builder{root: t.TempDir(), dir: t.TempDir()}
	file := filepath.Join(b.root, "sim")
	script := "#!/bin/sh\n[ -z \"$" + Switch + "\" ] || printf '\\nFAILED the rule (a paper, 4.2): violated at 1s\\n'\n"
	if err := os.WriteFile(file, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		checker, clean, want string
	}{
		{"the rule", "", ""},
		{"another rule", "", "instead of"},
		{"the rule", "a bug", "without a bug"},
	} {
		k := Kill{Bug: Bug{Name: "b", Checker: c.checker, Story: "wait 1s\n"}}
		tester := &bugTester{builder: &b, clean: program{file, c.clean}}
		err := tester.runStory(context.Background(), program{file, "b"}, &k)
		if c.want == "" && (err != nil || k.ScenarioRule != "the rule") ||
			c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("case %+v: error %v, invariant %q", c, err, k.ScenarioRule)
		}
	}
}
