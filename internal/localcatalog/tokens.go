package localcatalog

import (
	"time"

	"praetor/catalog"
)

// Token returns the token and source of a check, or of a service if checkID is "". A
// check without a token uses its service's token.
func (s *State) Token(serviceID, checkID string) (secret string, source Source) {
	c := s.checks[checkID]
	if c != nil {
		secret, source, serviceID = c.def.Token, c.def.Source, c.def.ServiceID
	}
	if svc := s.services[serviceID]; svc != nil && secret == "" && (c == nil || svc.token != "") {
		return svc.token, svc.source
	}
	return secret, source
}

// WriteDenied handles the result of a write whose token lacks permission. An immediate
// retry would fail too, and backing off would delay the other services, so the write is
// treated as done until the next full sync finds the difference.
func (s *State) WriteDenied(now time.Duration, id CallID, err error) {
	if s.sync.nameTaken { // treating it as a success would imply that this node owns the name
		s.WriteDone(now, id, err)
		return
	}
	s.emitEvent(SyncError, "", "the catalog rejected a change because the token lacks permission: %v", err)
	s.WriteDone(now, id, nil)
}

// withRemoved adds the locally removed items to a partial view. Their absence from the
// view does not prove that the catalog has removed them, so the removals must still be
// written.
func (s *State) withRemoved(v View) View {
	all := View{Node: v.Node}
	for _, id := range matchingKeys(s.services, func(svc *service) bool { return svc.removed }) {
		all.Services = append(all.Services, &catalog.Service{ID: id})
	}
	for _, id := range matchingKeys(s.checks, func(c *check) bool { return c.removed }) {
		all.Checks = append(all.Checks, &catalog.Check{CheckID: id, ServiceID: s.checks[id].def.ServiceID})
	}
	all.Services, all.Checks = append(all.Services, v.Services...), append(all.Checks, v.Checks...)
	return all
}
