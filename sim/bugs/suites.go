package bugs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	faultTestPackage = "internal/faulttest"
	faultTestName    = "TestRandomFaults"

	simulatorSeeds = 100
)

// A suiteBuilder makes suites from the project's tests. It builds their programs on first
// use, with an overlay that contains the bugs.
type suiteBuilder struct {
	*builder
	ctx      context.Context
	imports  map[string][]string // the packages in each package's test binary, as directories
	overlays map[string]string   // by the name of the bug that needs its own; "" is the merged build
	programs map[[2]string]string
}

// listImports fills in the imports of every package that has tests, and of the simulator.
func (sb *suiteBuilder) listImports() error {
	cmd := exec.CommandContext(sb.ctx, "go", "list", "-test", "-f", `{{.ImportPath}} {{join .Deps " "}}`, "./...")
	cmd.Dir = sb.root
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("bugs: list the packages: %w", err)
	}
	sb.imports = map[string][]string{}
	for line := range strings.Lines(string(out)) {
		var dirs []string
		for _, field := range strings.Fields(line) {
			if dir, ok := strings.CutPrefix(field, "praetor/"); ok {
				dirs = append(dirs, dir)
			}
		}
		if dir, isTest := strings.CutSuffix(dirs[0], ".test"); isTest || dir == "cmd/sim" {
			sb.imports[dir] = dirs[1:]
		}
	}
	return nil
}

// linkedInto returns a suite's links function for the programs of a package.
func (sb *suiteBuilder) linkedInto(dir string) func(Bug) bool {
	return func(b Bug) bool {
		linked := func(e Edit) bool { return slices.Contains(sb.imports[dir], path.Dir(e.File)) }
		return slices.ContainsFunc(b.Edits, linked)
	}
}

// testedPackages returns the packages whose tests count, those with few imports first.
// The tests of the book and of the simulator do not: they compare recorded output, so they
// notice any change of behavior, right or wrong. The reference model's tests are an
// exception.
func (sb *suiteBuilder) testedPackages() (dirs []string) {
	for dir := range sb.imports {
		if top, _, _ := strings.Cut(dir, "/"); dir == "sim/model" || top != "sim" && top != "docs" && dir != "cmd/sim" {
			dirs = append(dirs, dir)
		}
	}
	slices.SortFunc(dirs, func(a, b string) int {
		return cmp.Or(len(sb.imports[a])-len(sb.imports[b]), strings.Compare(a, b))
	})
	return dirs
}

// program returns a program that contains the bugs, with those bugs enabled, and its overlay.
func (sb *suiteBuilder) program(t target, bugs []Bug) (p program, overlay string, err error) {
	var names []string
	for _, b := range bugs {
		names = append(names, b.Name)
	}
	p.bug = strings.Join(names, ",")
	overlay = cmp.Or(sb.overlays[p.bug], sb.overlays[""])
	key := [2]string{overlay, t.pkg}
	if p.file = sb.programs[key]; p.file != "" {
		return p, overlay, nil
	}
	p.file = filepath.Join(sb.dir, fmt.Sprint("program", len(sb.programs)))
	sb.programs[key] = p.file
	return p, overlay, sb.compile(sb.ctx, p.file, overlay, t)
}

// goTest runs a package's test binary at full depth. A failed test is not an error.
func (sb *suiteBuilder) goTest(dir string, bugs []Bug, args ...string) (out string, ok bool, err error) {
	p, overlay, err := sb.program(target{pkg: "./" + dir, test: true}, bugs)
	if err != nil {
		return "", false, err
	}
	cmd := exec.CommandContext(sb.ctx, p.file, args...)
	cmd.Dir = filepath.Join(sb.root, filepath.FromSlash(dir))
	// Some tests build the agent and run it as a process, which must contain the bugs too.
	flags := "GOFLAGS=" + os.Getenv("GOFLAGS") + " -overlay=" + overlay
	cmd.Env = append(os.Environ(), Switch+"="+p.bug, "PRAETOR_TEST=full", flags)
	cmd.WaitDelay = time.Second // a crashed test may leave processes that hold its output open
	text, err := cmd.CombinedOutput()
	if _, failed := errors.AsType[*exec.ExitError](err); failed {
		return string(text), false, sb.ctx.Err()
	}
	return string(text), true, err
}

// packageSuite returns the tests of one package, without the random fault tests.
func (sb *suiteBuilder) packageSuite(dir string) (suite, error) {
	list, _, err := sb.goTest(dir, nil, "-test.list=^(Test|Example|Fuzz)")
	s := suite{name: dir, tests: without(strings.Fields(list), []string{faultTestName}), links: sb.linkedInto(dir)}
	s.run = func(bugs []Bug, tests []string) (verdict, error) {
		timeout := 2*time.Minute + time.Duration(len(tests))*3*time.Second // a bug may make a test hang
		out, ok, err := sb.goTest(dir, bugs, "-test.v", "-test.failfast",
			"-test.timeout="+timeout.String(), "-test.run=^("+strings.Join(tests, "|")+")$")
		if ok {
			return verdict{passed: tests}, err
		}
		return parseFailedTests(out, tests), err
	}
	return s, err
}

var testEventLine = regexp.MustCompile(`(?m)^(?:===|---) (RUN|PASS|SKIP|FAIL):? +(\w+)(?: \(.*)?$`)

// parseFailedTests reads the verbose output of a test binary that failed.
func parseFailedTests(out string, tests []string) (v verdict) {
	var started []string
	for _, m := range testEventLine.FindAllStringSubmatch(out, -1) {
		switch name := m[2]; {
		case !slices.Contains(tests, name): // printed by a test that runs other tests
		case m[1] == "RUN":
			started = append(started, name)
		case m[1] == "FAIL":
			v.failed = append(v.failed, name)
		default:
			v.passed = append(v.passed, name)
		}
	}
	if v.failed == nil { // a crash or a timeout
		v.failed = without(started, v.passed)
	}
	if len(v.failed) == 0 { // a crash outside of any test
		v = verdict{failed: tests}
	}
	return v
}

// oneByOne returns a suite's run function for tests that each need their own process.
// play returns the invariant that a test violates, or "".
func oneByOne(play func(bugs []Bug, test string) (string, error)) func([]Bug, []string) (verdict, error) {
	return func(bugs []Bug, tests []string) (verdict, error) {
		for i, test := range tests {
			if invariant, err := play(bugs, test); err != nil || invariant != "" {
				return verdict{passed: tests[:i], failed: []string{test}, reason: invariant}, err
			}
		}
		return verdict{passed: tests}, nil
	}
}

// simulatorSuite returns the simulator's first random seeds and its scenarios.
func (sb *suiteBuilder) simulatorSuite() (suite, error) {
	s := suite{name: "sim", links: sb.linkedInto("cmd/sim")}
	p, _, err := sb.program(nativeTarget, nil)
	if err != nil {
		return s, err
	}
	scenarios, err := sb.listScenarios(sb.ctx, p)
	s.tests = append(seedNames(simulatorSeeds), scenarios...)
	s.run = oneByOne(func(bugs []Bug, test string) (string, error) {
		p, _, err := sb.program(nativeTarget, bugs)
		if err != nil {
			return "", err
		}
		t, _ := parseTrial(test)
		return sb.play(sb.ctx, p, "", t)
	})
	return s, err
}

// faultSuite returns the first seeds of the whole-agent fault tests.
func (sb *suiteBuilder) faultSuite(seeds uint64) suite {
	s := suite{name: faultTestName, tests: seedNames(seeds), links: sb.linkedInto(faultTestPackage)}
	s.run = oneByOne(func(bugs []Bug, test string) (string, error) {
		t, _ := parseTrial(test)
		out, ok, err := sb.goTest(faultTestPackage, bugs, "-test.run=^"+faultTestName+"$",
			"-seeds=1", fmt.Sprint("-from=", t.seed))
		if ok {
			return "", err
		}
		if m := violationLine.FindStringSubmatch(out); m != nil {
			return m[1], err
		}
		return "no agent panics or hangs", err
	})
	return s
}

var violationLine = regexp.MustCompile(`seed \d+ violates "([^"]+)"`)

func seedNames(n uint64) (names []string) {
	for _, t := range seedTrials(1, n) {
		names = append(names, t.String())
	}
	return names
}
