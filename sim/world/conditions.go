package world

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"praetor/internal/state"
	"praetor/sim/check"
)

// condition returns the condition that an "expect" step describes. Package scenario has
// already validated args.
func (r *runner) condition(args []string) (condition, error) {
	servers := func() []*host { return r.runningServersIn(r.group) }
	agents := func() []*host { return r.runningAgentsIn(r.group) }
	leader := func() []*host { return sliceOrNil(r.leader()) }
	view := func(h *host) *state.View { return h.proc.server.View() }
	// equals expects every host to report the value want.
	equals := func(hosts func() []*host, want string, report func(*host) string) condition {
		return condition{hosts: hosts, report: report, ok: func(h *host) bool { return report(h) == want }}
	}
	subject, wantPresent := args[0], true
	if subject == "no" {
		subject, wantPresent, args = args[1], false, args[1:]
	}
	exists := func(has func(*host) bool) condition {
		words := map[bool]string{true: "exists", false: "not found"}
		return equals(servers, words[wantPresent], func(h *host) string { return words[has(h)] })
	}
	switch subject {
	case "leader":
		return r.leaderCondition(args[1:], wantPresent)
	case "members":
		return equals(agents, args[1], func(h *host) string { return strconv.Itoa(r.countAlive(h)) }), nil
	case "voters":
		return r.votersCondition(args[1]), nil
	case "key":
		if !wantPresent {
			return exists(func(h *host) bool { e, _ := view(h).KV.Get(args[1], nil); return e != nil }), nil
		}
		return equals(servers, strconv.Quote(args[2]), func(h *host) string {
			if e, _ := view(h).KV.Get(args[1], nil); e != nil {
				return strconv.Quote(string(e.Value))
			}
			return "not found"
		}), nil
	case "health":
		return equals(leader, args[2], func(h *host) string { return statusWord(check.Health(view(h), args[1])) }), nil
	case "status":
		return equals(leader, args[3], func(h *host) string {
			return statusWord(h.proc.instanceStatus(args[1], args[2]))
		}), nil
	case "session":
		return exists(func(h *host) bool { sess, _ := view(h).KV.Session(args[1], nil); return sess != nil }), nil
	case "node":
		return exists(func(h *host) bool { n, _ := view(h).Catalog.Node(args[1], nil); return n != nil }), nil
	case "lock":
		return equals(servers, args[2], func(h *host) string {
			if e, _ := view(h).KV.Get(args[1], nil); e != nil {
				return cmp.Or(e.Session, "free")
			}
			return "key not found"
		}), nil
	case "service", "registered":
		return equals(servers, args[2], func(h *host) string {
			if subject == "service" {
				return strconv.Itoa(len(check.Usable(view(h).Catalog, args[1])))
			}
			instances, _ := view(h).Catalog.Instances(args[1], nil)
			return strconv.Itoa(len(instances))
		}), nil
	case "agreement":
		return condition{
			hosts:  servers,
			ok:     func(h *host) bool { return view(h).Index == view(servers()[0]).Index },
			report: func(h *host) string { return fmt.Sprintf("applied %d", view(h).Index) },
		}, nil
	case "down":
		return r.downCondition(args[1], agents), nil
	case "queues":
		return queuesCondition(args[1], agents), nil
	case "datacenters":
		if r.datacenters == 0 {
			return condition{}, fmt.Errorf("the scenario declares no datacenters")
		}
		// The count includes the server's own datacenter.
		return equals(servers, args[1], func(h *host) string {
			return strconv.Itoa(1 + len(h.proc.wan.reachable))
		}), nil
	}
	return condition{}, fmt.Errorf("unknown expectation %q", subject)
}

// downCondition expects the named host to be down.
func (r *runner) downCondition(name string, agents func() []*host) condition {
	down := func() bool { h := r.hostNamed(name); return h != nil && h.proc == nil }
	return condition{
		clusterOK: down,
		hosts:     agents,
		ok:        func(*host) bool { return down() },
		report:    func(*host) string { return "running" },
	}
}

// queuesCondition expects every agent to have at most the given number of queued updates.
func queuesCondition(number string, agents func() []*host) condition {
	limit, _ := strconv.Atoi(number)
	queued := func(h *host) int { return h.proc.core.Stats().Queued }
	return condition{
		hosts:  agents,
		ok:     func(h *host) bool { return queued(h) <= limit },
		report: func(h *host) string { return strconv.Itoa(queued(h)) },
	}
}

// statusWord returns the word that scenarios use for a check status.
func statusWord(s string) string {
	if s == check.Absent {
		return "absent"
	}
	return s
}

// leaderCondition expects a leader that is followed by a majority of all voters,
// including those that are down. If wantLeader is false, it expects no leader.
func (r *runner) leaderCondition(args []string, wantLeader bool) (condition, error) {
	name := append(args, "")[0]
	if name == "other" && r.lastLeader == nil {
		return condition{}, fmt.Errorf("\"expect leader other\" needs an earlier \"expect leader\" step")
	}
	matches := func(l *host) bool {
		isOther := name == "other" && l != r.lastLeader
		return l != nil && (name == "" || l.name == name || isOther)
	}
	follows := func(h, l *host) bool { return h.proc.server.Status().Leader == l.id }
	return condition{
		hosts: func() []*host { return r.runningServersIn(r.group) },
		ok: func(h *host) bool {
			if !wantLeader {
				return h.proc.server.Status().Leader == ""
			}
			l := r.leader()
			return matches(l) && follows(h, l)
		},
		report: func(h *host) string {
			st := h.proc.server.Status()
			return fmt.Sprintf("leader is %s in term %d", cmp.Or(string(st.Leader), "unknown"), st.Term)
		},
		clusterOK: func() bool {
			l := r.leader()
			if !wantLeader || !matches(l) {
				return l == nil && !wantLeader
			}
			n := len(slices.DeleteFunc(r.runningServersIn(r.group), func(h *host) bool { return !follows(h, l) }))
			return n > len(l.proc.server.Status().Config.Voters)/2
		},
	}, nil
}

// countAlive returns how many members h's agent considers alive or suspect, including
// itself.
func (r *runner) countAlive(h *host) (n int) {
	for _, other := range r.hosts {
		if s := h.proc.memberState(other); s == "alive" || s == "suspect" {
			n++
		}
	}
	return n
}

// votersCondition expects every running server in the comma-separated list to report
// exactly that list as the voters.
func (r *runner) votersCondition(list string) condition {
	want := strings.Split(list, ",")
	slices.Sort(want)
	report := func(h *host) string {
		var voters []string
		for _, peer := range h.proc.server.Status().Config.Voters {
			voters = append(voters, string(peer.ID))
		}
		slices.Sort(voters)
		return strings.Join(voters, ",")
	}
	matches := func(h *host) bool { return report(h) == strings.Join(want, ",") }
	servers := func() []*host { return r.runningServersIn(r.group) }
	return condition{hosts: servers, ok: matches, report: report, clusterOK: func() bool {
		return !slices.ContainsFunc(servers(), func(h *host) bool {
			return slices.Contains(want, h.name) && !matches(h)
		})
	}}
}

// instanceStatus returns the status of an instance's checks in the catalog, or
// check.Absent.
func (p *process) instanceStatus(node, id string) string {
	checks, _ := p.server.View().Catalog.NodeChecks(node, nil)
	for _, c := range checks {
		if c.ServiceID == id {
			return c.Status
		}
	}
	return check.Absent
}
