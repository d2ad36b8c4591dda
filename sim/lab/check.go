package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"praetor/sim/command"
)

// A checker tests the code in a copy of the module. If the code is wrong, its methods
// print the problem and return command.ErrFailed.
type checker struct {
	lab
	dir string // the copy of the module
	tmp string // directory for build output
	out io.Writer
}

// These timeouts stop endless loops in the reader's code. Correct code finishes in less
// than 1% of each timeout.
const (
	scriptTimeout = time.Minute
	runTimeout    = 2 * time.Minute // per simulator run
	buildTimeout  = time.Hour
)

// checkScripts builds the package's tests and runs its scripts.
func (c checker) checkScripts(ctx context.Context) error {
	if out, err := run(ctx, buildTimeout, c.dir,
		"go", "test", "-c", "-vet=off", "-o", c.program(c.pkg), "./"+c.pkg); err != nil {
		return c.report(err, "the code does not compile", out, "go vet ./"+c.pkg)
	}
	return c.runScripts(ctx)
}

// program returns the path of a program that the checker builds.
func (c checker) program(name string) string {
	return filepath.Join(c.tmp, name+".exe") // Windows needs the suffix; other systems ignore it
}

// runScripts runs the lab's scripts one at a time, and then all of the package's scripts.
func (c checker) runScripts(ctx context.Context) error {
	runMatching := func(title, pattern string, timeout time.Duration) error {
		out, err := run(ctx, timeout, filepath.Join(c.dir, c.pkg), c.program(c.pkg),
			"-test.run", pattern, "-test.failfast")
		if m := failedScriptLine.FindStringSubmatch(out); m != nil {
			pattern = "TestScripts/^" + m[1] + "$"
		}
		return c.report(err, title, c.explain(out), fmt.Sprintf("go test ./%s -run '%s'", c.pkg, pattern))
	}
	for _, name := range c.scripts {
		file := c.pkg + "/testdata/" + name + ".txt"
		if _, err := os.Stat(filepath.Join(c.dir, file)); err != nil {
			continue // an earlier release set up this copy
		}
		if err := runMatching(file, "TestScripts/^"+name+"$", scriptTimeout); err != nil {
			return err
		}
	}
	return runMatching("all scripts in "+c.pkg+"/testdata", "TestScripts", 10*scriptTimeout)
}

// checkSimulator builds the simulator and runs the lab's scenarios and random runs.
func (c checker) checkSimulator(ctx context.Context, seeds uint) error {
	fmt.Fprintln(c.out, "      building the simulator with your code")
	if out, err := run(ctx, buildTimeout, c.dir,
		"go", "build", "-buildvcs=false", "-o", c.program("sim"), "./cmd/sim"); err != nil {
		return c.report(err, "the simulator does not compile", out, "go vet ./cmd/sim")
	}
	runSim := func(title string, runs uint, args ...string) error {
		out, err := run(ctx, time.Duration(runs)*runTimeout, c.dir, c.program("sim"), args...)
		return c.report(err, title, failureReport(out), "go run ./cmd/sim "+strings.Join(args, " "))
	}
	for _, name := range c.scenarios {
		if err := runSim("scenario "+name, 1, "run", name); err != nil {
			return err
		}
	}
	return runSim(fmt.Sprintf("%d runs with random faults", seeds), seeds,
		"search", "-only", c.pkg, "-seeds", fmt.Sprint(seeds))
}

// run runs a program in dir and returns the end of its output.
func run(ctx context.Context, timeout time.Duration, dir, program string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "GOWORK=off")
	var out tail
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Run()
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		fmt.Fprintf(&out, "\nIt did not finish within %v. Look for an endless loop.", timeout)
	}
	return string(out), err
}

// A tail keeps at least the last maxOutput bytes written to it. A println in the
// reader's code can produce gigabytes during a search.
type tail []byte

const maxOutput = 1 << 20

func (t *tail) Write(p []byte) (int, error) {
	if *t = append(*t, p...); len(*t) > 2*maxOutput {
		*t = append((*t)[:0], (*t)[len(*t)-maxOutput:]...)
	}
	return len(p), nil
}

// report prints the outcome of one test, whose program exited with err. For a failure,
// it also prints the problem and the command that repeats the test.
func (c checker) report(err error, title, problem, repeatCmd string) error {
	var exit *exec.ExitError
	switch {
	case err == nil:
		fmt.Fprintf(c.out, "ok    %s\n", title)
		return nil
	case !errors.As(err, &exit):
		return err
	}
	fmt.Fprintf(c.out, "FAIL  %s\n\n%s\n\nTo repeat this test:\n  (cd %q && %s)\n",
		title, strings.TrimSpace(problem), relPath(c.dir), repeatCmd)
	return command.ErrFailed
}

var (
	testEnd          = regexp.MustCompile(`(?m)(^FAIL|^panic: |^fatal error: | *--- FAIL)`)
	testMessage      = regexp.MustCompile(`(?m)^ +\w+\.go:\d+: `)
	panicLine        = regexp.MustCompile(`(?m)^((?:panic|fatal error): .*?)(?: \[recovered.*)?$`)
	failedScriptLine = regexp.MustCompile(`--- FAIL: TestScripts/(\S+)`)
	labStackFrame    = regexp.MustCompile(`lab\.go:\d+`)
	scriptStart      = regexp.MustCompile(`=== (\w+\.txt)\n`)
	caseStart        = regexp.MustCompile(`> (reset|group 1)\n`)
	commentLine      = regexp.MustCompile(`(?m)^#.*\n`)
	ruleComment      = regexp.MustCompile(`# Rule: .*\n(#.*\n)*`)
)

// maxReportLines limits the output that a failure report quotes.
const maxReportLines = 40

// explain reduces the output of a failed script to the rule that was being tested, the
// transcript of its case (see script.Lab), and the difference or the panic.
func (c checker) explain(out string) string {
	transcript := testEnd.Split(out, 2)[0]
	result, heading := out[len(transcript):], ""
	if start, rest := cutLast(scriptStart, transcript); start != nil {
		script := relPath(filepath.Join(c.dir, c.pkg, "testdata", start[1]))
		heading, transcript = "The first comment in "+script+" explains the case.\n", rest
	}
	if rule, _ := cutLast(ruleComment, transcript); rule != nil {
		heading = strings.ReplaceAll(strings.TrimPrefix(rule[0], "# "), "\n# ", "\n      ")
	}
	_, transcript = cutLast(caseStart, commentLine.ReplaceAllString(transcript, ""))
	if messages := testMessage.Split(result, 3); len(messages) > 1 {
		result = strings.ReplaceAll(testEnd.Split(messages[1], 2)[0], "\n            ", "\n")
	} else if m := panicLine.FindStringSubmatch(result); m != nil {
		if frame := labStackFrame.FindString(result); frame != "" {
			m[1] = c.pkg + "/" + frame + ": " + m[1]
		}
		result = m[1]
	}
	return heading + "\n" + lastLines(transcript, maxReportLines) + "\n\n" + result
}

// cutLast returns the last match of re in s, with its submatches, and the text after it.
// The match is nil if there is none.
func cutLast(re *regexp.Regexp, s string) (match []string, after string) {
	all := re.FindAllStringIndex(s, -1)
	if all == nil {
		return nil, s
	}
	last := all[len(all)-1]
	return re.FindStringSubmatch(s[last[0]:last[1]]), s[last[1]:]
}

// lastLines returns the last n lines of s, after "..." if there are more.
func lastLines(s string, n int) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	if len(lines) > n {
		lines = append([]string{"..."}, lines[len(lines)-n:]...)
	}
	return strings.Join(lines, "\n")
}

// runSummary matches the start of the summary that ends a run or a search.
var runSummary = regexp.MustCompile(`\n(trace hash |\d+ seeds, )`)

// failureReport reduces the simulator's output to the failure report, without the trace
// before it or the summary after it.
func failureReport(out string) string {
	if _, report, ok := strings.Cut(out, "FAILED "); ok {
		return runSummary.Split(report, 2)[0]
	}
	if at := panicLine.FindStringIndex(out); at != nil {
		return out[at[0]:]
	}
	return lastLines(out, maxReportLines)
}
