package world

import (
	"fmt"
	"slices"
	"time"

	"praetor/sim/fault"
	"praetor/sim/scenario"
)

// This file implements the faults that block or delay a link: their steps, their state,
// and their effect on traffic. To add one, add an entry to linkActions and a field to
// linkFaults, and test that field in blocks, dropsDatagram, or dropsRequest.

// linkActions maps the verbs of link faults to their actions.
var linkActions = map[string]func(*runner, scenario.Step) error{
	"cut":       (*runner).cut,
	"isolate":   (*runner).isolate,
	"dark":      (*runner).isolateDatacenter,
	"firewall":  (*runner).setFirewall,
	"partition": (*runner).partition,
	"clog":      (*runner).clog,
	"flap":      (*runner).flap,
	"replay":    (*runner).replay,
	"heal":      (*runner).heal,
}

// linkFaults is the set of faults on one link. The zero value is a healthy link.
// The "recover" step clears all fields, and "heal" clears all but firewall, clog and
// replayer.
type linkFaults struct {
	cut      *injection // the step that cut the link, or nil
	firewall firewall
	clog     clog
	replayer *replayer // nil unless the link replays messages
}

// setFaults replaces the link's faults. It first records which hosts were impaired,
// because some invariants exempt recently impaired hosts.
func (l *link) setFaults(f linkFaults) {
	old := l.linkFaults
	if f == old {
		return
	}
	l.world.disturbedAt = l.world.now
	l.from.recordImpairment()
	l.to.recordImpairment()
	l.linkFaults = f
	if f.cut != old.cut {
		l.world.recordLinkChange(l)
	}
}

// heal clears the faults that the "heal" step ends. A firewall stays until a step opens
// it, a clog expires on its own, and replays continue until the link recovers.
func (l *link) heal() {
	l.setFaults(linkFaults{firewall: l.firewall, clog: l.clog, replayer: l.replayer})
}

// clearFaults removes all faults from the link and restores its default profile.
func (l *link) clearFaults() {
	healthy := lanProfile
	if l.leavesDatacenter() {
		healthy = wanProfile
	}
	l.clog, l.firewall, l.replayer = clog{}, firewall{}, nil
	l.override = &healthy
	l.heal()
}

// blocks reports whether the link is cut. Call it only when a packet is about to cross
// the link, because it counts the cut as an effective fault.
func (l *link) blocks() bool {
	l.cut.recordEffect()
	return l.cut != nil
}

// dropsDatagram reports whether a fault drops a gossip datagram that is being sent.
func (l *link) dropsDatagram(d *datagram) bool {
	return l.blocks() || !l.keysMatch() || l.firewall.drops(d.port)
}

// dropsRequest reports whether a fault other than a cut drops a TCP request to a
// port: a gossip exchange or a forwarded request. Raft traffic is not affected.
func (l *link) dropsRequest(port uint16) bool { return l.firewall.drops(port) }

// clogged reports whether the link is clogged, and until when. Call it only when a
// packet is about to arrive, because it counts the clog as an effective fault.
func (l *link) clogged() (until time.Duration, ok bool) {
	if l.clog.until <= l.world.now {
		return 0, false
	}
	l.clog.cause.recordEffect()
	return l.clog.until, true
}

// blocksGossip reports whether gossip over the link either does not arrive or cannot be
// decoded.
func (l *link) blocksGossip() bool {
	return l.cut != nil || l.clog.until > l.world.now || l.from.key.number != l.to.key.number ||
		l.from.program.version == versionOlder
}

// cutIfIntact cuts the link, unless it is already cut.
func (l *link) cutIfIntact(inj *injection) {
	inj.fire()
	if l.cut == nil {
		l.setCut(inj)
	}
}

// setCut cuts the link, or heals it if cut is nil.
func (l *link) setCut(cut *injection) {
	f := l.linkFaults
	f.cut = cut
	l.setFaults(f)
}

// cut cuts the links between two sets of hosts.
func (r *runner) cut(st scenario.Step) error {
	kind := fault.Cut
	switch {
	case st.Named["oneway"] == "1":
		kind = fault.OneWay
	case r.datacenterNamed(st.Args[0]) > 0 && r.datacenterNamed(st.Args[1]) > 0:
		kind = fault.Apart
	}
	inj := r.inject(kind)
	return r.eachLink(st, func(l *link) error { l.cutIfIntact(inj); return nil })
}

// isolate cuts the links between the selected hosts and all others.
func (r *runner) isolate(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	inj := r.inject(fault.Isolate)
	inside := map[*host]bool{}
	for _, h := range hs {
		inside[h] = true
	}
	for _, a := range r.hosts {
		for _, b := range r.hosts {
			if inside[a] != inside[b] {
				a.link(b).cutIfIntact(inj)
			}
		}
	}
	return nil
}

// heal heals the links between two sets of hosts, the links around one set, or all
// links.
func (r *runner) heal(st scenario.Step) error {
	if len(st.Args) == 0 {
		r.healCount++
		for _, a := range r.hosts {
			for _, b := range r.hosts {
				a.link(b).heal()
			}
		}
		return nil
	}
	if len(st.Args) == 1 {
		hs, err := r.selectHosts(st.Args[0])
		r.eachBoundaryLink(hs, func(l *link, _ *injection) { l.heal() }, nil)
		return err
	}
	return r.eachLink(st, func(l *link) error { l.heal(); return nil })
}

// eachLink calls do for each link from the step's first set of hosts to its second.
// Unless the step has -> or oneway=1, it also calls do for the reverse links.
func (r *runner) eachLink(st scenario.Step, do func(*link) error) error {
	selector := st.Args[len(st.Args)-1]
	from, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	to, err := r.selectHosts(selector)
	if err != nil {
		return err
	}
	for _, a := range from {
		for _, b := range to {
			if a == b {
				continue
			}
			if err := do(a.link(b)); err != nil {
				return err
			}
			if st.Named["oneway"] == "1" {
				continue
			}
			if err := do(b.link(a)); err != nil {
				return err
			}
		}
	}
	return nil
}

// flap alternately isolates and reconnects hosts for the step's duration.
func (r *runner) flap(st scenario.Step) error {
	hs, err := r.selectHosts(st.Args[0])
	if err != nil {
		return err
	}
	interval, err := st.Duration("every", 3*time.Second)
	if err != nil || interval <= 0 {
		return fmt.Errorf("every=%s: must be a positive duration", st.Named["every"])
	}
	duration, err := st.Duration("for", time.Minute)
	if err != nil {
		return err
	}
	inj := r.inject(fault.Isolate)
	for t := time.Duration(0); t < duration; t += 2 * interval {
		r.after(t, func() { r.eachBoundaryLink(hs, (*link).cutIfIntact, inj) })
		r.after(min(t+interval, duration), func() { r.eachBoundaryLink(hs, (*link).setCut, nil) })
	}
	return nil
}

// eachBoundaryLink calls do for every link between hs and the other hosts.
func (r *runner) eachBoundaryLink(hs []*host, do func(*link, *injection), inj *injection) {
	for _, a := range hs {
		for _, b := range r.hosts {
			if !slices.Contains(hs, b) {
				do(a.link(b), inj)
				do(b.link(a), inj)
			}
		}
	}
}

// partition splits the group's network into one of three shapes:
//
//	halves  a-b | c-d     ring  a-b     bridge  a-b-c-d-e, and c alone
//	                            | |             reaches both halves
//	                            d-c
func (r *runner) partition(st scenario.Step) error {
	hs := r.groupHosts()
	r.stepRand("partition", st).Shuffle(len(hs), func(i, j int) { hs[i], hs[j] = hs[j], hs[i] })
	n, half := len(hs), len(hs)/2
	kind, separated := fault.Halves, func(i, j int) bool { return (i < half) != (j < half) }
	switch st.Args[0] {
	case "halves":
	case "ring":
		kind, separated = fault.Ring, func(i, j int) bool { return (j-i+n)%n != 1 && (i-j+n)%n != 1 }
	case "bridge":
		kind, separated = fault.Bridge, func(i, j int) bool {
			return i != half && j != half && (i < half) != (j < half)
		}
	default:
		return fmt.Errorf("usage: %s", st.Usage())
	}
	inj := r.inject(kind)
	for i, a := range hs {
		for j, b := range hs {
			if i != j && separated(i, j) {
				a.link(b).cutIfIntact(inj)
			}
		}
	}
	return nil
}

// A clog is a period during which a link delivers nothing. When it ends, all delayed
// packets arrive together.
type clog struct {
	until time.Duration
	cause *injection
}

// maxClog is less than the connection timeout, so messages on a clogged link are
// delayed but not lost.
const maxClog = 5 * time.Second

func (r *runner) clog(st scenario.Step) error {
	duration, err := st.Duration("for", time.Second)
	if err != nil || duration <= 0 || duration > maxClog {
		return fmt.Errorf("the duration must be positive and at most %v", maxClog)
	}
	inj := r.inject(fault.Clog)
	return r.eachLink(st, func(l *link) error {
		inj.fire()
		l.clog = clog{r.now + duration, inj}
		return nil
	})
}

// isolateDatacenter partitions a datacenter from all others.
func (r *runner) isolateDatacenter(st scenario.Step) error {
	dc := r.datacenterNamed(st.Args[0])
	if dc == 0 {
		return fmt.Errorf("usage: %s", st.Usage())
	}
	r.eachBoundaryLink(inGroup(slices.Clone(r.hosts), dc), (*link).cutIfIntact, r.inject(fault.Dark))
	return nil
}

// A firewall drops traffic to one of the two ports used between datacenters.
type firewall struct {
	port  uint16     // 0 means no port is blocked
	cause *injection // the step that set it up, or nil
}

// drops reports whether the firewall blocks a port. Call it only when a packet is about
// to cross the link, because it counts the firewall as an effective fault.
func (f *firewall) drops(port uint16) bool {
	if f.port != port {
		return false
	}
	f.cause.recordEffect()
	return true
}

func (r *runner) setFirewall(st scenario.Step) error {
	port, ok := map[string]uint16{"gossip": portWAN, "requests": portServer, "nothing": 0}[st.Named["drops"]]
	if !ok || r.datacenterNamed(st.Args[0]) == 0 || r.datacenterNamed(st.Args[1]) == 0 {
		return fmt.Errorf("usage: %s", st.Usage())
	}
	f := firewall{port, r.injectIf(port > 0, fault.Firewall)}
	return r.eachLink(st, func(l *link) error { l.firewall = f; return nil })
}
