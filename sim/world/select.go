package world

import (
	"fmt"
	"slices"
	"strings"

	"praetor/sim/scenario"
)

// leader returns the server that leads, in the newest term if several believe
// that they do, or nil.
func (p *runner) leader() *host {
	var best *host
	for _, h := range p.runningServersIn(p.group) {
		st := h.proc.server.Status()
		if st.Leading && (best == nil || st.Term > best.proc.server.Status().Term) {
			best = h
		}
	}
	return best
}

// roleVacant reports whether a step is aimed at a role that nobody has.
func (p *runner) roleVacant(st scenario.Step) bool {
	for _, word := range st.Args {
		if slices.Contains(roles, word) {
			if hs, err := p.hostsOf(word); err == nil && len(hs) == 0 {
				return true
			}
		}
	}
	return false
}

// roles are the words that may stand for no host at some times.
var roles = []string{"leader", "follower", "followers"}

// hostsOf returns the hosts that a word of a scenario stands for: a name, names
// with commas between, or one of
//
//	all        every host of the group
//	servers    those of them that are to run servers
//	agents     those that are to run client agents
//	leader     who leads at the moment
//	follower   the first server that runs and does not lead
//	followers  all of those
//	longest    who has been down for the longest time
//	zone1      every host of the group in that site; zone2, zone3
//	dc1        every host in that datacenter; dc2 and so on
//	it         who said what a "when" waited for
func (p *runner) hostsOf(word string) ([]*host, error) {
	switch word {
	case "all":
		return p.members(), nil
	case "servers", "agents":
		return slices.DeleteFunc(p.members(), func(h *host) bool { return h.spec.client != (word == "agents") }), nil
	case "it":
		if p.triggerHost == nil {
			return nil, fmt.Errorf("it is nobody: no trap was sprung")
		}
		return listOf(p.triggerHost), nil
	case "zone1", "zone2", "zone3":
		site := int(word[4] - '1')
		return slices.DeleteFunc(p.members(), func(h *host) bool { return h.site() != site }), nil
	case "leader":
		return listOf(p.leader()), nil
	case "follower", "followers":
		l := p.leader()
		fs := slices.DeleteFunc(p.runningServersIn(p.group), func(h *host) bool { return h == l })
		if word == "follower" {
			fs = fs[:min(1, len(fs))]
		}
		return fs, nil
	case "longest":
		return listOf(p.longestDown()), nil
	}
	if dc := p.datacenterNamed(word); dc > 0 {
		return inGroup(slices.Clone(p.hosts), dc), nil
	}
	return p.hostsByName(word)
}

// longestDown returns the host that has been down for the longest time.
func (p *runner) longestDown() *host {
	var first *host
	for _, h := range p.members() {
		if h.proc == nil && !h.left && (first == nil || h.stoppedAt < first.stoppedAt) {
			first = h
		}
	}
	return first
}

// listOf returns a list with h, or an empty one if h is nil. So a fault that
// is aimed at the leader does nothing while there is none.
func listOf(h *host) []*host {
	if h == nil {
		return nil
	}
	return []*host{h}
}

func (p *runner) hostsByName(word string) ([]*host, error) {
	if first, rest, isList := strings.Cut(word, ","); isList {
		hs, err := p.hostsOf(first)
		if err != nil {
			return nil, err
		}
		more, err := p.hostsOf(rest)
		return slices.Concat(hs, more), err
	}
	h := p.hostNamed(word)
	if h == nil {
		return nil, fmt.Errorf("there is no server %s", word)
	}
	return []*host{h}, nil
}

// oneRunningHost returns the host that a word stands for, which must be one that runs.
func (p *runner) oneRunningHost(word string) (*host, error) {
	hs, err := p.hostsOf(word)
	if err != nil {
		return nil, err
	}
	if len(hs) != 1 || hs[0].proc == nil {
		return nil, fmt.Errorf("%s must be one agent that runs", word)
	}
	return hs[0], nil
}

// members returns the hosts of the group.
func (p *runner) members() []*host {
	return slices.DeleteFunc(slices.Clone(p.world.hosts), func(h *host) bool { return h.group != p.group })
}

// runningServersIn returns the servers of a group that run.
func (w *world) runningServersIn(group int) []*host { return inGroup(w.runningServers(), group) }

// runningAgentsIn returns the hosts of a group whose agents run.
func (w *world) runningAgentsIn(group int) []*host { return inGroup(w.runningAgents(), group) }

func inGroup(hs []*host, group int) []*host {
	return slices.DeleteFunc(hs, func(h *host) bool { return h.group != group })
}
