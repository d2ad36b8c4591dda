package bugs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
)

// The bugs of these two scopes are not meant for the simulator alone. Their tests are
// slow, so they are searched in groups.
const (
	agentScope = "agent" // for the random fault tests of whole agents
	testsScope = "tests" // for the packages' tests, the simulator and the fault tests
)

// groupScope returns agentScope or testsScope if all bugs have that scope, and "" if none
// has either. One run cannot mix them with other bugs.
func groupScope(all []Bug) (string, error) {
	for _, scope := range []string{agentScope, testsScope} {
		others := slices.DeleteFunc(slices.Clone(all), func(b Bug) bool { return b.Scope == scope })
		if len(others) == 0 {
			return scope, nil
		}
		if len(others) < len(all) {
			return "", errors.New("bugs: bugs with the scope " + scope +
				" cannot be planted together with others; choose one kind with -only")
		}
	}
	return "", nil
}

// searchInGroups tests bugs of the given scope, with the first seeds of the fault tests.
func (c Command) searchInGroups(
	ctx context.Context, all []Bug, scope string, seeds uint64, quiet bool,
) (Matrix, error) {
	m := Matrix{Limit: seeds}
	bld, err := newBuilder(ctx)
	if err != nil {
		return m, err
	}
	defer bld.close()
	sb := &suiteBuilder{builder: bld, ctx: ctx, programs: map[[2]string]string{}}
	groups, err := sb.plant(all)
	if err != nil {
		return m, err
	}
	out, start := c.Out, c.Now()
	if quiet {
		out = io.Discard
	}
	if scope == agentScope {
		io.WriteString(out, tableHeader)
	} else {
		fmt.Fprintf(out, "%-50s %s\n", "bug", "caught by")
	}
	add := func(k Kill) {
		k.Wall, start = c.Now()-start, c.Now()
		m.Kills = append(m.Kills, k)
		c.progress("")
		io.WriteString(out, k.text())
	}
	for _, next := range sb.suites(scope, seeds) {
		if !slices.ContainsFunc(slices.Concat(groups...), sb.linkedInto(next.dir)) {
			continue
		}
		s, err := next.build()
		for i := 0; err == nil && i < len(groups); i++ {
			c.progress("%d of %d bugs caught; running %s", len(m.Kills), len(all), s.name)
			groups[i], err = searchGroup(s, groups[i], func(b Bug, v verdict) { add(groupKill(b, s, v)) })
		}
		if err != nil {
			return m, err
		}
	}
	for _, b := range slices.Concat(groups...) {
		add(Kill{Bug: b})
	}
	return m, nil
}

// plant writes the overlays for the bugs, and returns the groups that can be enabled together.
func (sb *suiteBuilder) plant(all []Bug) (groups [][]Bug, err error) {
	m, unmerged, err := mergeAll(all, sb.read)
	if err != nil {
		return nil, err
	}
	sb.overlays = map[string]string{}
	if sb.overlays[""], err = writeOverlay(sb.dir, sb.root, m.files()); err != nil {
		return nil, err
	}
	merged := slices.DeleteFunc(slices.Clone(all), func(b Bug) bool { return m.changed[b.Name] == nil })
	groups = disjointGroups(merged, func(b Bug) []string { return m.changed[b.Name] })
	for _, b := range unmerged {
		files, err := b.Plant(sb.read)
		if err != nil {
			return nil, err
		}
		if sb.overlays[b.Name], err = writeOverlay(sb.dir, sb.root, files); err != nil {
			return nil, err
		}
		groups = append(groups, []Bug{b})
	}
	return groups, sb.listImports()
}

// A lazySuite is built only if the programs of its package contain a surviving bug.
type lazySuite struct {
	dir   string
	build func() (suite, error)
}

// suites returns the suites for a scope, roughly from the cheapest to the most expensive.
func (sb *suiteBuilder) suites(scope string, seeds uint64) (list []lazySuite) {
	if scope == testsScope {
		for _, dir := range sb.testedPackages() {
			list = append(list, lazySuite{dir, func() (suite, error) { return sb.packageSuite(dir) }})
		}
		list = append(list, lazySuite{"cmd/sim", sb.simulatorSuite})
	}
	return append(list, lazySuite{faultTestPackage, func() (suite, error) { return sb.faultSuite(seeds), nil }})
}

// groupKill returns the matrix's row for a bug that a suite has caught.
func groupKill(b Bug, s suite, v verdict) Kill {
	test := v.failed[0]
	if t, _ := parseTrial(test); b.Scope == agentScope {
		return Kill{Bug: b, Seeds: t.seed, Rule: v.reason}
	}
	if len(v.failed) > 1 {
		test += " and others"
	}
	return Kill{Bug: b, Played: true, Scenario: s.name + " " + test, ScenarioRule: v.reason}
}
