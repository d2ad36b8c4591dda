package local

import (
	"time"

	"praetor/catalog"
)

// Token returns the token of a check, or with checkID "" of a service, and where
// the definition came from. A check without a token has that of its service.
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

// Denied takes the answer to a write whose token lacks a right. That does not
// pass in a second, and a pause would hold up the other services. So the write
// counts as done, until the next full sync finds the difference.
func (s *State) Denied(now time.Duration, id CallID, err error) {
	if s.sync.nameTaken { // a success would mean that the name is ours
		s.Done(now, id, err)
		return
	}
	s.emitEvent(SyncError, "", "the catalog refuses a change, until the token has the right: %v", err)
	s.Done(now, id, nil)
}

// withRemoved adds to a partial view what was removed here. The view does not
// prove that the catalog has removed it too, so the removal must still be written.
func (s *State) withRemoved(v View) View {
	all := View{Node: v.Node}
	for _, id := range matchingKeys(s.services, func(svc *service) bool { return svc.gone }) {
		all.Services = append(all.Services, &catalog.Service{ID: id})
	}
	for _, id := range matchingKeys(s.checks, func(c *check) bool { return c.gone }) {
		all.Checks = append(all.Checks, &catalog.Check{CheckID: id, ServiceID: s.checks[id].def.ServiceID})
	}
	all.Services, all.Checks = append(all.Services, v.Services...), append(all.Checks, v.Checks...)
	return all
}
