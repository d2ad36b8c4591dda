package search

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"

	"praetor/internal/lib/tracepoint"
	"praetor/sim/fault"
	"praetor/sim/random"
	"praetor/sim/scenario"
	"praetor/sim/world"
)

// Report writes the failures and a summary to w.
func (s *Search) Report(w io.Writer) error {
	for i, f := range s.failures {
		fmt.Fprintf(w, "FAILED %v\n", f)
		if i == 0 {
			fmt.Fprint(w, explainBriefly(random.Scenario(s.Focus, f.Seed), world.Options{Seed: f.Seed}))
		}
	}
	if len(s.failures) > 0 {
		fmt.Fprintln(w)
	}
	missed, hint := tracepoint.Missed(), " (-v lists them)"
	if s.Verbose {
		hint = ""
		fmt.Fprintf(w, "%v\ncoverage points never reached:\n", &s.ledger)
		for _, name := range missed {
			fmt.Fprintf(w, "  %s\n", formatVerb.ReplaceAllString(name, "_"))
		}
		fmt.Fprintln(w)
	}
	var fired int64
	for _, row := range s.ledger.Rows() {
		fired += row.Fired
	}
	fmt.Fprintf(w, "%d seeds, %d events, %.0f simulated seconds in %.1f s of real time\n",
		s.runs, s.counts.Events, s.virtualTime.Seconds(), s.wallTime.Seconds())
	fmt.Fprintf(w, "%d faults injected, %d coverage points never reached%s\n", fired, len(missed), hint)
	_, err := fmt.Fprintln(w, s.verdict())
	return err
}

// formatVerb matches a placeholder in the name of a tracepoint.
var formatVerb = regexp.MustCompile(`%[-+#.0-9]*[a-zA-Z]`)

// verdict returns the last line of the report.
func (s *Search) verdict() string {
	switch {
	case s.mismatches > 0:
		return fmt.Sprintf("FAILED: %d of %d runs were not reproducible, and %d violated an invariant",
			s.mismatches, s.runs, len(s.failures))
	case len(s.failures) > 0:
		return fmt.Sprintf("FAILED: %d of %d runs violated an invariant", len(s.failures), s.runs)
	case s.Twice:
		return "PASSED: no invariant violated, and every run was reproducible"
	}
	return "PASSED: no invariant violated"
}

// searchReport is the JSON form of a search's results.
type searchReport struct {
	Seeds      int             `json:"seeds"`
	Events     int             `json:"events"`
	Virtual    float64         `json:"virtual_s"`
	Wall       float64         `json:"wall_s"`
	Mismatches int             `json:"mismatches"`
	Failures   []failureReport `json:"failures"`
	Faults     []fault.Count   `json:"faults"`
	Missed     []string        `json:"missed"` // tracepoints that no run reached
}

// failureReport is one invariant violation.
type failureReport struct {
	Seed    uint64   `json:"seed"`
	Rule    string   `json:"rule"`
	Section string   `json:"section"` // the paper section that states the invariant
	Checker string   `json:"checker"` // the file of the checker that detected it
	At      float64  `json:"at_s"`
	Hosts   []string `json:"hosts"`
	Detail  string   `json:"detail"`
	Replay  string   `json:"replay"`
}

// ReportJSON writes the results as a single-line JSON object.
func (s *Search) ReportJSON(w io.Writer) error {
	r := searchReport{
		Seeds: s.runs, Events: s.counts.Events, Virtual: s.virtualTime.Seconds(), Wall: s.wallTime.Seconds(),
		Mismatches: s.mismatches, Failures: []failureReport{}, Faults: s.ledger.Rows(),
		Missed: append([]string{}, tracepoint.Missed()...),
	}
	for _, f := range s.failures {
		r.Failures = append(r.Failures, failureReport{
			Seed: f.Seed, Rule: f.Rule, Section: f.Invariant().Section, Checker: f.Invariant().File, At: f.At.Seconds(),
			Hosts: f.Hosts, Detail: f.Detail, Replay: f.Replay,
		})
	}
	return json.NewEncoder(w).Encode(r)
}

// explainBriefly returns the last few events that led to a failure, for the search
// report.
func explainBriefly(s *scenario.Scenario, o world.Options) string {
	x, _, err := world.Explain(s, o)
	if err != nil {
		return ""
	}
	return x.Short(8)
}
