package world

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"praetor/sim/check"
	"praetor/sim/scenario"
)

var ruleExpectations = check.NewRule("what the scenario expects", "the scenario",
	"The scenario says what must come of it.")

// defaultExpectTimeout is how long an expectation has to come true if the step does not
// say. An election takes less.
const defaultExpectTimeout = 10 * time.Second

// condition is something that is expected of each of some hosts.
type condition struct {
	hosts  func() []*host     // those whose word counts, unless the step names them
	ok     func(*host) bool   // a host says what is expected
	report func(*host) string // what it says, for who wants to know why it failed

	// clusterOK judges instead of who and ok where the step has no "on"; or nil.
	clusterOK func() bool
}

// expect waits until a condition holds. With "for", it must hold all the time.
func (p *runner) expect(st scenario.Step) error {
	c, err := p.condition(st.Args)
	if err != nil {
		return err
	}
	holds, err := p.predicateFor(c, st.Named["on"])
	if err != nil {
		return err
	}
	within, err := st.Duration("within", defaultExpectTimeout)
	if err != nil {
		return err
	}
	if duration, err := st.Duration("for", 0); duration > 0 || err != nil {
		p.expectFor(st, duration, c, holds)
		return err
	}
	start := p.now
	if !p.runUntil(p.now+within, holds) {
		waited := ""
		if st.Named["within"] == "" {
			waited = fmt.Sprintf(" within %v", within)
		}
		p.Fail(ruleExpectations, nil, "line %d: %q is not so%s: %s", st.Line, st.Text, waited, p.describeHosts(c))
		return nil
	}
	if l := p.leader(); l != nil && st.Args[0] == "leader" {
		p.lastLeader = l
	}
	p.trace.line(p.now, "--", "%s: after %v", strings.Join(append([]string{"expect"}, st.Args...), " "), (p.now - start).Round(time.Millisecond))
	return nil
}

// expectFor checks that a condition holds for the time d.
func (p *runner) expectFor(st scenario.Step, d time.Duration, c condition, holds func() bool) {
	if p.runUntil(p.now+d, func() bool { return !holds() }) {
		p.Fail(ruleExpectations, nil, "line %d: %q was so no longer: %s", st.Line, st.Text, p.describeHosts(c))
		return
	}
	if p.failed == nil {
		p.trace.line(p.now, "--", "%s: all the time", st.Text)
	}
}

// predicateFor returns the function that says whether a condition holds for those that a
// step names with "on": all of some hosts, or a majority of the group's servers.
func (p *runner) predicateFor(c condition, on string) (func() bool, error) {
	fails := func(h *host) bool { return !c.ok(h) }
	switch on {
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
			all := slices.DeleteFunc(p.members(), func(h *host) bool { return h.spec.client })
			return len(slices.DeleteFunc(p.runningServersIn(p.group), fails)) > len(all)/2
		}, nil
	}
	hs, err := p.hostsOf(on)
	unavailable := func(h *host) bool { return h.proc == nil || h.spec.client && !slices.Contains(c.hosts(), h) }
	return func() bool {
		return len(hs) > 0 && !slices.ContainsFunc(hs, func(h *host) bool { return unavailable(h) || fails(h) })
	}, err
}

// describeHosts tells what each host says of a condition, those together that say the
// same: "n1 (cut off): s1; n2, n3: free".
func (p *runner) describeHosts(c condition) string {
	var reports, parts []string
	hostsByReport := map[string][]string{}
	for _, h := range p.runningAgentsIn(p.group) {
		if h.proc.server == nil && !slices.Contains(c.hosts(), h) {
			continue
		}
		name, report := h.name, c.report(h)
		if p.isIsolated(h) {
			name += " (cut off)"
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
		return "nobody runs who could say so"
	}
	return strings.Join(parts, "; ")
}

// isIsolated reports whether a host reaches no other one.
func (p *runner) isIsolated(h *host) bool {
	others := slices.DeleteFunc(p.members(), func(o *host) bool { return o == h })
	return len(others) > 0 && !slices.ContainsFunc(others, func(o *host) bool { return h.link(o).cut == nil })
}
