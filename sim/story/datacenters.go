package story

import (
	"slices"
	"strings"
	"time"
)

// This file draws runs with several datacenters. Such a diagram shows how the
// datacenters interact: forwarded requests and partitions. It omits each datacenter's
// elections and log.

// multiDatacenter reports whether the run has several datacenters.
func (r *Record) multiDatacenter() bool { return len(r.Datacenters) > 0 && r.Datacenters[0] != "" }

// crossDatacenter returns a copy of the record for a multi-datacenter diagram. Events
// that such a diagram does not show get the kind Other instead of being removed, so
// that event IDs do not change.
func (r *Record) crossDatacenter() *Record {
	filtered := &Record{Hosts: r.Hosts, Datacenters: r.Datacenters, Events: slices.Clone(r.Events)}
	for i := range filtered.Events {
		if e := &filtered.Events[i]; !r.isCrossDatacenter(e) {
			e.Kind = Other
		}
	}
	return filtered
}

func (r *Record) isCrossDatacenter(e *Event) bool {
	switch e.Kind {
	case Step, Request, Response, Crash, Stop, Wipe, Broken:
		return true
	case Start:
		// A start after the first second is a restart or a late join, not the initial
		// startup.
		return e.At > time.Second
	case Cut, Heal:
		return r.Datacenters[e.Host] != r.Datacenters[e.Peer]
	case Send:
		return isUserMessage(e)
	case Receive, Drop, Stall:
		return e.Cause > 0 && isUserMessage(r.Event(e.Cause))
	}
	return false
}

// isUserMessage reports whether a message belongs to a user's request, as opposed to a
// request that an agent makes to sync with or read the catalog.
func isUserMessage(sent *Event) bool {
	direction, name, _ := strings.Cut(sent.Text, ": ")
	name, _, _ = strings.Cut(name, " ")
	return (direction == "request" || direction == "response") &&
		!slices.Contains([]string{"write", "registrations", "node", "instances"}, name)
}

// A datacenterBox is the area of a diagram that belongs to one datacenter.
type datacenterBox struct {
	name       string
	first, end int // its lanes are first through end-1
	isolated   []timeRange
}

// datacenterBoxes groups the lanes by datacenter and finds when each datacenter was
// isolated from all others.
func (p *picture) datacenterBoxes() (list []datacenterBox) {
	if !p.record.multiDatacenter() {
		return nil
	}
	for lane, h := range p.lanes {
		name := p.record.Datacenters[h]
		if n := len(list); n == 0 || list[n-1].name != name {
			list = append(list, datacenterBox{name: name, first: lane})
		}
		list[len(list)-1].end = lane + 1
	}
	for i := range list {
		list[i].isolated = p.record.isolationPeriods(list[i].name, p.from, p.to)
	}
	return list
}

// isolationPeriods returns the periods during which all links between a datacenter and
// the others were cut.
func (r *Record) isolationPeriods(name string, from, to time.Duration) (list []timeRange) {
	inside := 0
	for _, dc := range r.Datacenters {
		if dc == name {
			inside++
		}
	}
	// Links are one-way, so each pair of hosts has two.
	totalLinks, cutLinks, isolatedSince := 2*inside*(len(r.Hosts)-inside), 0, time.Duration(-1)
	for i := range r.Events {
		e := &r.Events[i]
		if e.Kind != Cut && e.Kind != Heal || (r.Datacenters[e.Host] == name) == (r.Datacenters[e.Peer] == name) {
			continue
		}
		if e.Kind == Cut {
			cutLinks++
		} else {
			cutLinks--
		}
		switch {
		case cutLinks == totalLinks:
			isolatedSince = e.At
		case isolatedSince >= 0:
			list, isolatedSince = append(list, timeRange{max(isolatedSince, from), min(e.At, to)}), -1
		}
	}
	if isolatedSince >= 0 {
		list = append(list, timeRange{max(isolatedSince, from), to})
	}
	return slices.DeleteFunc(list, func(s timeRange) bool { return s.from >= s.to })
}

// drawDatacenters draws a box around each datacenter's lanes and shades it while the
// datacenter is isolated.
func (c *canvas) drawDatacenters() {
	for _, box := range c.datacenters {
		top, bottom := c.laneY[box.first]-26, c.laneY[box.end-1]+18
		c.printf(`<g class="site"><rect x="4" y="%.1f" width="%.1f" height="%.1f" rx="8"/><text x="%.1f" y="%.1f">%s</text></g>`+"\n",
			top, c.width-16, bottom-top, leftMargin, top+15, box.name)
		for _, period := range box.isolated {
			x0, x1 := c.x(period.from), c.endX(period.to)
			c.printf(`<g class="dark"><rect x="%.1f" y="%.1f" width="%.1f" height="%.1f"/></g>`+"\n",
				x0, top, x1-x0, bottom-top)
			c.captions = append(c.captions, caption{"dark", box.name + " is isolated", x0, x1, top + 15})
		}
	}
}

// laneName returns the host name to show beside a lane. It omits the datacenter, which
// labels the whole box.
func (p *picture) laneName(h int) string {
	name := p.record.HostName(h)
	if p.record.multiDatacenter() {
		name = strings.TrimSuffix(name, "."+p.record.Datacenters[h])
	}
	return name
}
