package swim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"praetor/internal/dev/script"
)

func (s *scriptRunner) crash(c script.Command) string {
	s.cluster.node(c.Arg(0)).up = false
	return ""
}

func (s *scriptRunner) leave(c script.Command) string {
	n := s.cluster.node(c.Arg(0))
	n.pool.Leave(s.cluster.now)
	s.cluster.applyEffects(n)
	return ""
}

func (s *scriptRunner) forceLeave(c script.Command) string {
	n := s.cluster.node(c.Arg(1))
	if err := n.pool.ForceLeave(s.cluster.now, c.Arg(0), c.Has("prune")); err != nil {
		return err.Error()
	}
	s.cluster.applyEffects(n)
	return s.flush()
}

func (s *scriptRunner) fire(c script.Command) string {
	n := s.cluster.node(c.Arg(0))
	for range c.Int("count", 1) {
		if _, err := n.pool.Fire(s.cluster.now, UserEvent{Name: c.Arg(1), Payload: []byte(c.Arg(2))}); err != nil {
			return err.Error()
		}
	}
	s.cluster.applyEffects(n)
	return s.flush()
}

func (s *scriptRunner) tags(c script.Command) string {
	n := s.cluster.node(c.Arg(0))
	if err := n.pool.SetTags(s.cluster.now, parseTags(c.Arg(1))); err != nil {
		return err.Error()
	}
	s.cluster.applyEffects(n)
	return ""
}

func (s *scriptRunner) cut(c script.Command) string {
	s.disconnect(s.host(c.Arg(0)), s.host(c.Arg(1)))
	s.cluster.datagramsOnly = c.Verb == "cut-datagrams"
	return ""
}

// host parses arg as a host number or resolves it as a node name.
func (s *scriptRunner) host(arg string) int {
	if n, err := strconv.Atoi(arg); err == nil {
		return n
	}
	return s.cluster.node(arg).host
}

func (s *scriptRunner) disconnect(a, b int) {
	if s.downLinks == nil {
		s.downLinks = map[[2]int]bool{}
	}
	s.downLinks[[2]int{a, b}], s.downLinks[[2]int{b, a}] = true, true
	s.cluster.linkDown = func(from, to int) bool { return s.downLinks[[2]int{from, to}] }
}

func (s *scriptRunner) partition(c script.Command) string {
	left, right, _ := strings.Cut(c.Arg(0), "|")
	for _, a := range strings.Split(left, ",") {
		for _, b := range strings.Split(right, ",") {
			s.disconnect(s.cluster.node(a).host, s.cluster.node(b).host)
		}
	}
	return ""
}

func (s *scriptRunner) heal(script.Command) string {
	s.downLinks, s.cluster.linkDown, s.cluster.datagramsOnly = nil, nil, false
	return ""
}

func (s *scriptRunner) slow(c script.Command) string {
	d, err := time.ParseDuration(c.Arg(1))
	if err != nil {
		return err.Error()
	}
	s.cluster.node(c.Arg(0)).receiveDelay = d
	return ""
}

// stall makes a node alternate between pausing and running. The blocked= and awake=
// arguments give the two durations.
func (s *scriptRunner) stall(c script.Command) string {
	s.cluster.node(c.Arg(0)).stall = stall{c.Duration("blocked", 0), c.Duration("awake", 0), s.cluster.now}
	return ""
}

func (s *scriptRunner) loss(c script.Command) string {
	percent, err := strconv.Atoi(c.Arg(0))
	if err != nil {
		return err.Error()
	}
	s.cluster.loss = float64(percent) / 100
	return ""
}

func (s *scriptRunner) doShow(c script.Command) string {
	s.outputMode, s.hiddenMember = c.Arg(0), c.Named["but"]
	return ""
}

func (s *scriptRunner) doRun(c script.Command) string {
	d, err := time.ParseDuration(c.Arg(0))
	if err != nil {
		return err.Error()
	}
	s.cluster.run(d)
	return s.flush()
}

// until runs until the views of all running nodes have converged.
func (s *scriptRunner) until(c script.Command) string {
	d, err := time.ParseDuration(c.Arg(1))
	if err != nil {
		return err.Error()
	}
	start := s.cluster.now
	if s.cluster.runUntil(d, s.cluster.converged) {
		s.printf("all agree, after %.1fs", (s.cluster.now - start).Seconds())
	} else {
		s.printf("no agreement")
	}
	return s.flush()
}

func (s *scriptRunner) members(c script.Command) string {
	var lines []string
	for _, m := range s.cluster.node(c.Arg(0)).pool.Members() {
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%-3s %-8s %-7s incarnation %d  %v  %s",
			m.Name, m.ID, m.State, m.Incarnation, m.Addr.Addr(), formatTags(m.Tags))))
	}
	return strings.Join(lines, "\n")
}

// views returns each member's view of the pool. Members with the same view share a
// line.
func (s *scriptRunner) views(script.Command) string {
	nodesByView := map[string][]string{}
	var order []string
	for _, n := range s.cluster.nodes {
		if !n.up {
			continue
		}
		var b []string
		for _, m := range n.pool.Members() {
			b = append(b, fmt.Sprintf("%s %v/%d", m.Name, m.State, m.Incarnation))
		}
		v := strings.Join(b, "  ")
		if nodesByView[v] == nil {
			order = append(order, v)
		}
		nodesByView[v] = append(nodesByView[v], n.name)
	}
	var b []string
	for _, v := range order {
		b = append(b, strings.Join(nodesByView[v], ",")+" see  "+v)
	}
	return strings.Join(b, "\n")
}

// stats returns a member's nonzero counters, excluding traffic.
func (s *scriptRunner) stats(c script.Command) string {
	st := s.cluster.node(c.Arg(0)).pool.Stats()
	st.Traffic = Traffic{}
	var counters []string
	for _, part := range strings.Fields(strings.NewReplacer("{", " ", "}", " ").Replace(fmt.Sprintf("%+v", st))) {
		if k, v, ok := strings.Cut(part, ":"); ok && v != "0" && v != "" {
			counters = append(counters, k+" "+v)
		}
	}
	return strings.Join(counters, ", ")
}

// A deathDeclaration records that an observer declared a member dead when its suspicion
// expired.
type deathDeclaration struct{ subject, observer string }

// declared returns a line for each member that was declared dead, in start order. The
// line says how many times and by which peers.
func (s *scriptRunner) declared(script.Command) string {
	var lines []string
	for _, n := range s.cluster.nodes {
		var observers []string
		times := 0
		for _, e := range s.declarations {
			if e.subject != n.name {
				continue
			}
			if times++; !slices.Contains(observers, e.observer) {
				observers = append(observers, e.observer)
			}
		}
		switch {
		case len(observers) > 3:
			lines = append(lines, fmt.Sprintf("%-3s %3dx by %d members", n.name, times, len(observers)))
		case len(observers) > 0:
			lines = append(lines, fmt.Sprintf("%-3s %3dx by %s", n.name, times, strings.Join(observers, ", ")))
		}
	}
	return strings.Join(lines, "\n")
}

// sendClaims implements the tell verb, which sends a datagram of claims to a member.
// Each input line is "STATE NAME INCARNATION ACCUSER [ID]", "unknown KIND", or "alive
// NAME INCARNATION HOST ID [MIN-MAX]", where MIN-MAX is the protocol range.
func (s *scriptRunner) sendClaims(c script.Command) string {
	n := s.cluster.node(c.Arg(0))
	b := appendHeader(nil, n.pool.cfg.Label)
	for _, line := range strings.Split(c.Input, "\n") {
		fields := strings.Fields(line)
		if fields[0] == "unknown" {
			b = appendSection(b, 99, []byte(fields[1]))
			continue
		}
		inc, _ := strconv.Atoi(fields[2])
		m := &member{description: &description{Name: fields[1], Protocols: supportedProtocols}, Incarnation: Incarnation(inc)}
		accuser := "x"
		switch fields[0] {
		case "alive":
			host, _ := strconv.Atoi(fields[3])
			m.Addr, m.ID = hostAddr(host), fields[4]
			if len(fields) > 5 {
				fmt.Sscanf(fields[5], "%d-%d", &m.Protocols.Min, &m.Protocols.Max)
			}
		default:
			m.State = map[string]State{"suspect": Suspect, "dead": Dead, "left": Left, "pruned": Pruned}[fields[0]]
			accuser = fields[3]
			if known := n.pool.members.byName[fields[1]]; known != nil {
				m.ID = known.ID
			}
			if len(fields) > 4 {
				m.ID = fields[4]
			}
		}
		b = appendClaim(b, m, accuser)
	}
	n.pool.Packet(s.cluster.now, hostAddr(99), setChecksum(b))
	s.cluster.applyEffects(n)
	return s.flush()
}

// sendRaw implements the raw verb, which sends each input line to a member as a
// datagram. Lines may use Go string escapes.
func (s *scriptRunner) sendRaw(c script.Command) string {
	n := s.cluster.node(c.Arg(0))
	for _, line := range strings.Split(c.Input, "\n") {
		b, err := strconv.Unquote(`"` + line + `"`)
		if err != nil {
			return err.Error()
		}
		n.pool.Packet(s.cluster.now, hostAddr(99), []byte(b))
	}
	return s.flush()
}
