package random

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"praetor/sim/internal/former"
	"praetor/sim/scenario"
)

// checkpoint is the part of a built-in scenario up to a "mark" step. It sets up a state
// that random faults would take a long time to reach.
type checkpoint struct {
	name              string // of the scenario and the mark
	lines             []string
	servers           int
	membershipChanged bool // a server joined or left before the mark
	hasAgents         bool // there are client agents
}

// checkpoints returns all checkpoints. They are ordered by the released names of their
// files, so that renaming a scenario does not change what a seed generates.
var checkpoints = sync.OnceValue(func() (all []checkpoint) {
	names := scenario.Names()
	slices.SortFunc(names, func(a, b string) int {
		return strings.Compare(former.ReleasedFile(a)+".txt", former.ReleasedFile(b)+".txt")
	})
	for _, name := range names {
		s, err := scenario.Load(name)
		if err != nil {
			panic(err) // built-in scenarios are valid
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
			prefix.membershipChanged = prefix.membershipChanged || st.Verb == "server" || st.Verb == "leave"
			prefix.hasAgents = prefix.hasAgents || st.Verb == "agents" || st.Verb == "agent"
			prefix.lines = append(prefix.lines, st.Text)
		}
	}
	return all
})

// startFromCheckpoint starts a random scenario from a checkpoint instead of a new cluster.
func (r *randomScenario) startFromCheckpoint() {
	all := checkpoints()
	if r.focus == Raft { // client agents take no part in Raft
		all = slices.DeleteFunc(slices.Clone(all), func(cp checkpoint) bool { return cp.hasAgents })
	}
	cp := pick(r, all...)
	r.servers = cp.servers
	if cp.membershipChanged {
		r.membershipChanges = 2
	}
	r.line("# The run starts with the steps of %s.", cp.name)
	r.line("%s", strings.Join(cp.lines, "\n"))
}
