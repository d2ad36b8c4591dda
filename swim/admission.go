package swim

// checkAdmission returns an error if Config.Refuse rejects the new members among the
// records that another node sent. The first record describes the sender. If the sender
// is already a member, checkAdmission returns nil, and applyUpdate later checks each
// record individually.
func (p *Pool) checkAdmission(records []record) error {
	if p.cfg.Refuse == nil || len(records) == 0 || !p.isNew(records[0].claim) {
		return nil
	}
	var candidates []Member
	for _, r := range records {
		if r.state.Live() && p.isNew(r.claim) {
			candidates = append(candidates, r.claim.toMember())
		}
	}
	return p.runRefuseHook(candidates)
}

// rejectsMember reports whether c is an Alive claim for a new member that Config.Refuse
// rejects. Such a claim can come from a peer that had no reason to reject the member.
func (p *Pool) rejectsMember(c claim) bool {
	return p.cfg.Refuse != nil && c.state == Alive && p.isNew(c) && p.runRefuseHook([]Member{c.toMember()}) != nil
}

// isNew reports whether c describes a node that must pass the admission check: any node
// other than this one that is unknown, is not live, or has a different description. The
// whole description is compared because a node from another cluster can have the same
// name and address as a live member.
func (p *Pool) isNew(c claim) bool {
	m := p.members.byName[string(c.Name)]
	return m == nil || m != p.self && (!m.State.Live() || !m.matchesDescription(c))
}

// runRefuseHook calls Config.Refuse and counts the candidates that it rejects.
func (p *Pool) runRefuseHook(candidates []Member) error {
	if len(candidates) == 0 {
		return nil
	}
	err := p.cfg.Refuse(candidates, p.Members())
	if err != nil {
		traceAdmissionRejected.Hit()
		p.stats.Dropped.Strangers += uint64(len(candidates))
	}
	return err
}

// toMember returns the member that an Alive claim describes.
func (c claim) toMember() Member {
	m := member{description: newDescription(c), Incarnation: c.incarnation}
	return m.toMember()
}
