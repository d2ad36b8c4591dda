package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// A ratio compares two series of measurements round by round. Dividing within a round
// cancels most of the machine's background load, which changes slowly.
type ratio struct {
	To               string // what the divisor measured
	Median, Min, Max float64
}

// newRatio returns the median and the range of a[i]/b[i]. It skips rounds in which
// either side has no result, and returns false if none is left.
func newRatio(to string, a, b []float64) (ratio, bool) {
	var all []float64
	for i := range min(len(a), len(b)) {
		if a[i] > 0 && b[i] > 0 {
			all = append(all, a[i]/b[i])
		}
	}
	if len(all) == 0 {
		return ratio{}, false
	}
	return ratio{to, median(all), slices.Min(all), slices.Max(all)}, true
}

func (r ratio) String() string {
	if r.Min == r.Max {
		return formatRatio(r.Median)
	}
	return fmt.Sprintf("%.2f (%.2f–%.2f)", r.Median, r.Min, r.Max)
}

// alternate calls measure for each of n subjects in every round. It reverses the order
// after each round (A B B A A B), so that no subject always runs first.
func alternate(rounds, n int, measure func(round, i int) error) error {
	for round := range rounds {
		for i := range n {
			if round%2 == 1 {
				i = n - 1 - i
			}
			if err := measure(round, i); err != nil {
				return err
			}
		}
	}
	return nil
}

// measureOne measures a workload on every target that it applies to.
func (b *bench) measureOne(ctx context.Context, w workload) (rows []row, err error) {
	samples := make([][]*sample, len(b.targets))
	settings := *b
	if w.conns > 0 {
		settings.conns = w.conns
	}
	err = alternate(b.rounds, len(b.targets), func(round, i int) error {
		t := b.targets[i]
		if !w.appliesTo(t) {
			return nil
		}
		s, err := w.measure(ctx, &settings, t)
		if err != nil {
			return fmt.Errorf("%s: %w", t, err)
		}
		progress("  round %d of %d, %s: %s/s, %d errors", round+1, b.rounds, t, formatRate(s.rate()), s.errors)
		samples[i] = append(samples[i], s)
		return nil
	})
	if err != nil {
		return nil, err
	}
	for i, t := range b.targets {
		if len(samples[i]) == 0 {
			continue
		}
		r := summarize(w, t, samples[i])
		for j, other := range b.targets {
			if to := comparedAs(t, other); to != "" {
				if q, ok := newRatio(to, mapSlice(samples[i], (*sample).speed),
					mapSlice(samples[j], (*sample).speed)); ok {
					r.Versus = append(r.Versus, q)
				}
			}
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// comparedAs returns the name under which t is compared with other, or "" if it is not.
func comparedAs(t, other target) string {
	switch {
	case t.baseline:
		return ""
	case other.baseline && (other.role == t.role || other.role == "bare"):
		return other.program
	case !other.baseline && t.role == "cached" && other.role == "leader":
		return "leader"
	}
	return ""
}

// writeComparison prints the rows of the program under test with their ratios.
func writeComparison(out io.Writer, rows []row) {
	var failed uint64
	for _, r := range rows {
		failed += r.Errors
	}
	rows = slices.DeleteFunc(slices.Clone(rows), func(r row) bool { return r.Program != rows[0].Program })
	var columns []string
	for _, r := range rows {
		for _, q := range r.Versus {
			if !slices.Contains(columns, q.To) {
				columns = append(columns, q.To)
			}
		}
	}
	table := [][]string{
		append([]string{"workload", "target", "per second", "p50", "CPU"}, mapSlice(columns, func(to string) string {
			return "× " + to
		})...),
	}
	for _, r := range rows {
		line := []string{r.Workload, r.Target, formatRate(r.Rate), formatMicros(r.P50), formatMicros(r.CPU)}
		for _, to := range columns {
			cell := "-"
			if i := slices.IndexFunc(r.Versus, func(q ratio) bool { return q.To == to }); i >= 0 {
				cell = r.Versus[i].String()
			}
			line = append(line, cell)
		}
		table = append(table, line)
	}
	writeMarkdown(out, table)
	if failed > 0 {
		fmt.Fprintf(out, "\n%d requests failed and are not counted; the ratios of those workloads are unreliable.\n", failed)
	}
}

// writeMarkdown prints a Markdown table whose first line is the header.
func writeMarkdown(out io.Writer, table [][]string) {
	tw := tabwriter.NewWriter(out, 0, 0, 1, ' ', 0)
	rule := slices.Repeat([]string{"---"}, len(table[0]))
	fmt.Fprintln(tw)
	for _, line := range slices.Insert(table, 1, rule) {
		fmt.Fprintf(tw, "| %s\t|\n", strings.Join(line, "\t| "))
	}
	tw.Flush()
}

// A figure is a result of a custom workload, such as a duration or a memory size.
type figure struct {
	name  string
	value float64
}

// figureRow compares one figure across programs.
type figureRow struct {
	Figure  string
	Medians map[string]float64 // by program
	Versus  []ratio            `json:",omitempty"`
}

// compareCustom runs a custom workload for each program in alternation, each time on a
// new cluster, and compares the figures that it records.
func (b *bench) compareCustom(
	ctx context.Context, programs []program, run func(context.Context, *bench) error,
) ([]figureRow, error) {
	if slices.ContainsFunc(programs, func(p program) bool { return p.kind == kindBare || p.kind == kindEtcd }) {
		return nil, errors.New("bare and etcd run only the standard workloads")
	}
	figures := make([][]figure, len(programs))
	err := alternate(b.rounds, len(programs), func(round, i int) error {
		fmt.Fprintf(b.out, "%s, round %d of %d:\n", programs[i].name, round+1, b.rounds)
		one := *b
		stop, err := one.start(ctx, programs[i:i+1], defaultRoles)
		defer stop()
		if err == nil {
			err = run(ctx, &one)
		}
		figures[i] = append(figures[i], one.figures...)
		return err
	})
	return compareFigures(programs, figures), err
}

// compareFigures compares the figures of the first program with those of the others.
func compareFigures(programs []program, figures [][]figure) (rows []figureRow) {
	for _, f := range figures[0] {
		if slices.ContainsFunc(rows, func(r figureRow) bool { return r.Figure == f.name }) {
			continue
		}
		r := figureRow{Figure: f.name, Medians: map[string]float64{}}
		values := make([][]float64, len(programs))
		for i, p := range programs {
			for _, g := range figures[i] {
				if g.name == f.name {
					values[i] = append(values[i], g.value)
					r.Medians[p.name] = median(values[i])
				}
			}
			if q, ok := newRatio(p.name, values[0], values[i]); ok && i > 0 {
				r.Versus = append(r.Versus, q)
			}
		}
		rows = append(rows, r)
	}
	return rows
}

// writeFigures prints each program's figures, and the ratio of the first to each other.
func writeFigures(out io.Writer, programs []program, rows []figureRow) {
	header := []string{"figure", programs[0].name}
	for _, p := range programs[1:] {
		header = append(header, p.name, "× "+p.name)
	}
	table := [][]string{header}
	for _, r := range rows {
		line := []string{r.Figure}
		for i, p := range programs {
			line = append(line, formatFigure(r.Medians[p.name]))
			if j := slices.IndexFunc(r.Versus, func(q ratio) bool { return q.To == p.name }); j >= 0 {
				line = append(line, r.Versus[j].String())
			} else if i > 0 {
				line = append(line, "-")
			}
		}
		table = append(table, line)
	}
	writeMarkdown(out, table)
}

func formatFigure(v float64) string {
	if v >= 100 {
		return formatRate(v)
	}
	return formatRatio(v)
}

func mapSlice[T, U any](list []T, f func(T) U) []U {
	mapped := make([]U, len(list))
	for i, v := range list {
		mapped[i] = f(v)
	}
	return mapped
}
