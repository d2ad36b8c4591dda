package world

import (
	"fmt"
	"slices"
	"strings"

	"praetor/sim/scenario"
)

// leader returns the current leader, or nil. If several servers claim to be leader, it
// returns the one with the highest term.
func (r *runner) leader() *host {
	var best *host
	for _, h := range r.runningServersIn(r.group) {
		st := h.proc.server.Status()
		if st.Leading && (best == nil || st.Term > best.proc.server.Status().Term) {
			best = h
		}
	}
	return best
}

// roleVacant reports whether a step targets a role that no server currently has.
func (r *runner) roleVacant(st scenario.Step) bool {
	for _, word := range st.Args {
		if slices.Contains(roles, word) {
			if hs, err := r.selectHosts(word); err == nil && len(hs) == 0 {
				return true
			}
		}
	}
	return false
}

// roles lists the host selectors that may match no host at times.
var roles = []string{"leader", "follower", "followers"}

// selectHosts returns the hosts that a scenario argument selects. The argument is a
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
func (r *runner) selectHosts(selector string) ([]*host, error) {
	switch selector {
	case "all":
		return r.groupHosts(), nil
	case "servers", "agents":
		return slices.DeleteFunc(r.groupHosts(), func(h *host) bool {
			return h.spec.client != (selector == "agents")
		}), nil
	case "it":
		if r.triggerHost == nil {
			return nil, fmt.Errorf("\"it\" refers to no host: no trigger has fired")
		}
		return sliceOrNil(r.triggerHost), nil
	case "zone1", "zone2", "zone3":
		site := int(selector[4] - '1')
		return slices.DeleteFunc(r.groupHosts(), func(h *host) bool { return h.site() != site }), nil
	case "leader":
		return sliceOrNil(r.leader()), nil
	case "follower", "followers":
		l := r.leader()
		fs := slices.DeleteFunc(r.runningServersIn(r.group), func(h *host) bool { return h == l })
		if selector == "follower" {
			fs = fs[:min(1, len(fs))]
		}
		return fs, nil
	case "longest":
		return sliceOrNil(r.longestDown()), nil
	}
	if dc := r.datacenterNamed(selector); dc > 0 {
		return inGroup(slices.Clone(r.hosts), dc), nil
	}
	return r.hostsByName(selector)
}

// longestDown returns the host that has been down the longest.
func (r *runner) longestDown() *host {
	var first *host
	for _, h := range r.groupHosts() {
		if h.proc == nil && !h.left && (first == nil || h.stoppedAt < first.stoppedAt) {
			first = h
		}
	}
	return first
}

// sliceOrNil returns a slice that contains h, or nil if h is nil. As a result, a fault
// that targets the leader does nothing while there is no leader.
func sliceOrNil(h *host) []*host {
	if h == nil {
		return nil
	}
	return []*host{h}
}

func (r *runner) hostsByName(selector string) ([]*host, error) {
	if first, rest, isList := strings.Cut(selector, ","); isList {
		hs, err := r.selectHosts(first)
		if err != nil {
			return nil, err
		}
		more, err := r.selectHosts(rest)
		return slices.Concat(hs, more), err
	}
	h := r.hostNamed(selector)
	if h == nil {
		return nil, fmt.Errorf("unknown host %s", selector)
	}
	return []*host{h}, nil
}

// oneRunningHost returns the host that selector selects. It must select exactly one
// host, whose agent must be running.
func (r *runner) oneRunningHost(selector string) (*host, error) {
	hs, err := r.selectHosts(selector)
	if err != nil {
		return nil, err
	}
	if len(hs) != 1 || hs[0].proc == nil {
		return nil, fmt.Errorf("%s must select exactly one running agent", selector)
	}
	return hs[0], nil
}

// groupHosts returns the hosts in the current group.
func (r *runner) groupHosts() []*host {
	return slices.DeleteFunc(slices.Clone(r.world.hosts), func(h *host) bool { return h.group != r.group })
}

// runningServersIn returns the hosts in a group that have a running server.
func (w *world) runningServersIn(group int) []*host { return inGroup(w.runningServers(), group) }

// runningAgentsIn returns the hosts in a group that have a running agent.
func (w *world) runningAgentsIn(group int) []*host { return inGroup(w.runningAgents(), group) }

func inGroup(hs []*host, group int) []*host {
	return slices.DeleteFunc(hs, func(h *host) bool { return h.group != group })
}
