package localcatalog

import (
	"maps"
	"slices"
	"time"

	"praetor/catalog"
)

// FetchDone handles the result of a Fetch call. It compares the catalog's entries with
// the desired state and marks every difference for writing. It ignores the result of a
// call that is not in flight.
//
// A Fetch never overlaps a write, so v reflects every write that this agent has made
// since it started. v is compared with the current desired state, not the state when
// the call began. Otherwise a service registered during the call would appear unknown
// to the agent and be removed.
func (s *State) FetchDone(now time.Duration, id CallID, v View, err error) {
	call := s.sync.takePending(id, true)
	if call == nil {
		return
	}
	if err != nil {
		s.handleFailure(now, call, err)
		return
	}
	s.node.synced = v.Node != nil && sameNode(v.Node, &s.cfg.Node)
	s.indexNode()
	if !s.sync.fetched {
		s.adoptStatuses(now, v.Checks)
		if v.Node != nil { // a write from before the restart may still take effect
			s.sync.lateWriteUntil = max(s.sync.lateWriteUntil, now+lateWriteWindow)
		}
	}
	if v.Partial {
		v = s.withRemoved(v)
	}
	if s.sync.nameTaken = v.Node != nil && v.Node.ID != "" && v.Node.ID != s.cfg.Node.ID; s.sync.nameTaken {
		v.Services, v.Checks = nil, nil // these belong to the other node, which may be alive
	}
	s.compareServices(v.Services)
	s.compareChecks(v.Checks)
	interval := s.cfg.SyncInterval * time.Duration(s.sync.intervalScale)
	// Schedule the next full sync after 0.5 to 1.5 intervals, unless one was requested
	// sooner.
	s.sync.nextFullSync = min(now+interval/2+s.randomUpTo(interval), s.sync.requestedSyncAt)
	if s.sync.lateWriteUntil > now {
		traceResyncAfterFailure.Hit()
		s.sync.nextFullSync = min(s.sync.nextFullSync, s.sync.lateWriteUntil)
	}
	s.sync.fetched = true
	if s.indexes.unsynced.Len() == 0 {
		s.resetFailures()
	}
}

func (s *State) compareServices(remote []*catalog.Service) {
	seen := map[string]bool{}
	for _, entry := range remote {
		seen[entry.ID] = true
		svc := s.services[entry.ID]
		switch {
		case entry.ID == reservedService:
		case svc == nil && s.cfg.Unreadable(entry.ID):
		case svc == nil:
			traceForeignService.Hit()
			svc = &service{syncStatus: foreignRecord, spec: *entry}
			s.services[entry.ID] = svc
			s.indexService(svc)
			s.emitEvent(ForeignItem, entry.ID,
				"service %s is in the catalog but not registered with this agent; removing it (register it with the agent on its node instead)", entry.ID)
		case svc.removed:
			traceRepeatedRemoval.Hit()
			svc.synced = false
			s.indexService(svc)
		default:
			if svc.spec.EnableTagOverride && !slices.Equal(svc.spec.Tags, entry.Tags) {
				svc.spec.Tags = slices.Clone(entry.Tags)
				s.servicesVersion++
			}
			svc.synced = sameService(&svc.spec, entry)
			s.indexService(svc)
		}
	}
	for _, id := range matchingKeys(s.services, func(svc *service) bool { return !seen[svc.spec.ID] }) {
		traceMissingService.Hit()
		svc := s.services[id]
		svc.synced = false
		s.indexService(svc)
		if svc.removed {
			s.deleteService(svc)
		}
	}
}

func (s *State) compareChecks(remote []*catalog.Check) {
	seen := map[string]bool{}
	for _, entry := range remote {
		seen[entry.CheckID] = true
		c := s.checks[entry.CheckID]
		switch {
		case entry.CheckID == catalog.SerfHealth || entry.ServiceID == reservedService:
		case c == nil && (s.cfg.Unreadable(entry.CheckID) || s.cfg.Unreadable(entry.ServiceID)):
		case c == nil:
			traceForeignCheck.Hit()
			c = &check{
				syncStatus: foreignRecord, def: Check{ID: entry.CheckID, ServiceID: entry.ServiceID},
				timers: timers{never, never, never},
			}
			s.checks[entry.CheckID] = c
			s.indexCheck(c)
			s.emitEvent(ForeignItem, entry.CheckID,
				"check %s is in the catalog but not registered with this agent; removing it (register it with the agent on its node instead)", entry.CheckID)
		default:
			c.synced, c.moved = !c.removed && s.matchesCatalog(c, entry), entry.ServiceID != c.def.ServiceID
			s.indexCheck(c)
		}
	}
	for _, id := range matchingKeys(s.checks, func(c *check) bool { return !seen[c.def.ID] }) {
		c := s.checks[id]
		c.synced = false
		s.indexCheck(c)
		if c.removed {
			s.deleteCheck(c)
		}
	}
}

// foreignRecord is the initial record of an item that exists only in the catalog.
var foreignRecord = syncStatus{gen: 1, removed: true}

// adoptStatuses copies the catalog's status to checks that have no result yet. It runs
// in the first sync after startup. Without it, every agent restart would remove the
// agent's services from discovery until their checks had run.
func (s *State) adoptStatuses(now time.Duration, remote []*catalog.Check) {
	for _, entry := range remote {
		c := s.liveCheck(entry.CheckID)
		if c == nil || c.results.hasResult || c.keepStatus ||
			c.def.Probe.Kind == KindMaintenance || !validStatus(entry.Status) {
			continue
		}
		traceStatusAdopted.Hit()
		if entry.Status != c.status {
			s.setInitial(c, false)
		}
		c.status, c.output = entry.Status, tail(entry.Output, min(c.def.Policy.OutputMax, s.cfg.OutputMax))
		c.results.hasResult = true
		s.updateReapTimer(now, c)
		s.invalidateAliases(c)
		s.indexCheck(c)
	}
	s.updateAliases(now)
}

// matchesCatalog reports whether the catalog's entry matches c. The output is ignored
// while a delayed output change is pending.
func (s *State) matchesCatalog(c *check, entry *catalog.Check) bool {
	want := s.catalogCheck(c)
	outputMatches := want.Output == entry.Output || c.timers.flush != never
	return want.Name == entry.Name && want.Status == entry.Status && want.Notes == entry.Notes &&
		want.ServiceID == entry.ServiceID && want.Type == entry.Type &&
		want.Interval == entry.Interval && want.Timeout == entry.Timeout && outputMatches
}

// catalogCheck returns the desired catalog entry for c.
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
		Interval:  formatDuration(c.def.Probe.Interval),
		Timeout:   formatDuration(c.def.Probe.Timeout),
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

func formatDuration(d time.Duration) string {
	if d == 0 {
		return ""
	}
	return d.String()
}

// sameRegistration reports whether two check definitions produce the same catalog
// entry.
func sameRegistration(a, b *Check) bool {
	return a.Name == b.Name && a.Notes == b.Notes && a.ServiceID == b.ServiceID && a.Probe.Kind == b.Probe.Kind &&
		a.Probe.Interval == b.Probe.Interval && a.Probe.Timeout == b.Probe.Timeout
}

// sameService reports whether a and b are equal, ignoring indexes and treating nil and
// empty collections as equal.
func sameService(a, b *catalog.Service) bool {
	return a.Kind == b.Kind && a.ID == b.ID && a.Service == b.Service && slices.Equal(a.Tags, b.Tags) &&
		a.Address == b.Address && maps.Equal(a.TaggedAddresses, b.TaggedAddresses) && maps.Equal(a.Meta, b.Meta) &&
		a.Port == b.Port && a.Weights == b.Weights && a.EnableTagOverride == b.EnableTagOverride
}

// sameNode reports whether a and b are equal, ignoring indexes and treating nil and
// empty collections as equal.
func sameNode(a, b *catalog.Node) bool {
	return a.ID == b.ID && a.Node == b.Node && a.Address == b.Address && a.Datacenter == b.Datacenter &&
		maps.Equal(a.TaggedAddresses, b.TaggedAddresses) && maps.Equal(a.Meta, b.Meta)
}

// cloneService returns a copy of s that shares no mutable memory with it.
func cloneService(s catalog.Service) catalog.Service {
	s.Tags = slices.Clone(s.Tags)
	s.TaggedAddresses = maps.Clone(s.TaggedAddresses)
	s.Meta = maps.Clone(s.Meta)
	return s
}
