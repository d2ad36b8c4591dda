package bugs

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func bugsNamed(names string) (bugs []Bug) {
	for _, name := range strings.Fields(names) {
		bugs = append(bugs, Bug{Name: name})
	}
	return bugs
}

func namesOf(bugs []Bug) string {
	var names []string
	for _, b := range bugs {
		names = append(names, b.Name)
	}
	return strings.Join(names, " ")
}

func TestGroupSearchBlamesOnlyBugsThatFailAlone(t *testing.T) {
	// A test fails if all the bugs of any one of its sets are enabled.
	failsWith := map[string][]string{
		"quiet":    nil,
		"broken":   {""},
		"together": {"a b"},
		"two":      {"c", "f"},
		"unlinked": {"g"},
		"last":     {"c", "a"},
	}
	runs := map[string]int{}
	s := suite{
		tests: strings.Fields("quiet broken together two unlinked last"),
		links: func(b Bug) bool { return b.Name != "g" },
		run: oneByOne(func(bugs []Bug, test string) (string, error) {
			runs[test]++
			for _, set := range failsWith[test] {
				if len(without(strings.Fields(set), strings.Fields(namesOf(bugs)))) == 0 {
					return "violated", nil
				}
			}
			return "", nil
		}),
	}
	caught := map[string]string{}
	survivors, err := searchGroup(s, bugsNamed("a b c d e f g"), func(b Bug, v verdict) { caught[b.Name] += v.failed[0] })
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]string{"c": "two", "f": "two", "a": "last"}, caught); diff != "" {
		t.Errorf("caught (-want +got):\n%s", diff)
	}
	if got := namesOf(survivors); got != "b d e g" {
		t.Errorf("survivors = %q, want b d e g", got)
	}
	if runs["quiet"] != 1 {
		t.Errorf("a test that passes ran %d times, want once for the whole group", runs["quiet"])
	}
}

func TestGroupSearchRepeatsTestsThatACrashInterrupted(t *testing.T) {
	s := suite{tests: []string{"x", "y"}, links: func(Bug) bool { return true }}
	s.run = func(bugs []Bug, tests []string) (verdict, error) {
		switch names := namesOf(bugs); {
		case strings.Contains(names, "crashes"):
			return verdict{failed: tests}, nil
		case strings.Contains(names, "fails-y") && slices.Contains(tests, "y"):
			return verdict{failed: []string{"y"}}, nil
		}
		return verdict{passed: tests}, nil
	}
	survivors, err := searchGroup(s, bugsNamed("crashes fails-y harmless"), func(Bug, verdict) {})
	if got := namesOf(survivors); err != nil || got != "harmless" {
		t.Errorf("searchGroup() = %q, %v; want harmless", got, err)
	}
}

func TestBugsInOneFunctionGoToDifferentGroups(t *testing.T) {
	functions := map[string][]string{"a": {"f"}, "b": {"g"}, "c": {"h", "f"}, "d": {"h"}, "e": {"f"}}
	var got []string
	for _, g := range disjointGroups(bugsNamed("a b c d e"), func(b Bug) []string { return functions[b.Name] }) {
		got = append(got, namesOf(g))
	}
	if diff := cmp.Diff([]string{"a b d", "c", "e"}, got); diff != "" {
		t.Errorf("groups (-want +got):\n%s", diff)
	}
}

func TestParseFailedTests(t *testing.T) {
	const start = "=== RUN   TestA\n--- PASS: TestA (0.00s)\n=== RUN   TestB\n=== RUN   TestB/sub\n=== RUN   TestC\n"
	all := []string{"TestA", "TestB", "TestC", "TestD"}
	for _, c := range []struct {
		name, out      string
		passed, failed []string
	}{
		{"failure", start + "--- FAIL: TestB (1.00s)\n    --- FAIL: TestB/sub (1.00s)\n", all[:1], all[1:2]},
		{"crash in a goroutine", start + "panic: oops\n", all[:1], all[1:3]},
		{"crash during initialization", "panic: oops\n", nil, all},
	} {
		v := parseFailedTests(c.out, all)
		if !slices.Equal(v.passed, c.passed) || !slices.Equal(v.failed, c.failed) {
			t.Errorf("%s: got %+v, want passed %v and failed %v", c.name, v, c.passed, c.failed)
		}
	}
}

func TestGroupScopesCannotBeMixed(t *testing.T) {
	for scopes, want := range map[string]string{
		"raft swim": "", "agent agent": agentScope, "tests": testsScope, "raft agent": "error", "agent tests": "error",
	} {
		var all []Bug
		for _, scope := range strings.Fields(scopes) {
			all = append(all, Bug{Scope: scope})
		}
		got, err := groupScope(all)
		if err != nil {
			got = "error"
		}
		if got != want {
			t.Errorf("groupScope(%s) = %q, want %q", scopes, got, want)
		}
	}
}
