package local

import (
	"maps"
	"slices"
	"time"

	"praetor/catalog"
)

// Fetched takes the answer to a Fetch call. It compares what the catalog holds
// with what it must hold, and marks every difference to be written. It ignores
// an answer to a call that is not under way.
//
// A Fetch is never under way together with a write, so the view contains every
// write that this agent has made since it started. The view is compared with
// the present state, not with that at the start of the call. Services that were
// registered in between are known here, so none of them is taken for one to
// remove.
func (s *State) Fetched(now time.Duration, id CallID, v View, err error) {
	w := s.sync.finish(id, true)
	if w == nil {
		return
	}
	if err != nil {
		s.failed(now, w, err)
		return
	}
	s.node.synced = v.Node != nil && sameNode(v.Node, &s.cfg.Node)
	s.indexNode()
	if !s.sync.fetched {
		s.resume(now, v.Checks)
		if v.Node != nil { // a write from before the restart may still take effect
			s.sync.lateWriteUntil = max(s.sync.lateWriteUntil, now+lateWrite)
		}
	}
	if v.Partial {
		v = s.withRemoved(v)
	}
	if s.sync.nameTaken = v.Node != nil && v.Node.ID != "" && v.Node.ID != s.cfg.Node.ID; s.sync.nameTaken {
		v.Services, v.Checks = nil, nil // they belong to the other node, which may be alive
	}
	s.compareServices(v.Services)
	s.compareChecks(v.Checks)
	interval := s.cfg.SyncInterval * time.Duration(s.sync.scale)
	s.sync.nextFull = min(now+interval/2+s.randomUpTo(interval), s.sync.soon)
	if s.sync.lateWriteUntil > now {
		looksAgain.Hit()
		s.sync.nextFull = min(s.sync.nextFull, s.sync.lateWriteUntil)
	}
	s.sync.fetched = true
	if s.indexes.unsynced.Len() == 0 {
		s.recovered()
	}
}

func (s *State) compareServices(held []*catalog.Service) {
	seen := map[string]bool{}
	for _, h := range held {
		seen[h.ID] = true
		svc := s.services[h.ID]
		switch {
		case h.ID == reservedService:
		case svc == nil && s.cfg.Unreadable(h.ID):
		case svc == nil:
			removesService.Hit()
			svc = &service{record: foreign, spec: *h}
			s.services[h.ID] = svc
			s.indexService(svc)
			s.event(Foreign, h.ID, "service %s is in the catalog, but not of this agent: removing it; register it with the agent that it runs on", h.ID)
		case svc.gone:
			removesAgain.Hit()
			svc.synced = false
			s.indexService(svc)
		default:
			if svc.spec.EnableTagOverride && !slices.Equal(svc.spec.Tags, h.Tags) {
				svc.spec.Tags = slices.Clone(h.Tags)
				s.edition++
			}
			svc.synced = sameService(&svc.spec, h)
			s.indexService(svc)
		}
	}
	for _, id := range matchingKeys(s.services, func(svc *service) bool { return !seen[svc.spec.ID] }) {
		findsMissing.Hit()
		svc := s.services[id]
		svc.synced = false
		s.indexService(svc)
		if svc.gone {
			s.deleteService(svc)
		}
	}
}

func (s *State) compareChecks(held []*catalog.Check) {
	seen := map[string]bool{}
	for _, h := range held {
		seen[h.CheckID] = true
		c := s.checks[h.CheckID]
		switch {
		case h.CheckID == catalog.SerfHealth || h.ServiceID == reservedService:
		case c == nil && (s.cfg.Unreadable(h.CheckID) || s.cfg.Unreadable(h.ServiceID)):
		case c == nil:
			removesCheck.Hit()
			c = &check{record: foreign, def: Check{ID: h.CheckID, ServiceID: h.ServiceID}, timers: timers{never, never, never}}
			s.checks[h.CheckID] = c
			s.indexCheck(c)
			s.event(Foreign, h.CheckID, "check %s is in the catalog, but not of this agent: removing it; register it with the agent that it runs on", h.CheckID)
		case c.gone:
			c.synced, c.moved = false, h.ServiceID != c.def.ServiceID
			s.indexCheck(c)
		default:
			c.synced, c.moved = s.agrees(c, h), h.ServiceID != c.def.ServiceID
			s.indexCheck(c)
		}
	}
	for _, id := range matchingKeys(s.checks, func(c *check) bool { return !seen[c.def.ID] }) {
		c := s.checks[id]
		c.synced = false
		s.indexCheck(c)
		if c.gone {
			s.deleteCheck(c)
		}
	}
}

// foreign is the record of an item that exists in the catalog only.
var foreign = record{gen: 1, gone: true}

// resume gives checks that have no result yet the status that the catalog
// holds. It does so in the first sync after the agent started. Otherwise each
// restart of an agent would take all its services out of discovery until their
// checks have run.
func (s *State) resume(now time.Duration, held []*catalog.Check) {
	for _, h := range held {
		c := s.liveCheck(h.CheckID)
		if c == nil || c.run.hasResult || c.keepStatus || c.def.Probe.Kind == KindMaintenance || !validStatus(h.Status) {
			continue
		}
		resumesStatus.Hit()
		if h.Status != c.status {
			s.setInitial(c, false)
		}
		c.status, c.output = h.Status, tail(h.Output, min(c.def.Policy.OutputMax, s.cfg.OutputMax))
		c.run.hasResult = true
		s.watchReap(now, c)
		s.touch(c)
		s.indexCheck(c)
	}
	s.updateAliases(now)
}

// agrees reports whether the catalog holds the check as it is here. The output
// does not count while a change of it waits to be sent.
func (s *State) agrees(c *check, h *catalog.Check) bool {
	want := s.catalogCheck(c)
	return want.Name == h.Name && want.Status == h.Status && want.Notes == h.Notes &&
		want.ServiceID == h.ServiceID && want.Type == h.Type &&
		want.Interval == h.Interval && want.Timeout == h.Timeout &&
		(want.Output == h.Output || c.timers.flush != never)
}

// catalogCheck returns the check in the form that the catalog must hold.
func (s *State) catalogCheck(c *check) catalog.Check {
	out := catalog.Check{
		Node:      s.cfg.Node.Node,
		CheckID:   c.def.ID,
		Name:      c.def.Name,
		Status:    c.status,
		Notes:     c.def.Notes,
		Output:    c.output,
		ServiceID: c.def.ServiceID,
		Type:      string(c.def.Probe.Kind),
		Interval:  timeText(c.def.Probe.Interval),
		Timeout:   timeText(c.def.Probe.Timeout),
	}
	if c.def.Probe.Kind == KindNodeAlias {
		out.Type = string(KindAlias)
	}
	if s.cfg.DiscardOutput {
		out.Output = ""
	}
	if svc := s.services[c.def.ServiceID]; svc != nil {
		out.ServiceName, out.ServiceTags = svc.spec.Service, slices.Clone(svc.spec.Tags)
	}
	return out
}

func timeText(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}

// sameRegistration reports whether two definitions of a check look the same in
// the catalog.
func sameRegistration(a, b *Check) bool {
	return a.Name == b.Name && a.Notes == b.Notes && a.ServiceID == b.ServiceID && a.Probe.Kind == b.Probe.Kind &&
		a.Probe.Interval == b.Probe.Interval && a.Probe.Timeout == b.Probe.Timeout
}

// sameService compares everything except the indexes. Absent and empty are the
// same.
func sameService(a, b *catalog.Service) bool {
	return a.Kind == b.Kind && a.ID == b.ID && a.Service == b.Service && slices.Equal(a.Tags, b.Tags) &&
		a.Address == b.Address && maps.Equal(a.TaggedAddresses, b.TaggedAddresses) && maps.Equal(a.Meta, b.Meta) &&
		a.Port == b.Port && a.Weights == b.Weights && a.EnableTagOverride == b.EnableTagOverride
}

// sameNode compares everything except the indexes. Absent and empty are the
// same.
func sameNode(a, b *catalog.Node) bool {
	return a.ID == b.ID && a.Node == b.Node && a.Address == b.Address && a.Datacenter == b.Datacenter &&
		maps.Equal(a.TaggedAddresses, b.TaggedAddresses) && maps.Equal(a.Meta, b.Meta)
}

// cloneService returns a copy that shares no memory that can be changed.
func cloneService(s catalog.Service) catalog.Service {
	s.Tags = slices.Clone(s.Tags)
	s.TaggedAddresses = maps.Clone(s.TaggedAddresses)
	s.Meta = maps.Clone(s.Meta)
	return s
}
