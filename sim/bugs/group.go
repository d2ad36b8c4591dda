package bugs

import "slices"

// A suite is a list of tests that can run with any set of bugs enabled.
type suite struct {
	name  string
	tests []string

	// links reports whether the tests contain the code that a bug changes.
	links func(Bug) bool

	// run runs the tests with the bugs enabled, and stops at the first failure.
	run func(bugs []Bug, tests []string) (verdict, error)
}

// A verdict is the result of running some of a suite's tests.
type verdict struct {
	passed []string
	failed []string // after a crash, all tests that were running
	reason string   // the violated invariant, if the suite has invariants
}

// searchGroup finds the bugs of a group that a suite catches, and calls caught for each.
// It returns the others.
//
// Most tests pass with most bugs, so it enables the whole group at once and bisects only a
// failure (group testing). A bug counts as caught if a test fails with that bug alone and
// passes without it. One bug can mask another, so the result is a lower bound.
func searchGroup(s suite, group []Bug, caught func(Bug, verdict)) (survivors []Bug, err error) {
	survivors = slices.Clone(group)
	for tests := s.tests; len(tests) > 0; {
		enabled := slices.DeleteFunc(slices.Clone(survivors), func(b Bug) bool { return !s.links(b) })
		if len(enabled) == 0 {
			break
		}
		v, err := s.run(enabled, tests)
		if err != nil || len(v.failed) == 0 {
			return survivors, err
		}
		control, err := s.run(nil, v.failed)
		if err != nil {
			return nil, err
		}
		before := len(survivors)
		if len(control.failed) == 0 {
			err = bisect(s, enabled, v, func(b Bug, alone verdict) {
				survivors = slices.DeleteFunc(survivors, func(other Bug) bool { return other.Name == b.Name })
				caught(b, alone)
			})
			if err != nil {
				return nil, err
			}
		}
		// Bisection has tried every survivor on the tests that failed. The exception is a
		// crash, which may have kept some of those tests from finishing.
		tests = without(tests, v.passed)
		if len(v.failed) == 1 || len(survivors) == before {
			tests = without(tests, v.failed)
		}
	}
	return survivors, nil
}

// bisect calls caught for each of the bugs that fails a test by itself. v is the verdict
// on all of them together, and names the tests to repeat.
func bisect(s suite, bugs []Bug, v verdict, caught func(Bug, verdict)) error {
	if len(bugs) == 1 {
		caught(bugs[0], v)
		return nil
	}
	for half := range slices.Chunk(bugs, (len(bugs)+1)/2) {
		ofHalf, err := s.run(half, v.failed)
		if err == nil && len(ofHalf.failed) > 0 {
			err = bisect(s, half, ofHalf, caught)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func without(tests, done []string) []string {
	return slices.DeleteFunc(slices.Clone(tests), func(name string) bool { return slices.Contains(done, name) })
}

// disjointGroups divides the bugs into groups in which no two change the same function,
// because a merged build can run only one version of each function.
func disjointGroups(bugs []Bug, functions func(Bug) []string) (groups [][]Bug) {
	for _, b := range bugs {
		changed := functions(b)
		overlaps := func(other Bug) bool { return len(without(changed, functions(other))) < len(changed) }
		i := slices.IndexFunc(groups, func(g []Bug) bool { return !slices.ContainsFunc(g, overlaps) })
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], b)
	}
	return groups
}
