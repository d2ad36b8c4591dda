package command

import (
	"fmt"
	"io"
	"regexp"
	"strings"

	"praetor/sim/scenario"
	"praetor/sim/world"
)

// A narrator receives a run's trace and prints its story: the same lines, without the
// protocols' routine work and without repetition. It prints every line that no filter
// matches, so a new kind of event is visible by default.
type narrator struct {
	out     io.Writer
	heading string // printed before the first line

	formed      bool // the cluster's startup is over: a client or a later step has acted
	afterExpect bool // the previous line was an expectation

	// The number of lines that have reported each event, in the whole run and since the
	// last step or crash.
	inRun, sinceStep map[string]int
}

// A filter decides which of the trace lines that match its pattern are printed.
type filter struct {
	// pattern matches the start of "HOST TEXT". Lines in which its first group matches
	// the same text report the same event.
	pattern *regexp.Regexp
	prints  func(n *narrator, event string) bool
}

// filters lists the exceptions to printing a line. The first match applies.
var filters = []filter{
	// Routine work, and lines whose outcome another line reports.
	{prefix(`\S+ raft: (votes for|follows|joins cluster|compacts|restores snapshot|uses the configuration at index 1:)`), never},
	{prefix(`\S+ (swim: joined through|cluster: the log now contains|bootstrap: starting|snapshot: loading)`), never},
	{prefix(`\S+ agent: (could not read|catalog sync has recovered)`), never},
	{prefix(`-- (expect leader)( \S+)?: after`), never},

	// What every cluster does as it forms.
	{prefix(`\S+ (start: |raft: bootstraps|raft: campaigns)`), func(n *narrator, _ string) bool { return n.formed }},
	{prefix(`\S+ (swim: \S+ joined)`), func(n *narrator, e string) bool { return n.formed && n.inRun[e] == 1 }},
	{prefix(`\S+ (catalog: registering live member \S+)`), func(n *narrator, e string) bool { return n.inRun[e] > 1 }},
	{prefix(`[^. ]+(\S* wan: .*)`), func(n *narrator, e string) bool { return n.formed && once(n, e) }},

	// Events that every member reports when it learns of them.
	{prefix(`\S+ (swim: \S+ (is suspected|(failed|refuted) at incarnation \d+|left|rejoined))`), once},
	{prefix(`\S+ (swim: event .*|raft: uses the configuration .*)`), once},

	// Work that a host repeats.
	{prefix(`(\S+ (snapshot: saved|agent: could not sync|raft: cannot vote|raft: loses the election))`), once},

	// Attempts that matter only if they have to be repeated.
	{prefix(`(\S+ (raft: asks for pre-votes|swim: could not join) .*)`), func(n *narrator, e string) bool {
		return n.formed && n.sinceStep[e] == 2
	}},
}

func prefix(pattern string) *regexp.Regexp { return regexp.MustCompile("^" + pattern) }

func never(*narrator, string) bool { return false }

func once(n *narrator, event string) bool { return n.sinceStep[event] == 1 }

func newNarrator(out io.Writer, s *scenario.Scenario) *narrator {
	heading := s.Name
	if strings.HasPrefix(s.Text, "#") {
		heading = s.Title()
	}
	return &narrator{out: out, heading: heading + "\n", inRun: map[string]int{}, sinceStep: map[string]int{}}
}

// Write takes one line of the trace.
func (n *narrator) Write(line []byte) (int, error) {
	if words := strings.Fields(string(line)); len(words) > 2 &&
		!n.tells(words[0], words[1], strings.Join(words[2:], " ")) {
		return len(line), nil
	}
	_, err := fmt.Fprintf(n.out, "%s%s", n.heading, line)
	n.heading = ""
	return len(line), err
}

// tells reports whether a line of the trace belongs in the story.
func (n *narrator) tells(at, source, text string) bool {
	isExpect := source == "--" && strings.HasPrefix(text, "expect ")
	addsNothing := isExpect && n.afterExpect && strings.HasSuffix(text, ": after 0s")
	n.afterExpect = isExpect
	isStep := source == "--" && !isExpect || strings.HasPrefix(text, "crash: ") || strings.HasPrefix(text, "stops: ")
	if isStep {
		clear(n.sinceStep)
	}
	if isStep && at != "0.000000" || source == "client" {
		n.formed = true
	}
	for _, f := range filters {
		if m := f.pattern.FindStringSubmatch(source + " " + text); m != nil {
			n.inRun[m[1]]++
			n.sinceStep[m[1]]++
			return f.prints(n, m[1])
		}
	}
	return !addsNothing
}

// conclude prints the end of the story. A failure has already been reported.
func (n *narrator) conclude(r world.Result) {
	if r.Failure == nil {
		fmt.Fprintf(n.out, "%sPASSED: %s%s%sno invariant violated in %.1f simulated seconds\n", n.heading,
			countIfAny(r.Counts.Writes, "write"), countIfAny(r.Counts.Reads, "read"), countIfAny(r.Counts.Lookups,
				"lookup"), r.Virtual.Seconds())
	}
	fmt.Fprintf(n.out, "trace hash %s\nAdd -trace to see every event.\n", r.Hash)
}

// countIfAny returns an item of a list, such as "3 writes, ", or "" if n is 0.
func countIfAny(n int, noun string) string {
	switch n {
	case 0:
		return ""
	case 1:
		return "1 " + noun + ", "
	}
	return fmt.Sprintf("%d %ss, ", n, noun)
}
