package localcatalog

import "fmt"

// AdmitService returns the normalized definition, or the error that AddService would
// return for it. It changes nothing, so a driver can store a definition before adding it.
func (s *State) AdmitService(def Service) (Service, error) {
	def, _, err := def.Normalized()
	if err != nil {
		return def, err
	}
	id := def.Spec.ID
	newChecks := 0
	for _, c := range def.Checks {
		if s.checks[c.ID] == nil {
			newChecks++
		}
		if err := s.checkIDAvailable(&c); err != nil {
			return def, fmt.Errorf("service %q: %w", id, err)
		}
	}
	switch {
	case s.services[id] == nil && len(s.services) >= MaxServices:
		return def, fmt.Errorf("service %q: this agent has reached its limit of %d services", id, MaxServices)
	case len(s.checks)+newChecks > MaxChecks:
		return def, fmt.Errorf("service %q: its checks would exceed this agent's limit of %d checks", id, MaxChecks)
	}
	return def, nil
}

// AdmitCheck is like AdmitService, for AddCheck.
func (s *State) AdmitCheck(def Check) (Check, error) {
	def, _, err := def.Normalized()
	if err == nil {
		err = s.checkIDAvailable(&def)
	}
	switch {
	case err != nil:
		return def, err
	case def.ServiceID != "" && s.liveService(def.ServiceID) == nil:
		return def, fmt.Errorf("check %q: %w", def.ID, &UnknownError{What: "service", ID: def.ServiceID})
	case s.checks[def.ID] == nil && len(s.checks) >= MaxChecks:
		return def, fmt.Errorf("check %q: this agent has reached its limit of %d checks", def.ID, MaxChecks)
	}
	return def, nil
}

// checkIDAvailable returns an error if def's ID belongs to a check with a different
// owner, because replacing that check would take it away from its service. A check may
// change owners if both definitions come from files, since the files define each ID
// only once.
func (s *State) checkIDAvailable(def *Check) error {
	c := s.liveCheck(def.ID)
	if c == nil || c.def.ServiceID == def.ServiceID || c.def.Source == FromFile && def.Source == FromFile {
		return nil
	}
	owner := "the node"
	if c.def.ServiceID != "" {
		owner = fmt.Sprintf("service %q", c.def.ServiceID)
	}
	return fmt.Errorf("check %q: %s already has a check with this ID; use a different ID", def.ID, owner)
}
