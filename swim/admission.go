package swim

// checkAdmission returns why this group must not get the newcomers in the records that
// another node has sent, or nil. The first record is the sender's. If it is a member
// already, hear judges the records one by one instead.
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

// rejectsMember reports whether an Alive would bring a member that this group must
// not get. It may come from a member that did not know better.
func (p *Pool) rejectsMember(c claim) bool {
	return p.cfg.Refuse != nil && c.state == Alive && p.isNew(c) && p.runRefuseHook([]Member{c.toMember()}) != nil
}

// isNew reports whether a claim describes another node that is not a live member in
// that form. A stranger may have the name and the address of a live member.
func (p *Pool) isNew(c claim) bool {
	m := p.members.byName[string(c.Name)]
	return m == nil || m != p.self && (!m.State.Live() || !m.equals(c))
}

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

// toMember returns the member that an Alive describes.
func (c claim) toMember() Member {
	m := member{description: newDescription(c), Incarnation: c.incarnation}
	return m.toMember()
}
