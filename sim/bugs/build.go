package bugs

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

// A builder builds and runs simulators, with or without bugs.
type builder struct {
	root    string       // module root
	dir     string       // temporary directory for build output
	cpuTime atomic.Int64 // total CPU time of the programs run, in nanoseconds
}

// newBuilder locates the current module and creates a temporary directory.
func newBuilder(ctx context.Context) (*builder, error) {
	if _, err := exec.LookPath("go"); err != nil {
		return nil, fmt.Errorf("bugs: planting a bug rebuilds the simulator, so the go command must be on PATH: %w", err)
	}
	out, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Path}} {{.Dir}}").Output()
	if err != nil {
		return nil, fmt.Errorf("bugs: find the module: %w", err)
	}
	module, root, _ := strings.Cut(strings.TrimSpace(string(out)), " ")
	if module != "praetor" {
		return nil, fmt.Errorf("bugs: the current module is %q; run this command in a checkout of praetor", module)
	}
	dir, err := os.MkdirTemp("", "praetor-bugs-")
	if err != nil {
		return nil, fmt.Errorf("bugs: create the build directory: %w", err)
	}
	return &builder{root: root, dir: dir}, nil
}

func (b *builder) close() { os.RemoveAll(b.dir) }

// read reads a file of the module.
func (b *builder) read(file string) ([]byte, error) {
	return os.ReadFile(filepath.Join(b.root, filepath.FromSlash(file)))
}

// build builds a simulator in which the given files replace the project's.
func (b *builder) build(ctx context.Context, name string, files map[string]string) (program, error) {
	return b.buildTo(ctx, filepath.Join(b.dir, name), files, nativeTarget)
}

// A target is a main package and the settings that the go command needs to build it.
type target struct {
	pkg  string
	env  []string
	test bool // build the package's tests instead
}

// nativeTarget is the simulator for this machine.
var nativeTarget = target{pkg: "./cmd/sim"}

// buildTo is like build, but takes the output path and the target.
func (b *builder) buildTo(ctx context.Context, file string, files map[string]string, t target) (program, error) {
	overlay, err := writeOverlay(b.dir, b.root, files)
	if err != nil {
		return program{}, err
	}
	return program{file: file}, b.compile(ctx, file, overlay, t)
}

// compile builds a target with an overlay from writeOverlay.
func (b *builder) compile(ctx context.Context, file, overlay string, t target) error {
	args := []string{"build"}
	if t.test {
		args = []string{"test", "-c", "-vet=off"}
	}
	cmd := exec.CommandContext(ctx, "go", append(args, "-overlay", overlay, "-o", file, t.pkg)...)
	cmd.Dir, cmd.Env = b.root, append(os.Environ(), t.env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("bugs: build: %w\n%s", err, out)
	}
	return nil
}

// A program is a binary and the bugs to enable in it, as a value for Switch.
type program struct{ file, bug string }

// runTimeout limits one search. Only a bug that sends the simulator into an endless
// loop reaches it.
const runTimeout = 30 * time.Minute

// errPanic means that a program ended with a Go panic or fatal error. A planted bug can
// cause a panic, so it counts as a detection. Any other error says nothing about the
// bug.
var errPanic = errors.New("the program panicked")

// panicked reports whether stderr contains the Go runtime's report of a panic or fatal
// error.
func panicked(stderr string) bool {
	return strings.Contains(stderr, "\ngoroutine ") &&
		(strings.Contains(stderr, "panic: ") || strings.Contains(stderr, "fatal error: "))
}

// run runs the program and returns its output. Exit status 1 is not an error; it means
// that an invariant was violated. The error is either errPanic or the reason that the
// program could not run.
func (b *builder) run(ctx context.Context, p program, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, p.file, args...)
	cmd.Dir = b.root
	cmd.Env = append(os.Environ(), Switch+"="+p.bug)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if st := cmd.ProcessState; st != nil {
		b.cpuTime.Add(int64(st.UserTime() + st.SystemTime()))
	}
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.ExitCode() == 1 && stderr.Len() == 0 {
		err = nil
	}
	if err == nil {
		return out, nil
	}
	if exit != nil && panicked(stderr.String()) {
		err = errPanic
	}
	text := stderr.String()
	return out, fmt.Errorf("bugs: %s: %w: %s", strings.Join(args, " "), err, text[:min(len(text), 1000)])
}

// A failure is one entry in the failure list of "sim search -json".
type failure struct {
	Seed    uint64 `json:"seed"`
	Rule    string `json:"rule"`
	Section string `json:"section"`
	Checker string `json:"checker"`
	Detail  string `json:"detail"`
}

// A searchResult is the output of "sim search -json".
type searchResult struct {
	Seeds      int       `json:"seeds"`
	Events     int       `json:"events"`
	VirtualS   float64   `json:"virtual_s"`
	WallS      float64   `json:"wall_s"`
	Mismatches int       `json:"mismatches"`
	Failures   []failure `json:"failures"`
}

// firstFailure returns the failure with the lowest seed, or nil.
func (r *searchResult) firstFailure() *failure {
	var lowest *failure
	for i := range r.Failures {
		if lowest == nil || r.Failures[i].Seed < lowest.Seed {
			lowest = &r.Failures[i]
		}
	}
	return lowest
}

// search runs random scenarios until one fails.
func (b *builder) search(ctx context.Context, p program, scope string, from, seeds uint64) (searchResult, error) {
	args := []string{"search", "-json", "-from", fmt.Sprint(from), "-seeds", fmt.Sprint(seeds)}
	if only := searchFocus(scope); only != "" {
		args = append(args, "-only", only)
	}
	var result searchResult
	out, err := b.run(ctx, p, args...)
	if err != nil {
		return result, err
	}
	if err := json.Unmarshal(out, &result); err != nil {
		return result, fmt.Errorf("bugs: parse the search result: %w", err)
	}
	return result, nil
}

// searchFocus returns the search's -only value for a scope, or "" to search all areas.
func searchFocus(scope string) string {
	switch scope {
	case "disk":
		return "raft"
	case "sim":
		return ""
	}
	return scope
}

// listScenarios returns the names of the built-in scenarios.
func (b *builder) listScenarios(ctx context.Context, p program) ([]string, error) {
	out, err := b.run(ctx, p, "list")
	if err != nil {
		return nil, err
	}
	var names []string
	for line := range strings.Lines(string(out)) {
		if name, _, _ := strings.Cut(line, " "); strings.TrimSpace(name) != "" {
			names = append(names, name)
		}
	}
	return names, nil
}

// runScenario runs a scenario and returns the name of the invariant that it violated,
// or "".
func (b *builder) runScenario(ctx context.Context, p program, name string, seed uint64) (string, error) {
	out, err := b.run(ctx, p, "run", name, "-seed", fmt.Sprint(seed))
	if err != nil {
		return "", err
	}
	_, rest, ok := strings.Cut(string(out), "\nFAILED ")
	if !ok {
		return "", nil
	}
	invariant, _, _ := strings.Cut(rest, ": violated at ")
	if i := strings.LastIndex(invariant, " ("); i > 0 {
		invariant = invariant[:i] // strip the section
	}
	return invariant, nil
}
