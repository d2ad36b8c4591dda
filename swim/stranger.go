package swim

// strangers returns why this group must not get the newcomers in the records that
// another node has sent, or nil. The first record is the sender's. If it is a member
// already, hear judges the records one by one instead.
func (p *Pool) strangers(records []record) error {
	if p.cfg.Refuse == nil || len(records) == 0 || !p.isNew(records[0].claim) {
		return nil
	}
	var newcomers []Member
	for _, r := range records {
		if r.state.Live() && p.isNew(r.claim) {
			newcomers = append(newcomers, r.claim.public())
		}
	}
	return p.refuse(newcomers)
}

// isStranger reports whether an Alive would bring a member that this group must
// not get. It may come from a member that did not know better.
func (p *Pool) isStranger(c claim) bool {
	return p.cfg.Refuse != nil && c.state == Alive && p.isNew(c) && p.refuse([]Member{c.public()}) != nil
}

// isNew reports whether a claim describes another node that is not a live member in
// that form. A stranger may have the name and the address of a live member.
func (p *Pool) isNew(c claim) bool {
	m := p.members.byName[string(c.Name)]
	return m == nil || m != p.self && (!m.State.Live() || !m.equals(c))
}

func (p *Pool) refuse(newcomers []Member) error {
	if len(newcomers) == 0 {
		return nil
	}
	err := p.cfg.Refuse(newcomers, p.Members())
	if err != nil {
		keepsOut.Hit()
		p.stats.Dropped.Strangers += uint64(len(newcomers))
	}
	return err
}

// public returns the member that an Alive describes.
func (c claim) public() Member {
	m := member{description: newDescription(c), Incarnation: c.incarnation}
	return m.public()
}
