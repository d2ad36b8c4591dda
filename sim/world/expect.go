package world

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/sim/check"
	"praetor/sim/scenario"
)

var ruleExpectations = check.NewRule("scenario expectations hold", "the scenario",
	"Every outcome that the scenario's steps expect actually occurs.")

// defaultExpectTimeout is how long an expectation has to come true if the step has no
// "within". It is longer than an election.
const defaultExpectTimeout = 10 * time.Second

// A condition is an expectation that applies to each of a set of hosts.
type condition struct {
	hosts  func() []*host     // hosts to check, unless the step names others
	ok     func(*host) bool   // whether the host meets the expectation
	report func(*host) string // the host's actual state, for failure messages

	// clusterOK, if non-nil, replaces hosts and ok when the step has no "on".
	clusterOK func() bool
}

// expect waits until a condition holds. With "for", the condition must instead hold for
// the whole duration.
func (r *runner) expect(st scenario.Step) error {
	cond, err := r.condition(st.Args)
	if err != nil {
		return err
	}
	holds, err := r.predicateFor(cond, st.Named["on"])
	if err != nil {
		return err
	}
	within, err := st.Duration("within", defaultExpectTimeout)
	if err != nil {
		return err
	}
	if duration, err := st.Duration("for", 0); duration > 0 || err != nil {
		r.expectFor(st, duration, cond, holds)
		return err
	}
	start := r.now
	if !r.runUntil(r.now+within, holds) {
		waited := ""
		if st.Named["within"] == "" {
			waited = fmt.Sprintf(" within %v", within)
		}
		r.Fail(ruleExpectations, nil, "line %d: %q did not hold%s: %s", st.Line, st.Text, waited, r.describeHosts(cond))
		return nil
	}
	if l := r.leader(); l != nil && st.Args[0] == "leader" {
		r.lastLeader = l
	}
	r.trace.line(r.now, "--", "%s: after %v",
		strings.Join(append([]string{"expect"}, st.Args...), " "), (r.now - start).Round(time.Millisecond))
	return nil
}

// expectFor checks that a condition holds continuously for the duration d.
func (r *runner) expectFor(st scenario.Step, d time.Duration, c condition, holds func() bool) {
	if r.runUntil(r.now+d, func() bool { return !holds() }) {
		r.Fail(ruleExpectations, nil, "line %d: %q stopped holding: %s", st.Line, st.Text, r.describeHosts(c))
		return
	}
	if r.failed == nil {
		r.trace.line(r.now, "--", "%s: held throughout", st.Text)
	}
}

// predicateFor returns a function that reports whether c holds on the hosts that a step
// selects with "on". If selector is empty, c's own hosts are checked. If it is
// "majority", c must hold on a majority of the group's servers. Otherwise c must hold
// on all selected hosts.
func (r *runner) predicateFor(c condition, selector string) (func() bool, error) {
	fails := func(h *host) bool { return !c.ok(h) }
	switch selector {
	case "":
		if c.clusterOK != nil {
			return c.clusterOK, nil
		}
		return func() bool {
			hs := c.hosts()
			return len(hs) > 0 && !slices.ContainsFunc(hs, fails)
		}, nil
	case "majority":
		return func() bool {
			all := slices.DeleteFunc(r.groupHosts(), func(h *host) bool { return h.spec.client })
			return len(slices.DeleteFunc(r.runningServersIn(r.group), fails)) > len(all)/2
		}, nil
	}
	hs, err := r.selectHosts(selector)
	unavailable := func(h *host) bool { return h.proc == nil || h.spec.client && !slices.Contains(c.hosts(), h) }
	return func() bool {
		return len(hs) > 0 && !slices.ContainsFunc(hs, func(h *host) bool { return unavailable(h) || fails(h) })
	}, err
}

// describeHosts summarizes what each host reports for c, grouping hosts that agree: "n1
// (isolated): s1; n2, n3: free".
func (r *runner) describeHosts(c condition) string {
	var reports, parts []string
	hostsByReport := map[string][]string{}
	for _, h := range r.runningAgentsIn(r.group) {
		if h.proc.server == nil && !slices.Contains(c.hosts(), h) {
			continue
		}
		name, report := h.name, c.report(h)
		if r.isIsolated(h) {
			name += " (isolated)"
		}
		if hostsByReport[report] == nil {
			reports = append(reports, report)
		}
		hostsByReport[report] = append(hostsByReport[report], name)
	}
	for _, report := range reports {
		parts = append(parts, fmt.Sprintf("%s: %s", strings.Join(hostsByReport[report], ", "), report))
	}
	if len(parts) == 0 {
		return "no relevant agent is running"
	}
	return strings.Join(parts, "; ")
}

// isIsolated reports whether h cannot reach any other host.
func (r *runner) isIsolated(h *host) bool {
	others := slices.DeleteFunc(r.groupHosts(), func(o *host) bool { return o == h })
	return len(others) > 0 && !slices.ContainsFunc(others, func(o *host) bool { return h.link(o).cut == nil })
}
