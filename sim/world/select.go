package world

import (
	"fmt"
	"slices"
	"strings"

	"praetor/sim/scenario"
)

// leader returns the current leader, or nil. If several servers claim to be leader, it
// returns the one with the highest term.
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

// roleVacant reports whether a step targets a role that no server currently has.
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

// roles lists the host selectors that may match no host at times.
var roles = []string{"leader", "follower", "followers"}

// hostsOf returns the hosts that a scenario argument selects. The argument is a
// host name, a comma-separated list, or one of the following:
//
//	all        every host in the group
//	servers    the group's server hosts
//	agents     the group's client agent hosts
//	leader     the current leader
//	follower   the first running server that is not the leader
//	followers  all running servers except the leader
//	longest    the host that has been down the longest
//	zone1      the group's hosts in that site; likewise zone2 and zone3
//	dc1        every host in that datacenter; likewise dc2 and so on
//	it         the host whose event fired the "when" trigger
func (p *runner) hostsOf(word string) ([]*host, error) {
	switch word {
	case "all":
		return p.members(), nil
	case "servers", "agents":
		return slices.DeleteFunc(p.members(), func(h *host) bool { return h.spec.client != (word == "agents") }), nil
	case "it":
		if p.triggerHost == nil {
			return nil, fmt.Errorf("\"it\" refers to no host: no trigger has fired")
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

// longestDown returns the host that has been down the longest.
func (p *runner) longestDown() *host {
	var first *host
	for _, h := range p.members() {
		if h.proc == nil && !h.left && (first == nil || h.stoppedAt < first.stoppedAt) {
			first = h
		}
	}
	return first
}

// listOf returns a list that contains h, or an empty list if h is nil. As a result, a
// fault that targets the leader does nothing while there is no leader.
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
		return nil, fmt.Errorf("unknown host %s", word)
	}
	return []*host{h}, nil
}

// oneRunningHost returns the host that word selects. It must select exactly one host,
// whose agent must be running.
func (p *runner) oneRunningHost(word string) (*host, error) {
	hs, err := p.hostsOf(word)
	if err != nil {
		return nil, err
	}
	if len(hs) != 1 || hs[0].proc == nil {
		return nil, fmt.Errorf("%s must select exactly one running agent", word)
	}
	return hs[0], nil
}

// members returns the hosts in the current group.
func (p *runner) members() []*host {
	return slices.DeleteFunc(slices.Clone(p.world.hosts), func(h *host) bool { return h.group != p.group })
}

// runningServersIn returns the hosts in a group that have a running server.
func (w *world) runningServersIn(group int) []*host { return inGroup(w.runningServers(), group) }

// runningAgentsIn returns the hosts in a group that have a running agent.
func (w *world) runningAgentsIn(group int) []*host { return inGroup(w.runningAgents(), group) }

func inGroup(hs []*host, group int) []*host {
	return slices.DeleteFunc(hs, func(h *host) bool { return h.group != group })
}
