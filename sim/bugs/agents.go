package bugs

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
)

// agentScope is the scope of bugs that the fault tests of whole agents must find.
const agentScope = "agent"

// faultTests are those tests.
var faultTests = target{pkg: "./internal/faulttest", test: true}

// areAgentBugs reports whether the bugs are for the fault tests. One run builds one program,
// so either all of them are, or none.
func areAgentBugs(all []Bug) (bool, error) {
	agents := all[0].Scope == agentScope
	if slices.ContainsFunc(all, func(b Bug) bool { return (b.Scope == agentScope) != agents }) {
		return false, errors.New("bugs: bugs with the scope agent cannot be planted together with others; choose one kind with -only")
	}
	return agents, nil
}

// searchAgents runs the fault tests until a seed fails.
func (w *builder) searchAgents(ctx context.Context, p program, from, seeds uint64) (searchResult, error) {
	out, err := w.run(ctx, p, "-test.run=^TestRandomFaults$", "-test.v", "-test.failfast", fmt.Sprint("-from=", from), fmt.Sprint("-seeds=", seeds))
	if err != nil && !errors.Is(err, errPanic) {
		return searchResult{}, err
	}
	return parseAgentTests(out, err != nil), nil
}

var (
	seedStartLine = regexp.MustCompile(`(?m)^=== RUN +TestRandomFaults/seed=(\d+)$`)
	// A known failure has other text between the line number and the seed.
	violationLine = regexp.MustCompile(`(?m)^ +\w+\.go:\d+: seed (\d+) violates "([^"]+)".*\n *(.*)`)
)

// parseAgentTests extracts the first failure from the tests' verbose output. If they have
// panicked, that is the failure of the last seed that began.
func parseAgentTests(out []byte, panicked bool) (f searchResult) {
	number := func(digits []byte) uint64 {
		n, _ := strconv.ParseUint(string(digits), 10, 64)
		return n
	}
	started := seedStartLine.FindAllSubmatch(out, -1)
	f.Seeds = len(started)
	if m := violationLine.FindSubmatch(out); m != nil {
		f.Failures = []failure{{Seed: number(m[1]), Rule: string(m[2]), Detail: string(m[3])}}
	} else if panicked && len(started) > 0 {
		f.Failures = []failure{{Seed: number(started[len(started)-1][1]), Rule: "no agent panics or hangs"}}
	}
	return f
}
