package command

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"praetor/sim/scenario"
)

func lines(text string) []string { return strings.Split(strings.TrimSuffix(text, "\n"), "\n") }

// scenarioFile writes a scenario to a file and returns its path.
func scenarioFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "mine.txt")
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestFirstRunIsShort(t *testing.T) {
	s, err := scenario.Load("first-run")
	if err != nil {
		t.Fatal(err)
	}
	out, err := run("run", "first-run")
	if err != nil {
		t.Fatal(err)
	}
	story := lines(out)
	if len(story) > 28 || story[0] != s.Title() {
		t.Errorf("want the title first and at most 28 lines, got %d:\n%s", len(story), out)
	}
	for i, want := range []string{"PASSED: ", "trace hash ", "Add -trace "} {
		if got := story[len(story)-3+i]; !strings.HasPrefix(got, want) {
			t.Errorf("closing line %d = %q, want prefix %q", i+1, got, want)
		}
	}
	for _, noise := range []string{" joined ", "could not join", "commands of level", "false deaths"} {
		if strings.Contains(out, noise) {
			t.Errorf("the story contains %q:\n%s", noise, out)
		}
	}
}

// A story shows what its scenario is about, using only lines of the trace, in order.
func TestStoryIsAnExcerptOfTheTrace(t *testing.T) {
	for name, events := range map[string][]string{
		"first-run": {
			"isolate leader", "crash: power fails", "becomes leader", "put color=blue", "failed at incarnation",
			"start: the disk has", "registering live member",
		},
		"refuted-suspicion":   {"pauses", "is suspected", "refuting suspect claim", "refuted"},
		"gossip-spreads":      {"swim: a9 joined"},
		"disruptive-server":   {"asks for pre-votes"},
		"split-vote":          {"campaigns"},
		"snapshot":            {"snapshot: saved", "sends snapshot", "snapshot: installed"},
		"lock-handoff":        {"acquire job", "expect lock job"},
		"ttl-expires":         {"dns: web", "deregistered service web"},
		"datacenter-failover": {"dark dc2", "wan: sees dc3\n", "query: shop"},
	} {
		story, err := run("run", name)
		full, traceErr := run("run", name, "-trace")
		if err := errors.Join(err, traceErr); err != nil {
			t.Fatal(err)
		}
		for _, event := range events {
			if !strings.Contains(story, event) {
				t.Errorf("the story of %s lacks %q:\n%s", name, event, story)
			}
		}
		rest := lines(full)
		for _, line := range lines(story) {
			if !strings.HasPrefix(line, " ") && !strings.HasPrefix(line, "trace hash ") {
				continue
			}
			i := slices.Index(rest, line)
			if i < 0 {
				t.Fatalf("%s: %q is not in the trace, or is out of order", name, line)
			}
			rest = rest[i+1:]
		}
	}
}

func TestStoryReportsGossipOnce(t *testing.T) {
	out, err := run("run", "refuted-suspicion")
	if n := strings.Count(out, "swim: a5 is suspected"); err != nil || n != 1 {
		t.Errorf("error %v, %d lines about one suspicion:\n%s", err, n, out)
	}
}

func TestTraceAndVerbosePrintEveryEvent(t *testing.T) {
	for _, flag := range []string{"-trace", "-v"} {
		out, err := run("run", "first-run", flag)
		if err != nil || !strings.HasPrefix(out, "    0.000000  --") || !strings.Contains(out, "votes for") ||
			strings.Contains(out, "Add -trace") {
			t.Errorf("%s: error %v, output starts with %.200q", flag, err, out)
		}
	}
}

func TestFailingStoryEndsWithTheFailure(t *testing.T) {
	file := scenarioFile(t, "servers 3\nexpect leader within 3s\ncrash all\nexpect leader within 1s\n")
	out, err := run("run", file)
	if !errors.Is(err, ErrFailed) || !strings.HasPrefix(out, file+"\n") ||
		!strings.Contains(out, "power fails\n\nFAILED ") || strings.Contains(out, "PASSED") {
		t.Errorf("error %v, output:\n%s", err, out)
	}
}
