package bugs

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"praetor/sim"
	"praetor/sim/search"
)

// refreshCommand brings the record and the kill matrix of the built-in bugs up to date.
const refreshCommand = "go run ./cmd/sim bugs -replay -record"

// A recordRun is one use of "sim bugs" with -replay, -record or both.
type recordRun struct {
	Command
	replayer
	dir           string // the value of -dir
	all, selected []Bug
	skipScenarios bool
	save          bool // write the results to the record
	quiet         bool // do not print the table

	current record // the earlier record, with this run's results replacing its entries
}

// run tests the selected bugs and returns their rows of the matrix.
func (r *recordRun) run(ctx context.Context) (Matrix, error) {
	if r.limit < scoredSeeds && r.save {
		return Matrix{}, fmt.Errorf("bugs: -record needs at least %d seeds, because it keeps their score", scoredSeeds)
	}
	bld, err := newBuilder(ctx)
	if err != nil {
		return Matrix{}, err
	}
	defer bld.close()
	dir := cmp.Or(r.dir, filepath.Join(bld.root, "sim", "bugs"))
	file := filepath.Join(dir, recordFile)
	if r.earlier, err = readRecord(file, r.all); err != nil {
		return Matrix{}, err
	}
	r.progress("building")
	if err := r.prepare(ctx, bld); err != nil {
		return Matrix{}, err
	}
	m, err := r.detectAll(file)
	if err != nil || r.dir != "" {
		return m, err
	}
	for _, rule := range sim.Rules() {
		r.progress("looking for a bug that violates %q", rule.Name)
		if err := r.cover(rule.Name, r.selected, r.current); err != nil {
			return m, err
		}
	}
	r.progress("")
	for i := range m.Kills {
		k := r.current.kill(m.Kills[i].Bug)
		k.Wall = m.Kills[i].Wall
		m.Kills[i] = k
	}
	if !r.save {
		return m, nil
	}
	if err := r.current.write(file); err != nil {
		return m, err
	}
	return m, os.WriteFile(filepath.Join(dir, matrixFile), []byte(r.current.matrix(r.all).Markdown()), 0o644)
}

// prepare builds the simulators and connects the replayer to them.
func (r *recordRun) prepare(ctx context.Context, bld *builder) error {
	runner := &trialRunner{tester: &bugTester{builder: bld}, programs: map[string]program{}}
	// Merging all bugs, whatever is selected, lets every use share one cached build.
	if err := runner.tester.buildPrograms(ctx, r.all); err != nil {
		return err
	}
	r.try = func(b Bug, t trial) (string, error) { return runner.try(ctx, b, t) }
	if r.skipScenarios {
		return nil
	}
	names, err := bld.listScenarios(ctx, runner.tester.clean)
	for _, name := range names {
		r.scenarios = append(r.scenarios, trial{scenario: name})
	}
	return err
}

// detectAll tests the selected bugs in parallel. It saves the record after each one, so
// that an interrupted search is not lost.
func (r *recordRun) detectAll(file string) (m Matrix, err error) {
	m.Limit, r.current = scoredSeeds, maps.Clone(r.earlier)
	if !r.quiet {
		io.WriteString(r.Out, tableHeader)
	}
	search.InOrder(0, func(i int) func() bool {
		if i >= len(r.selected) {
			return nil
		}
		b, start := r.selected[i], r.Now()
		found, detectErr := r.detect(b)
		wall := r.Now() - start
		return func() bool {
			if detectErr != nil {
				err = fmt.Errorf("%s: %w", b.Name, detectErr)
				return false
			}
			r.current[b.Name] = found
			k := r.current.kill(b)
			k.Wall = wall
			m.Kills = append(m.Kills, k)
			r.progress("")
			if !r.quiet {
				io.WriteString(r.Out, k.text())
			}
			r.progress("%d of %d bugs done", i+1, len(r.selected))
			if r.save {
				err = r.current.write(file)
			}
			return err == nil
		}
	})
	r.progress("")
	return m, err
}

// reportOutdated names the bugs whose entries in the record need a refresh.
func (r *recordRun) reportOutdated() {
	var names []string
	for _, b := range r.selected {
		if earlier, known := r.earlier[b.Name]; !known || !slices.Equal(earlier, r.current[b.Name]) {
			names = append(names, b.Name)
		}
	}
	if len(names) == 0 || r.save || r.quiet {
		return
	}
	command := refreshCommand
	if r.dir != "" {
		command += " -dir " + r.dir
	}
	fmt.Fprintf(r.Out, "\nThe record is out of date for %s.\nTo refresh it, run: %s\n",
		strings.Join(names, ", "), command)
}

// checkInvariants returns an error if all built-in bugs were tested and an invariant was
// not the first to catch any. Such an invariant is untested and may be redundant.
func (r *recordRun) checkInvariants() error {
	if r.dir != "" || len(r.selected) < len(r.all) {
		return nil
	}
	var names []string
	for _, rule := range sim.Rules() {
		if !r.current.covers(rule.Name) {
			names = append(names, rule.Name)
		}
	}
	if names != nil {
		return fmt.Errorf("bugs: these invariants caught no bug first; plant one with a story for each: %q", names)
	}
	return nil
}
