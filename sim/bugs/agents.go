package bugs

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
)

// agentScope is the scope of the bugs that the whole-agent fault tests must find.
const agentScope = "agent"

// faultTests is the build target for the whole-agent fault tests.
var faultTests = target{pkg: "./internal/faulttest", test: true}

// areAgentBugs reports whether the bugs are meant for the fault tests. One run builds
// one program, so it returns an error if only some of them are.
func areAgentBugs(all []Bug) (bool, error) {
	agents := all[0].Scope == agentScope
	if slices.ContainsFunc(all, func(b Bug) bool { return (b.Scope == agentScope) != agents }) {
		return false, errors.New("bugs: bugs with the scope agent cannot be planted together with others; choose one kind with -only")
	}
	return agents, nil
}

// searchAgents runs the fault tests until a seed fails.
func (b *builder) searchAgents(ctx context.Context, p program, from, seeds uint64) (searchResult, error) {
	out, err := b.run(ctx, p, "-test.run=^TestRandomFaults$", "-test.v", "-test.failfast", fmt.Sprint("-from=", from), fmt.Sprint("-seeds=", seeds))
	if err != nil && !errors.Is(err, errPanic) {
		return searchResult{}, err
	}
	return parseAgentTests(out, err != nil), nil
}

var (
	seedStartLine = regexp.MustCompile(`(?m)^=== RUN +TestRandomFaults/seed=(\d+)$`)
	// violationLine does not match a known failure, which has other text between the
	// line number and the seed.
	violationLine = regexp.MustCompile(`(?m)^ +\w+\.go:\d+: seed (\d+) violates "([^"]+)".*\n *(.*)`)
)

// parseAgentTests extracts the first failure from the tests' verbose output. A panic is
// attributed to the last seed that started.
func parseAgentTests(out []byte, panicked bool) (result searchResult) {
	number := func(digits []byte) uint64 {
		n, _ := strconv.ParseUint(string(digits), 10, 64)
		return n
	}
	started := seedStartLine.FindAllSubmatch(out, -1)
	result.Seeds = len(started)
	if m := violationLine.FindSubmatch(out); m != nil {
		result.Failures = []failure{{Seed: number(m[1]), Rule: string(m[2]), Detail: string(m[3])}}
	} else if panicked && len(started) > 0 {
		result.Failures = []failure{{Seed: number(started[len(started)-1][1]), Rule: "no agent panics or hangs"}}
	}
	return result
}
