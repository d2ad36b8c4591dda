package world

import (
	"fmt"
	"slices"
	"time"

	"praetor/sim/fault"
	"praetor/sim/scenario"
)

// This file holds the faults that block or hold up a link: their steps, their
// state and their effect on traffic. To add one, give it a row in linkActions and
// a field in linkFaults, and test that field in stops, dropsDatagram or dropsRequest.

// linkActions maps the verbs of link faults to their actions.
var linkActions = map[string]func(*runner, scenario.Step) error{
	"cut":       (*runner).cut,
	"isolate":   (*runner).isolate,
	"dark":      (*runner).isolateDatacenter,
	"firewall":  (*runner).setFirewall,
	"partition": (*runner).partition,
	"clog":      (*runner).clog,
	"flap":      (*runner).flap,
	"heal":      (*runner).heal,
}

// linkFaults is the set of faults on one link. The zero value is a healthy link.
// The "recover" step clears all fields, and "heal" all but firewall and clog.
type linkFaults struct {
	cut      *injection // the step that cut the link; nil: it is not cut
	firewall firewall
	clog     clog
}

// setFaults replaces the faults of the link. It first records which hosts were
// impaired, because some invariants exempt those for a while.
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

// heal clears the faults that the "heal" step ends. A firewall stays until a step
// opens it, and a clog expires by itself.
func (l *link) heal() { l.setFaults(linkFaults{firewall: l.firewall, clog: l.clog}) }

// clearFaults ends the faults of a link.
func (l *link) clearFaults() {
	healthy := lanProfile
	if l.leavesDatacenter() {
		healthy = wanProfile
	}
	l.clog, l.firewall = clog{}, firewall{}
	l.override = &healthy
	l.heal()
}

// blocks reports whether the link is cut. Call it only when something is about to
// cross the link: a cut then counts as effective.
func (l *link) blocks() bool {
	l.cut.effect()
	return l.cut != nil
}

// dropsDatagram reports whether a fault drops a gossip datagram that is being sent.
func (l *link) dropsDatagram(d *datagram) bool {
	return l.blocks() || !l.keysMatch() || l.firewall.drops(d.port)
}

// dropsRequest reports whether a fault other than a cut drops a TCP request to a
// port: a gossip exchange or a forwarded request. Raft traffic is not affected.
func (l *link) dropsRequest(port uint16) bool { return l.firewall.drops(port) }

// clogged returns the end of the clog, if the link is clogged. Call it only when
// something is about to arrive: the clog then counts as effective.
func (l *link) clogged() (until time.Duration, ok bool) {
	if l.clog.until <= l.world.now {
		return 0, false
	}
	l.clog.cause.effect()
	return l.clog.until, true
}

// blocksGossip reports whether no gossip comes through a link that the other side
// understands.
func (l *link) blocksGossip() bool {
	return l.cut != nil || l.clog.until > l.world.now || l.from.key.number != l.to.key.number || l.from.program.version == versionOlder
}

// sever cuts the link, unless it is cut already.
func (l *link) sever(d *injection) {
	d.fire()
	if l.cut == nil {
		l.setCut(d)
	}
}

// setCut cuts the link, or heals it if cut is nil.
func (l *link) setCut(cut *injection) {
	f := l.linkFaults
	f.cut = cut
	l.setFaults(f)
}

// cut severs the links between two sets of hosts.
func (p *runner) cut(st scenario.Step) error {
	kind := fault.Cut
	switch {
	case st.Named["oneway"] == "1":
		kind = fault.OneWay
	case p.datacenterNamed(st.Args[0]) > 0 && p.datacenterNamed(st.Args[1]) > 0:
		kind = fault.Apart
	}
	d := p.inject(kind)
	return p.eachLink(st, func(l *link) error { l.sever(d); return nil })
}

// isolate severs the links between some hosts and all others.
func (p *runner) isolate(st scenario.Step) error {
	hs, err := p.hostsOf(st.Args[0])
	if err != nil {
		return err
	}
	d := p.inject(fault.Isolate)
	inside := map[*host]bool{}
	for _, h := range hs {
		inside[h] = true
	}
	for _, a := range p.hosts {
		for _, b := range p.hosts {
			if inside[a] != inside[b] {
				a.link(b).sever(d)
			}
		}
	}
	return nil
}

// heal ends the cuts between two sets of hosts, those around one, or all cuts.
func (p *runner) heal(st scenario.Step) error {
	if len(st.Args) == 0 {
		p.healCount++
		for _, a := range p.hosts {
			for _, b := range p.hosts {
				a.link(b).heal()
			}
		}
		return nil
	}
	if len(st.Args) == 1 {
		hs, err := p.hostsOf(st.Args[0])
		p.eachBoundaryLink(hs, func(l *link, _ *injection) { l.heal() }, nil)
		return err
	}
	return p.eachLink(st, func(l *link) error { l.heal(); return nil })
}

// eachLink calls do for the links from the first hosts to the second, and
// unless the step says -> or oneway=1 also for the links back.
func (p *runner) eachLink(st scenario.Step, do func(*link) error) error {
	word := st.Args[len(st.Args)-1]
	from, err := p.hostsOf(st.Args[0])
	if err != nil {
		return err
	}
	to, err := p.hostsOf(word)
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

// flap cuts hosts off and heals them, in turn, for so long.
func (p *runner) flap(st scenario.Step) error {
	hs, err := p.hostsOf(st.Args[0])
	if err != nil {
		return err
	}
	interval, err := st.Duration("every", 3*time.Second)
	if err != nil || interval <= 0 {
		return fmt.Errorf("every=%s: not a time", st.Named["every"])
	}
	duration, err := st.Duration("for", time.Minute)
	if err != nil {
		return err
	}
	d := p.inject(fault.Isolate)
	for t := time.Duration(0); t < duration; t += 2 * interval {
		p.after(t, func() { p.eachBoundaryLink(hs, (*link).sever, d) })
		p.after(min(t+interval, duration), func() { p.eachBoundaryLink(hs, (*link).setCut, nil) })
	}
	return nil
}

// eachBoundaryLink does something to all links between some hosts and the others.
func (p *runner) eachBoundaryLink(hs []*host, do func(*link, *injection), d *injection) {
	for _, a := range hs {
		for _, b := range p.hosts {
			if !slices.Contains(hs, b) {
				do(a.link(b), d)
				do(b.link(a), d)
			}
		}
	}
}

// partition cuts the network of the group in one of three shapes:
//
//	halves  a-b | c-d     ring  a-b     bridge  a-b-c-d-e, and c alone
//	                            | |             knows both halves
//	                            d-c
func (p *runner) partition(st scenario.Step) error {
	hs := p.members()
	p.stepRand("partition", st).Shuffle(len(hs), func(i, j int) { hs[i], hs[j] = hs[j], hs[i] })
	n, half := len(hs), len(hs)/2
	kind, separated := fault.Halves, func(i, j int) bool { return (i < half) != (j < half) }
	switch st.Args[0] {
	case "halves":
	case "ring":
		kind, separated = fault.Ring, func(i, j int) bool { return (j-i+n)%n != 1 && (i-j+n)%n != 1 }
	case "bridge":
		kind, separated = fault.Bridge, func(i, j int) bool { return i != half && j != half && (i < half) != (j < half) }
	default:
		return fmt.Errorf("it is: %s", st.Usage())
	}
	d := p.inject(kind)
	for i, a := range hs {
		for j, b := range hs {
			if i != j && separated(i, j) {
				a.link(b).sever(d)
			}
		}
	}
	return nil
}

// clog is a period in which nothing arrives over a link. At its end, everything
// that waited arrives at once.
type clog struct {
	until time.Duration
	cause *injection
}

// maxClog is less than the timeout of a connection, so messages that wait in
// a clogged link are late, not lost.
const maxClog = 5 * time.Second

func (p *runner) clog(st scenario.Step) error {
	duration, err := st.Duration("for", time.Second)
	if err != nil || duration <= 0 || duration > maxClog {
		return fmt.Errorf("it lasts up to %v", maxClog)
	}
	d := p.inject(fault.Clog)
	return p.eachLink(st, func(l *link) error {
		d.fire()
		l.clog = clog{p.now + duration, d}
		return nil
	})
}

// isolateDatacenter cuts a datacenter off from all others.
func (p *runner) isolateDatacenter(st scenario.Step) error {
	dc := p.datacenterNamed(st.Args[0])
	if dc == 0 {
		return fmt.Errorf("it is: %s", st.Usage())
	}
	p.eachBoundaryLink(inGroup(slices.Clone(p.hosts), dc), (*link).sever, p.inject(fault.Dark))
	return nil
}

// firewall drops what goes to one of the two ports for other datacenters.
type firewall struct {
	port  uint16     // 0: none
	cause *injection // the step that set it up, or nil
}

// drops reports whether the firewall lets nothing through to a port. Call it only when
// something is about to cross the link: then it counts as effective.
func (f *firewall) drops(port uint16) bool {
	if f.port != port {
		return false
	}
	f.cause.effect()
	return true
}

func (p *runner) setFirewall(st scenario.Step) error {
	port, ok := map[string]uint16{"gossip": portWAN, "requests": portServer, "nothing": 0}[st.Named["drops"]]
	if !ok || p.datacenterNamed(st.Args[0]) == 0 || p.datacenterNamed(st.Args[1]) == 0 {
		return fmt.Errorf("it is: %s", st.Usage())
	}
	f := firewall{port, p.injectIf(port > 0, fault.Firewall)}
	return p.eachLink(st, func(l *link) error { l.firewall = f; return nil })
}
