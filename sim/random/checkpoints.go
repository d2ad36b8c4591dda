package random

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"praetor/sim/scenario"
)

// checkpoint is a scenario that comes with the program, up to a mark: a situation
// that random faults would need long to come to.
type checkpoint struct {
	name    string // of the scenario and the mark
	lines   []string
	servers int
	changed bool // a server was added on the way
	agents  bool // there are client agents
}

// checkpoints returns all there are, in the order of their scenarios.
var checkpoints = sync.OnceValue(func() (all []checkpoint) {
	for _, name := range scenario.Names() {
		s, err := scenario.Load(name)
		if err != nil {
			panic(err) // it comes with the program
		}
		prefix := checkpoint{}
		for _, st := range s.Steps {
			if st.Verb == "mark" {
				cp := prefix
				cp.name, cp.lines = name+" at "+st.Args[0], append(slices.Clone(prefix.lines), st.Text)
				all = append(all, cp)
			}
			if st.Verb == "servers" && st.Named["expect"] != "" {
				fmt.Sscan(st.Args[0], &prefix.servers)
			}
			prefix.changed = prefix.changed || st.Verb == "server" || st.Verb == "leave"
			prefix.agents = prefix.agents || st.Verb == "agents" || st.Verb == "agent"
			prefix.lines = append(prefix.lines, st.Text)
		}
	}
	return all
})

// startAtMark begins a random scenario at a mark instead of with a cluster of
// its own.
func (r *randomScenario) startAtMark() {
	all := checkpoints()
	if r.focus == Raft { // which client agents have no part in
		all = slices.DeleteFunc(slices.Clone(all), func(s checkpoint) bool { return s.agents })
	}
	s := pick(r, all...)
	r.servers = s.servers
	if s.changed {
		r.changes = 2
	}
	r.line("# It starts as %s.", s.name)
	r.line("%s", strings.Join(s.lines, "\n"))
}
